import { bytesEqual, utf8 } from '../../internal/bytes.ts';
import type { Clock, TimerHandle } from '../../internal/time/clock.ts';
import { asError, ErrRaftShutdown } from '../../raft/errors.ts';
import { checkSnapshot, type FSM } from '../../raft/ports/fsm.ts';
import { type Log, LogType } from '../../raft/ports/log.ts';
import type { NodeContext } from '../../raft/runtime/context.ts';
import type { DurableState } from '../../raft/runtime/durable/durable-state.ts';
import { hashSnapshot } from '../../raft/runtime/fsm/hash-snapshot.ts';
import { SnapshotStream } from '../../raft/runtime/fsm/snapshot-stream.ts';
import { BUSY, type Comparer, type ComparisonProgress } from './comparer.ts';
import type { HashedItem, HashedState } from './digest.ts';

/** A comparison ends when its caller has not asked for this long. */
const EXPIRY_MS = 60_000;
const FORGOTTEN = 'it has restarted, or another comparison has begun';
const PASSED = 'it has received a snapshot in place of the entry';

interface Comparison {
  readonly name: string;
  readonly ending: AbortController;
  expiry: TimerHandle | null;
  /** The index of its barrier; 0 until the FSM gets there. */
  index: number;
  state: HashedState | null;
  failure: string | null;
}

/** The `extensions` of the barrier of a comparison. */
export function markOf(name: string): Uint8Array {
  return utf8(`quorate compare ${name}`);
}

/**
 * Hashes the state at the barrier of a comparison; one is open at most. Its name is only in memory,
 * so a replay of the log after a restart hashes nothing.
 */
export class Comparisons implements Omit<Comparer, 'mark'> {
  readonly #fsm: FSM;
  readonly #durable: DurableState | null;
  readonly #clock: Clock;
  readonly #finishedIndex: () => number;
  #open: Comparison | null = null;
  /** The comparison whose barrier ends the batch that is being applied. */
  #due: Comparison | null = null;
  /** Resolves when the snapshot of a comparison is released; `null` while there is none. */
  #hashing: Promise<void> | null = null;
  #isNodeSnapshotOpen = false;
  #isStopped = false;

  constructor({ parts, durable, clock }: NodeContext, finishedIndex: () => number) {
    this.#fsm = parts.fsm;
    this.#durable = durable;
    this.#clock = clock;
    this.#finishedIndex = finishedIndex;
  }

  /** True if {@link capture} must be called before the next batch. */
  get isDue(): boolean {
    return this.#due !== null;
  }

  open(name: string): void {
    if (this.#isStopped) throw ErrRaftShutdown;
    this.#end();
    const ending = new AbortController();
    this.#open = { name, ending, expiry: null, index: 0, state: null, failure: null };
    this.#renew(name);
  }

  progress(name: string, index: number): ComparisonProgress {
    const open = this.#renew(name);
    if (open === null) return { digest: null, failure: FORGOTTEN };
    const isPassed = open.index !== index && this.#finishedIndex() >= index;
    if (isPassed) return { digest: null, failure: PASSED };
    return { digest: open.state?.digest() ?? null, failure: open.failure };
  }

  itemsOf(name: string, machine: string, bucket: number): HashedItem[] | null {
    return this.#renew(name)?.state?.itemsOf(machine, bucket) ?? null;
  }

  close(name: string): void {
    if (this.#open?.name === name) this.#end();
  }

  /** Ends a batch at the barrier of the open comparison. */
  cut(logs: readonly Log[]): readonly Log[] {
    const open = this.#open;
    if (open === null || open.index !== 0) return logs;
    const mark = markOf(open.name);
    const barrier = logs.find(
      ({ type, extensions }) => type === LogType.LogBarrier && bytesEqual(extensions, mark),
    );
    if (barrier === undefined) return logs;
    open.index = barrier.index;
    this.#due = open;
    return logs.slice(0, logs.indexOf(barrier) + 1);
  }

  /** Takes a snapshot, and hashes it while the FSM goes on. Never rejects. */
  async capture(): Promise<void> {
    const due = this.#due;
    this.#due = null;
    if (due === null || due !== this.#open) return;
    if (this.#isNodeSnapshotOpen || this.#hashing !== null) {
      due.failure = BUSY;
      return;
    }
    const [fsm, clock] = [this.#fsm, this.#clock];
    const taken = this.#durable?.snapshot() ?? streamOf(fsm);
    const hash = async (): Promise<void> => {
      try {
        due.state = await hashSnapshot(fsm, await taken, clock, due.ending.signal);
      } catch (thrown) {
        due.failure = `its snapshot failed: ${asError(thrown).message}`;
      }
      this.#hashing = null;
    };
    this.#hashing = hash();
    await taken.catch(() => {});
  }

  /**
   * Runs a snapshot of the node while no comparison has one. As in Go, an FSM never has two open:
   * it may reuse a buffer, or hold writes back until `release`.
   */
  async alone<T>(snapshot: () => Promise<T>): Promise<T> {
    this.#isNodeSnapshotOpen = true;
    try {
      if (this.#hashing !== null) await this.#hashing;
      return await snapshot();
    } finally {
      this.#isNodeSnapshotOpen = false;
    }
  }

  /** Ends the open comparison. Resolves when `applying` has, and all snapshots are released. */
  async stop(applying: Promise<void> | null): Promise<void> {
    this.#isStopped = true;
    this.#end();
    await applying;
    await this.#hashing;
  }

  /** Postpones the expiry of the comparison with this name; `null` if it is not open. */
  #renew(name: string): Comparison | null {
    const open = this.#open;
    if (open?.name !== name) return null;
    open.expiry?.cancel();
    open.expiry = this.#clock.setTimer(EXPIRY_MS, () => this.close(name));
    return open;
  }

  #end(): void {
    this.#open?.expiry?.cancel();
    this.#open?.ending.abort();
    this.#open = null;
  }
}

async function streamOf(fsm: FSM): Promise<SnapshotStream> {
  return new SnapshotStream(checkSnapshot(await fsm.snapshot()));
}

/** The comparer of a node. `appendBarrier` resolves with the index of the entry. */
export function comparerOf(
  comparisons: Comparisons,
  appendBarrier: (extensions: Uint8Array) => Promise<number>,
): Comparer {
  return {
    open: (name) => comparisons.open(name),
    mark: (name) => appendBarrier(markOf(name)),
    progress: (name, index) => comparisons.progress(name, index),
    itemsOf: (name, machine, bucket) => comparisons.itemsOf(name, machine, bucket),
    close: (name) => comparisons.close(name),
  };
}
