import { type Random, randomInteger } from '../../../internal/random.ts';
import type { ServerID } from '../../../raft/configuration.ts';
import { asError } from '../../../raft/errors.ts';
import type { FSM } from '../../../raft/ports/fsm.ts';
import type { RestoreReader } from '../../../raft/ports/snapshot.ts';
import { checkStateMachine } from '../check-options.ts';
import { enterPlatform, type SimPlatform } from '../world/platform.ts';
import type { SimProcess } from '../world/scheduler.ts';
import { firstDifference } from './first-difference.ts';
import { describeSharing } from './shared-objects.ts';
import { isSameState, type MachineState, StateComparison } from './state-comparison.ts';
import { WatchedFSM } from './watched-fsm.ts';

/** The maximum wall-clock skew of a server. */
const MAX_CLOCK_SKEW_MS = 5_000;

/** The state machine of one server incarnation. */
interface Machine<F> {
  readonly fsm: F;
  readonly watched: WatchedFSM;
}

/** The user's state machines, one per server incarnation. */
export class UserMachines<F extends FSM> {
  readonly #make: (id: ServerID) => F;
  readonly #newRandom: (what: string) => Random;
  readonly #comparison: StateComparison;
  readonly #machines = new Map<ServerID, Machine<F>>();
  readonly #made = new WeakSet<FSM>();
  #count = 0;
  #skippedMs = 0;

  /**
   * @param newRandom creates the random source for a process's clock skew and random numbers
   * @param violated called with a description of each violation
   */
  constructor(
    make: (id: ServerID) => F,
    newRandom: (what: string) => Random,
    violated: (message: string) => void,
    compareResults: boolean,
  ) {
    this.#make = make;
    this.#newRandom = newRandom;
    this.#comparison = new StateComparison(violated, compareResults);
  }

  /** Creates the state machine for a starting process. */
  start(id: ServerID, process: SimProcess): WatchedFSM {
    const platform = this.#newPlatform(process);
    enterPlatform(platform);
    const fsm = this.#make(id);
    try {
      checkStateMachine(fsm);
    } catch (error) {
      this.#comparison.report(asError(error).message);
      throw error;
    }
    if (this.#made.has(fsm)) {
      this.#comparison.report(
        'fsm() returned the same state machine twice',
        'Each server needs a new instance every time it starts: create it inside fsm().',
      );
    }
    this.#made.add(fsm);
    const past = this.#machines.has(id) ? 'restarted and reapplied its entries.' : '';
    const watched = new WatchedFSM(fsm, id, this.#comparison, platform, past);
    this.#machines.set(id, { fsm, watched });
    return watched;
  }

  /** The newest state machine of a server. */
  get(id: ServerID): Machine<F> | undefined {
    return this.#machines.get(id);
  }

  /** Describes a pending FSM call on one of these servers, or returns `null` if there is none. */
  running(ids: readonly ServerID[]): string | null {
    for (const id of ids) {
      const running = this.#machines.get(id)?.watched.running ?? null;
      if (running !== null) return running;
    }
    return null;
  }

  /** Checks that all states are equal. */
  compare([first, ...others]: readonly MachineState[]): void {
    for (const other of others) {
      if (first !== undefined) this.#comparison.compare(first, other, () => 'all entries');
    }
  }

  /**
   * Restores the initial state over a stopped server's last state, as `raft.restore()` would with a
   * backup of a new cluster. The result must be the same as in a new state machine. It may differ
   * from the snapshot, because `restore` can keep the index from `reader.meta`.
   *
   * Short runs rarely install a snapshot over other keys, so a `restore` that merges would pass.
   * This runs after the shutdown, so that no call overlaps, and not in `settle()`, whose callers
   * still read their state machines.
   */
  async restoreLastThenInitial(
    id: ServerID,
    process: SimProcess,
    { index, term }: NonNullable<RestoreReader['meta']>,
  ): Promise<void> {
    const last = this.#machines.get(id)?.watched.lastState ?? null;
    if (last === null) return;
    const meta = { index: index + 1, term };
    const fresh = this.start(id, process);
    const initial = await fresh.currentState();
    const expected = await fresh.load(initial.bytes, meta);
    await this.#checkSharing(fresh, meta);
    const used = this.start(id, process);
    await used.load(last, { index, term });
    const actual = await used.load(initial.bytes, meta);
    if (isSameState(actual, expected)) return;
    this.#comparison.report(
      `${id} restored a snapshot of the initial state, but kept a part of its old state`,
      firstDifference(expected, actual, 'in a new state machine', 'after restore()'),
      'restore() must discard the old state.',
    );
  }

  /** Advances the clocks of these processes and of any started later. */
  skipTime(ms: number, processes: readonly (SimProcess | null)[]): void {
    this.#skippedMs += ms;
    for (const process of processes) process?.jump(ms);
  }

  /**
   * Checks that an object which a command modified while two items shared it is still one object
   * after a restore. The states may never have differed, if no server restored at the right time.
   */
  async #checkSharing(machine: WatchedFSM, meta: RestoreReader['meta']): Promise<void> {
    const { sharing } = this.#comparison;
    if (sharing === null) return;
    await machine.load(sharing.bytes, meta);
    if (machine.isShared(sharing.paths)) return;
    this.#comparison.report(
      'restore() turns one object into two, so later commands modify only one of them',
      describeSharing(sharing),
    );
  }

  /** Creates a process's simulated globals, with its own clock skew and random stream. */
  #newPlatform(process: SimProcess): SimPlatform {
    this.#count += 1;
    const random = this.#newRandom(`platform ${this.#count}`);
    const skewMs = randomInteger(random, -MAX_CLOCK_SKEW_MS, MAX_CLOCK_SKEW_MS);
    process.jump(this.#skippedMs + skewMs);
    const performanceNowMs = (): number => process.monotonicMs() + this.#skippedMs;
    return { clock: process, performanceNowMs, random, used: new Set<string>() };
  }
}
