import { copyBytes } from '../../internal/bytes.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { readBytes } from '../../internal/readers.ts';
import { DEFAULT_MAX_COMMAND_BYTES } from '../../raft/config.ts';
import type { ServerID } from '../../raft/configuration.ts';
import { asError } from '../../raft/errors.ts';
import type { ApplyFuture } from '../../raft/future.ts';
import type { RaftNode } from '../../raft/node.ts';
import type { FSM } from '../../raft/ports/fsm.ts';
import { NODE_LIMITS } from '../../raft/runtime/node-limits.ts';
import {
  checkClusterOptions,
  checkCondition,
  checkCrashKind,
  checkDuration,
} from './check-options.ts';
import type { InvariantChecker, Violation } from './checker/invariant-checker.ts';
import { FaultInjector } from './faults/fault-injector.ts';
import { type FaultKind, faultKinds } from './faults/fault-kinds.ts';
import { isolate } from './faults/strike.ts';
import { invariants } from './invariants/index.ts';
import { readable } from './user-fsm/first-difference.ts';
import type { MachineState } from './user-fsm/state-comparison.ts';
import { UserMachines } from './user-fsm/user-machines.ts';
import { plainCluster } from './world/plain-node.ts';
import { leavePlatform } from './world/platform.ts';
import { drawProfile } from './world/profile.ts';
import { Scheduler, type SimProcess } from './world/scheduler.ts';
import type { SimNode } from './world/sim-node.ts';
import type { SupervisedCluster } from './world/supervised-cluster.ts';
import type { Trace } from './world/trace.ts';
import type { WriteLine } from './world/trace-recorder.ts';
import { newWorld, randomsOf } from './world/world.ts';

function durationOf(ms: number): string {
  if (ms < 1000) return `${ms} ms`;
  if (ms < 60_000) return `${(ms / 1000).toFixed(1)} s`;
  return ms < 3_600_000 ? `${(ms / 60_000).toFixed(1)} min` : `${(ms / 3_600_000).toFixed(1)} h`;
}

/** Options of a {@link SimulatedCluster}. */
export interface SimulatedClusterOptions<F extends FSM> {
  /** Any integer: the same seed, code and calls give the same run. */
  readonly seed: number;
  /** How many servers, 1 to 7. Default 3. */
  readonly nodes?: number;
  /** Makes an empty state machine; called at every start of a node. */
  readonly fsm: (id: ServerID) => F;
  /** The kinds of faults that occur until {@link SimulatedCluster.settle}. Default: none. */
  readonly faults?: readonly FaultKind[] | 'all';
  /** Milliseconds of virtual time between two faults, at most. Default 250. */
  readonly faultEveryMs?: number;
  /** @internal The numbers of the faults that occur, from 1; the others are left out. Default: all. */
  readonly onlyFaults?: readonly number[];
  /** Whether `apply` must return the same on all servers, compared as JSON. Default true. */
  readonly compareResults?: boolean;
  /** How many lines the trace keeps; 0 for no trace, which is faster. Default 200. */
  readonly traceLines?: number;
}

const DEFAULT_FAULT_EVERY_MS = 250;
const TRACE_LINES = 200;
/** A cluster without faults elects and agrees within this many election timeouts. */
const LIMIT_ELECTION_TIMEOUTS = 200;

/**
 * Real nodes with your state machine, in one thread, on a virtual clock and on simulated networks
 * and disks. Time passes only while a method of this class waits.
 */
export class SimulatedCluster<F extends FSM> {
  readonly #seed: number;
  readonly #scheduler = new Scheduler(leavePlatform);
  readonly #trace: Trace;
  readonly #write: WriteLine | null;
  readonly #checker: InvariantChecker;
  readonly #cluster: SupervisedCluster;
  readonly #injector: FaultInjector;
  readonly #machines: UserMachines<F>;
  /** The process of each command that was given to a node and has no answer yet. */
  readonly #unanswered = new Map<number, SimProcess>();
  #commands = 0;
  #isClosed = false;

