import { bytesEqual, utf8 } from '../../../internal/bytes.ts';
import type { ServerID } from '../../../raft/configuration.ts';
import { type Log, LogType } from '../../../raft/ports/log.ts';
import { hashBytes } from '../world/trace.ts';
import { firstDifference, readable, readableResult } from './first-difference.ts';

/** What a state machine was at one moment. */
export interface MachineState {
  readonly id: ServerID;
  /** What its snapshot holds. */
  readonly bytes: Uint8Array;
  /** How it came to this state, for people; empty when it has applied every entry once. */
  readonly past: string;
}

/** What a server has returned for an entry. */
interface Result {
  readonly state: Pick<MachineState, 'id' | 'past'>;
  readonly text: string;
}

/** States that are kept for comparison; the oldest are forgotten beyond that. */
const MAX_KEPT_BYTES = 64 * 1024 * 1024;

const INSTEAD_OF_CLOCK =
  'each server has its own clock. Use log.appendedAt, or put the time into the command.';
const INSTEAD_OF_CHANCE =
  'each server draws its own. Draw it before you propose, and put it into the command.';

/** Names an entry by its index and its command, or several by their indexes. */
export function nameOf(logs: readonly Log[]): string {
  const [first] = logs;
  const last = logs.at(-1);
  if (first === undefined || last === undefined) return 'no entry';
  const command = logs.findLast(({ type }) => type === LogType.LogCommand);
  const text = command === undefined ? 'no command' : readable(command.data);
  if (first === last) return `entry ${last.index} (${text})`;
  return `entries ${first.index} to ${last.index} in one batch (the last command is ${text})`;
}

/**
 * Compares the state machines of a cluster: after the same entry all must be in the same state, and
 * none may change in between.
 */
export class StateComparison {
  readonly #violated: (message: string) => void;
  readonly #states = new Map<number, MachineState>();
  #keptBytes = 0;
  /** The index of the last entry in a snapshot, by the hash of its bytes. */
  readonly #snapshots = new Map<number, number>();
  /** Which method has used which global, and the last entry for which it did. */
  readonly #used = new Map<string, number>();
  #empty: MachineState | null = null;
  /** The first result of each entry; `null` if results are not compared. */
  readonly #results: Map<number, Result> | null;

  /** @param violated is told what is wrong */
  constructor(violated: (message: string) => void, compareResults: boolean) {
    this.#results = compareResults ? new Map() : null;
    this.#violated = violated;
  }

  /** Says that something is wrong with a state machine. */
  report(...lines: readonly string[]): void {
    this.#violated(lines.join('\n  '));
  }

  /** A new state machine: all must begin alike. */
  begins(state: MachineState): void {
    this.#empty ??= state;
    const { bytes, id } = this.#empty;
    if (bytesEqual(bytes, state.bytes)) return;
    this.report(
      `fsm() made a state machine for ${state.id} that is not empty`,
      firstDifference(bytes, state.bytes, `in the first one, for ${id}`, 'in this one'),
      'All its state must be made anew inside fsm(): variables outside are shared by all servers.',
    );
  }

  /** A method has used these globals, at an entry. */
  uses(method: string, globals: Iterable<string>, index: number): void {
    for (const name of globals) this.#used.set(`${method} uses ${name}`, index);
  }

  /** A snapshot contains everything up to `index`. */
  snapshotTaken(bytes: Uint8Array, index: number): void {
    this.#snapshots.set(hashBytes(bytes), index);
  }

  /** The last entry in a snapshot; 0 when it did not come from this cluster. */
  lastIndexOf(snapshot: Uint8Array): number {
    return this.#snapshots.get(hashBytes(snapshot)) ?? 0;
  }

  /** A state machine has applied everything up to the last one of `logs`. */
  applied(state: MachineState, logs: readonly Log[]): void {
    const index = logs.at(-1)?.index ?? 0;
    const first = this.#states.get(index);
    if (first === undefined) this.#keep(index, state);
    else this.compare(first, state, () => nameOf(logs));
  }

  /** A state machine has returned `result` for an entry, which may show state that no snapshot has. */
  returned({ id, past }: MachineState, log: Log, result: unknown): void {
    if (this.#results === null || log.type !== LogType.LogCommand) return;
    const text = readableResult(result);
    const first = this.#results.get(log.index);
    if (first === undefined) this.#results.set(log.index, { state: { id, past }, text });
    if (first === undefined || first.text === text) return;
    const ofFirst = first.state.id === id ? 'before a restart' : `on ${first.state.id}`;
    this.report(
      `apply() returned different results for ${nameOf([log])}`,
      firstDifference(utf8(first.text), utf8(text), ofFirst, `on ${id}`),
      ...this.#causes(first.state, { id, past }),
      'If results may differ between servers, set compareResults: false.',
    );
  }

  /** Two state machines have applied the same, up to the entry that `last` names. */
  compare(a: MachineState, b: MachineState, last: () => string): void {
    if (bytesEqual(a.bytes, b.bytes)) return;
    const isSame = a.id === b.id;
    this.report(
      isSame
        ? `${a.id} has applied ${last()} again after a restart, and is in another state than before`
        : `${a.id} and ${b.id} are in different states after ${last()}`,
      isSame
        ? firstDifference(a.bytes, b.bytes, 'before', 'now')
        : firstDifference(a.bytes, b.bytes, `on ${a.id}`, `on ${b.id}`),
      ...this.#causes(a, b),
    );
  }

  #causes(a: Result['state'], b: Result['state']): readonly string[] {
    const used = [...this.#used].map(([what, index]) => {
      const instead = /Date|performance/.test(what) ? INSTEAD_OF_CLOCK : INSTEAD_OF_CHANCE;
      return `${what}, last at entry ${index}: ${instead}`;
    });
    const pasts = [a, b].filter(({ past }) => past !== '').map(({ id, past }) => `${id} ${past}`);
    if (used.length > 0 || pasts.length > 0) return [...used, ...pasts];
    return [
      'apply() may depend on nothing but the state and the entry: no clock, no random numbers, ' +
        'no variables outside of the state machine.',
    ];
  }

  #keep(index: number, state: MachineState): void {
    this.#states.set(index, state);
    this.#keptBytes += state.bytes.length;
    for (const [oldest, { bytes }] of this.#states) {
      if (this.#keptBytes <= MAX_KEPT_BYTES) break;
      this.#states.delete(oldest);
      this.#keptBytes -= bytes.length;
    }
  }
}
