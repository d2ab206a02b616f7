import { bytesEqual, utf8 } from '../../../internal/bytes.ts';
import { msgpackCodec } from '../../../internal/codec/msgpack-codec.ts';
import type { ServerID } from '../../../raft/configuration.ts';
import { type Log, LogType } from '../../../raft/ports/log.ts';
import { ItemDigest } from '../../../raft/typed/item-digest.ts';
import { hashBytes } from '../world/trace.ts';
import { firstDifference, formatBytes, formatResult } from './first-difference.ts';
import { describeSharing, type ModifiedSharing } from './shared-objects.ts';

/** A state machine's state at one point in time. */
export interface MachineState {
  readonly id: ServerID;
  /** The snapshot contents. */
  readonly bytes: Uint8Array;
  /** A note on any restart or restore that led to this state; otherwise empty. */
  readonly past: string;
}

/** A server's `apply` result for one entry. */
interface Result {
  readonly state: Pick<MachineState, 'id' | 'past'>;
  readonly text: string;
}

/** The maximum total size of the states retained for comparison. The oldest are evicted first. */
const MAX_KEPT_BYTES = 64 * 1024 * 1024;

const CLOCK_ADVICE =
  'each server has its own clock. Use log.appendedAt, or put the time into the command.';
const RANDOM_ADVICE =
  'each server gets a different value. Generate it before proposing, and put it in the command.';

/**
 * Compares two snapshots. Correct servers can differ in which objects a typed item shares. If that
 * matters, their values differ after a later command.
 */
export function isSameState(a: Uint8Array, b: Uint8Array): boolean {
  if (bytesEqual(a, b)) return true;
  const [first, second] = [a, b].map((bytes) => {
    const digest = new ItemDigest(msgpackCodec);
    digest.add(bytes);
    return digest.hash;
  });
  return first !== null && first === second;
}

/** Describes an entry or batch by its indexes and last command. */
export function describeEntries(logs: readonly Log[]): string {
  const [first] = logs;
  const last = logs.at(-1);
  if (first === undefined || last === undefined) return 'no entry';
  const command = logs.findLast(({ type }) => type === LogType.LogCommand);
  const text = command === undefined ? 'no command' : formatBytes(command.data);
  if (first === last) return `entry ${last.index} (${text})`;
  return `entries ${first.index} to ${last.index} in one batch (the last command is ${text})`;
}

/**
 * Compares a cluster's state machines. All must have the same state after each entry, and none may
 * change between entries.
 */
export class StateComparison {
  readonly #violated: (message: string) => void;
  readonly #states = new Map<number, MachineState>();
  #keptBytes = 0;
  /** The index of the last entry in a snapshot, by the hash of its bytes. */
  readonly #snapshots = new Map<number, number>();
  /** The last index at which each method used each nondeterministic global. */
  readonly #used = new Map<string, number>();
  #empty: MachineState | null = null;
  #sharing: ModifiedSharing | null = null;
  /** The first result of each entry; `null` if results are not compared. */
  readonly #results: Map<number, Result> | null;

  /** @param violated called with a description of each violation */
  constructor(violated: (message: string) => void, compareResults: boolean) {
    this.#results = compareResults ? new Map() : null;
    this.#violated = violated;
  }

  /** Reports a state machine violation. */
  report(...lines: readonly string[]): void {
    this.#violated(lines.join('\n  '));
  }

  /** Checks that a new state machine has the same initial state as the first one. */
  checkInitialState(state: MachineState): void {
    this.#empty ??= state;
    const { bytes, id } = this.#empty;
    if (isSameState(bytes, state.bytes)) return;
    this.report(
      `fsm() returned a non-empty state machine for ${state.id}`,
      firstDifference(bytes, state.bytes, `in the first one, for ${id}`, 'in this one'),
      'Create all state inside fsm(): variables outside are shared by all servers.',
    );
  }

  /** Records the nondeterministic globals that a method used at `index`. */
  recordGlobals(method: string, globals: Iterable<string>, index: number): void {
    for (const name of globals) this.#used.set(`${method} uses ${name}`, index);
  }

  /** The first object that a command modified while two snapshot items shared it. */
  get sharing(): ModifiedSharing | null {
    return this.#sharing;
  }

  recordSharing(sharing: ModifiedSharing): void {
    this.#sharing ??= sharing;
  }

  /** Records that a snapshot covers the log up to `index`. */
  snapshotTaken(bytes: Uint8Array, index: number): void {
    this.#snapshots.set(hashBytes(bytes), index);
  }

  /** Returns a snapshot's last index, or 0 if it did not come from this cluster. */
  lastIndexOf(snapshot: Uint8Array): number {
    return this.#snapshots.get(hashBytes(snapshot)) ?? 0;
  }

  /** Checks a state machine's state after it has applied `logs`. */
  applied(state: MachineState, logs: readonly Log[]): void {
    const index = logs.at(-1)?.index ?? 0;
    const first = this.#states.get(index);
    if (first === undefined) this.#retain(index, state);
    else this.compare(first, state, () => describeEntries(logs));
  }

  /** Checks an entry's `apply` result, which can reveal state that snapshots omit. */
  checkResult({ id, past }: MachineState, log: Log, result: unknown): void {
    if (this.#results === null || log.type !== LogType.LogCommand) return;
    const text = formatResult(result);
    const first = this.#results.get(log.index);
    if (first === undefined) this.#results.set(log.index, { state: { id, past }, text });
    if (first === undefined || first.text === text) return;
    const ofFirst = first.state.id === id ? 'before a restart' : `on ${first.state.id}`;
    this.report(
      `apply() returned different results for ${describeEntries([log])}`,
      firstDifference(utf8(first.text), utf8(text), ofFirst, `on ${id}`),
      ...this.#causes(first.state, { id, past }),
      'If results may differ between servers, set compareResults: false.',
    );
  }

  /** Compares two states that should be equal after the entry described by `last`. */
  compare(a: MachineState, b: MachineState, last: () => string): void {
    if (isSameState(a.bytes, b.bytes)) return;
    const isSame = a.id === b.id;
    this.report(
      isSame
        ? `${a.id} reached a different state when it reapplied ${last()} after a restart`
        : `${a.id} and ${b.id} are in different states after ${last()}`,
      isSame
        ? firstDifference(a.bytes, b.bytes, 'before', 'now')
        : firstDifference(a.bytes, b.bytes, `on ${a.id}`, `on ${b.id}`),
      ...this.#causes(a, b),
    );
  }

  #causes(a: Result['state'], b: Result['state']): readonly string[] {
    const used = [...this.#used].map(([what, index]) => {
      const advice = /Date|performance/.test(what) ? CLOCK_ADVICE : RANDOM_ADVICE;
      return `${what}, last at entry ${index}: ${advice}`;
    });
    const pasts = [a, b].filter(({ past }) => past !== '').map(({ id, past }) => `${id} ${past}`);
    if (pasts.length > 0 && this.#sharing !== null) pasts.push(describeSharing(this.#sharing));
    if (used.length > 0 || pasts.length > 0) return [...used, ...pasts];
    return [
      'apply() must be deterministic: it may depend only on the state and the entry, not on ' +
        'clocks, random numbers or variables outside the state machine.',
    ];
  }

  #retain(index: number, state: MachineState): void {
    this.#states.set(index, state);
    this.#keptBytes += state.bytes.length;
    for (const [oldest, { bytes }] of this.#states) {
      if (this.#keptBytes <= MAX_KEPT_BYTES) break;
      this.#states.delete(oldest);
      this.#keptBytes -= bytes.length;
    }
  }
}