  /** @internal Use {@link newSimulatedCluster}. */
  constructor(options: SimulatedClusterOptions<F>) {
    checkClusterOptions(options);
    const { seed, nodes = 3, fsm, faults = [], onlyFaults = null } = options;
    const { faultEveryMs = DEFAULT_FAULT_EVERY_MS, traceLines = TRACE_LINES } = options;
    this.#seed = seed;
    const randomFor = randomsOf(seed);
    const alone = { spares: 0, neighbours: 0, oldNodes: false };
    const roomy = { limits: NODE_LIMITS, maxCommandBytes: DEFAULT_MAX_COMMAND_BYTES };
    const fixed = { nodes, ...alone, ...roomy, memberChanges: false, userRestores: false };
    // Soon enough for a short run: a state machine is restored in most of them.
    const snapshots = { snapshotIntervalMs: 100, snapshotThreshold: 8 };
    const profile = drawProfile(randomFor('profile'), { ...fixed, ...snapshots });
    // That rule tells commands apart by their bytes; yours may come twice.
    const rules = invariants.filter(({ name }) => name !== 'truthful-outcomes');
    const world = newWorld({ seed, profile, rules, traceLines, scheduler: this.#scheduler });
    this.#trace = world.trace;
    this.#write = world.write;
    this.#checker = world.checker;
    const violated = (message: string) => this.#checker.violated('state machine', message);
    this.#machines = new UserMachines(fsm, randomFor, violated, options.compareResults ?? true);
    this.#cluster = plainCluster(world, (id, process) => this.#machines.start(id, process));
    const kinds = faults === 'all' ? faultKinds : faults;
    const random = randomFor('faults');
    this.#injector = new FaultInjector(this.#cluster, random, kinds, faultEveryMs, onlyFaults);
    this.#cluster.start();
    this.#injector.start();
  }

  /** Names of all servers, also of those that are down. */
  get ids(): readonly ServerID[] {
    return this.#cluster.nodes.map(({ id }) => id);
  }

  /** Milliseconds of virtual time since the beginning. */
  get nowMs(): number {
    return this.#scheduler.nowMs;
  }

  /** The last lines of what happened. */
  get trace(): readonly string[] {
    return this.#trace.tail();
  }

  /** The first broken rule, of Raft or of your state machine; `null` if there is none. */
  get violation(): Violation | null {
    return this.#checker.violation;
  }

  /** @internal The numbers of the faults that have occurred, for `onlyFaults`. */
  get faultNumbers(): readonly number[] {
    return this.#injector.strikes;
  }

  /** The running node of a server; `null` while it is down or starting. */
  raft(id: ServerID): RaftNode | null {
    return this.#node(id).raft;
  }

  /** The state machine of a server; `null` while it is down. */
  fsm(id: ServerID): F | null {
    if (this.#node(id).fsm === null) return null;
    return this.#machines.get(id)?.fsm ?? null;
  }

  /** Lets virtual time pass. Rejects when a rule of Raft is broken. */
  async run(ms: number): Promise<void> {
    checkDuration('ms', ms);
    this.#checkOpen();
    await this.#until(() => false, ms);
  }

  /** Lets time pass until `isDone`; rejects with `ERR_SIMULATION` when `limitMs` pass before. */
  async until(isDone: () => boolean, limitMs = this.#defaultLimitMs()): Promise<void> {
    checkCondition(isDone);
    checkDuration('limitMs', limitMs);
    this.#checkOpen();
    if (await this.#until(isDone, limitMs)) return;
    const running = this.#machines.running(this.ids);
    if (running === null) {
      throw this.#failed(`expected something to happen within ${limitMs} ms of virtual time`);
    }
    throw this.#failed(
      `${running} has not finished within ${limitMs} ms of virtual time\n` +
        '  It may wait only for timers and for what it does itself, not for files or the network.',
    );
  }

  /** Waits for a leader and returns its id. */
  async leader(): Promise<ServerID> {
    let found: SimNode | undefined;
    await this.until(() => {
      found = this.#cluster.nodes.find(({ isLeader }) => isLeader);
      return found !== undefined;
    });
    return found?.id ?? '';
  }

  /**
   * Applies a command and returns the result of the state machine. Tries again if the command was
   * not applied, and also if its node went down, so it may be applied twice. Rejects if the node
   * reports an unknown outcome.
   */
  async apply(command: Uint8Array): Promise<unknown> {
    readBytes('command', command);
    for (;;) {
      const { future } = await this.#propose(await this.leader(), copyBytes(command));
      if (future === null) continue;
      if (future.outcome() === 'applied') return future.response();
      if (future.outcome() === 'unknown') throw (await future.error()) ?? this.#failed('no answer');
      await this.run(50);
    }
  }

  /** Proposes a command to the current leader, if there is one, and does not wait. */
  propose(command: Uint8Array): void {
    readBytes('command', command);
    this.#write?.('--', `command ${readable(command)}`);
    const data = copyBytes(command);
    const node = this.#cluster.newestLeader();
    const process = node?.process ?? null;
    if (process === null) return;
    this.#commands += 1;
    const number = this.#commands;
    this.#unanswered.set(number, process);
    process.deliver(0, () => {
      const future = node?.raft?.apply(data);
      void future?.error().then(() => this.#unanswered.delete(number));
    });
  }

  /**
   * Moves all clocks forward by `ms`, to test what has a time to live. Timers do not fire earlier.
   */
  skipTime(ms: number): void {
    checkDuration('ms', ms);
    this.#write?.('--', `all clocks go forward by ${durationOf(ms)}`);
    this.#machines.skipTime(
      ms,
      this.#cluster.nodes.map(({ process }) => process),
    );
  }

  /** Kills a node, or cuts its power; it starts again after `downMs` of virtual time. */
  crash(id: ServerID, kind: 'kill' | 'power-loss' = 'kill', downMs = 100): void {
    checkCrashKind(kind);
    checkDuration('downMs', downMs);
    this.#cluster.crash(this.#node(id), kind, downMs);
  }

  /** Cuts a node off from all others, until {@link SimulatedCluster.heal}. */
  isolate(id: ServerID): void {
    isolate(this.#cluster, this.#node(id));
  }

  /** Ends all isolations. */
  heal(): void {
    this.#cluster.world.network.heal();
  }

  /**
   * Ends all faults, waits until every node has applied the same entries, and compares the
   * snapshots of all state machines byte by byte. Rejects with `ERR_SIMULATION` if they differ, or
   * do not agree in time.
   */
  async settle(): Promise<void> {
    this.#injector.stop();
    await this.until(() => this.#isSettled());
    const states: MachineState[] = [];
    for (const node of this.#cluster.nodes) {
      const { id, fsm, process } = node;
      if (process === null || fsm === null || node.isLost) continue;
      const count = states.length;
      const look = async (): Promise<void> => {
        const state = await this.#machines.get(id)?.watched.now();
        if (state !== undefined) states.push(state);
      };
      // What a state machine throws is a violation, which ends the wait.
      process.deliver(0, () => void look().catch(() => {}));
      await this.until(() => states.length > count);
    }
    this.#machines.compare(states);
    await this.run(0);
  }

  /** Shuts every node down. Methods that let time pass reject afterwards. */
  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#injector.stop();
    const isDone = this.#cluster.shutDown();
    try {
      if (this.#checker.violation === null) await this.until(isDone);
    } finally {
      this.#isClosed = true;
      // A node that is still starting cannot be shut down.
      const isBroken = this.#checker.violation !== null;
      for (const node of this.#cluster.nodes)
        if (isBroken || node.raft === null) node.crash('kill');
    }
  }

  /** Closes the cluster at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Proposes inside the node's process; `null` when it went down before it answered. */
  async #propose(
    id: ServerID,
    command: Uint8Array,
  ): Promise<{ readonly future: ApplyFuture | null }> {
    const node = this.#node(id);
    const { process } = node;
    const answered: ApplyFuture[] = [];
    process?.deliver(0, () => {
      const future = node.raft?.apply(command);
      void future?.error().then(() => answered.push(future));
    });
    await this.until(() => answered.length > 0 || process === null || !process.isAlive);
    return { future: answered[0] ?? null };
  }

  #checkOpen(): void {
    if (this.#isClosed) throw new RaftError('ERR_SIMULATION', 'this simulated cluster is closed');
  }

  #defaultLimitMs(): number {
    const timeouts = this.#cluster.nodes.map(({ profile }) => profile.electionTimeoutMs);
    return Math.ceil(LIMIT_ELECTION_TIMEOUTS * Math.max(...timeouts));
  }

  #isSettled(): boolean {
    const up = this.#cluster.nodes.filter((node) => !node.isLost);
    if (up.some(({ raft, hasStopped }) => raft === null || hasStopped)) return false;
    if ([...this.#unanswered.values()].some(({ isAlive }) => isAlive)) return false;
    const indexes = new Set(up.map(({ raft }) => raft?.appliedIndex() ?? -1));
    const leader = up.find(({ isLeader }) => isLeader);
    const isDone = leader?.raft?.commitIndex() === leader?.raft?.lastIndex();
    if (leader === undefined || !isDone || indexes.size !== 1 || indexes.has(-1)) return false;
    // The applied index tells what an FSM was given; it may not have finished that.
    return up.map(({ raft }) => raft?.stats() ?? {}).every(({ fsm_pending: left }) => left === '0');
  }

  #node(id: ServerID): SimNode {
    const node = this.#cluster.nodes.find((one) => one.id === id);
    if (node !== undefined) return node;
    throw new RaftError('ERR_INVALID_ARGUMENT', `id must be one of ${this.ids}, got ${id}`);
  }

  async #until(isDone: () => boolean, ms: number): Promise<boolean> {
    await this.#cluster.until(isDone, ms);
    const { violation } = this.#checker;
    if (violation !== null) throw this.#failed(`${violation.invariant}: ${violation.message}`);
    return isDone();
  }

  #failed(what: string): RaftError {
    const text = `seed ${this.#seed}, at ${this.nowMs.toFixed(1)} ms: ${what}`;
    return new RaftError('ERR_SIMULATION', text, { cause: asError(this.trace.join('\n')) });
  }
}

/**
 * Starts a simulated cluster with your state machine.
 *
 * @example
 * ```ts
 * import { MockFSM } from 'quorate/testing';
 * import { newSimulatedCluster } from 'quorate/testing/sim';
 *
 * const cluster = newSimulatedCluster({ seed: 7, fsm: () => new MockFSM(), faults: ['kill'] });
 * for (let i = 0; i < 20; i += 1) {
 *   await cluster.apply(new TextEncoder().encode(`command ${i}`)).catch(() => {});
 * }
 * await cluster.settle();
 * await cluster.close();
 * ```
 */
export function newSimulatedCluster<F extends FSM>(
  options: SimulatedClusterOptions<F>,
): SimulatedCluster<F> {
  return new SimulatedCluster(options);
}
