import { bytesEqual } from '../../../internal/bytes.ts';
import { timeSliced } from '../../../internal/time/time-slicer.ts';
import { ErrRaftShutdown } from '../../errors.ts';
import { type Log, LogType } from '../../ports/log.ts';
import { isItemized, type StateItem } from '../../typed/state-item.ts';
import type { NodeContext } from '../shared/context.ts';
import type { LiveSnapshots } from '../snapshot/live-snapshots.ts';
import { SnapshotStream } from '../snapshot/snapshot-stream.ts';

/** The FSM's state as items, or as raw bytes if the FSM is not itemized. */
export type StateParts = AsyncIterable<StateItem | Uint8Array>;

/** Reads the FSM's state as of a specific barrier entry. */
export interface BarrierReader {
  /** The `extensions` value that identifies the barrier entry. */
  readonly mark: Uint8Array;
  /**
   * Called once, and must not reject. Commands may be paused until it settles, so it must not wait
   * for the node.
   *
   * @param state `null` if the FSM has another snapshot open
   */
  read(index: number, state: StateParts | null): Promise<void>;
}

/** Takes a snapshot at the barrier that a reader is waiting for. */
export class BarrierReads {
  readonly #context: NodeContext;
  readonly #live: LiveSnapshots;
  #reader: BarrierReader | null = null;
  #isReached = false;
  /** The barrier at the end of the current batch. */
  #due: { readonly reader: BarrierReader; readonly index: number } | null = null;
  /** Resolves when the reader's snapshot is released; `null` if none is open. */
  #reading: Promise<void> | null = null;
  #isNodeSnapshotOpen = false;

  constructor(context: NodeContext, live: LiveSnapshots) {
    this.#context = context;
    this.#live = live;
  }

  /** True if {@link capture} must be called before the next batch. */
  get isDue(): boolean {
    return this.#due !== null;
  }

  /** True while the FSM has a snapshot open, so that a reader would get no state. */
  get isBusy(): boolean {
    return this.#isNodeSnapshotOpen || this.#reading !== null;
  }

  /** Replaces the reader. The previous reader's state stream then throws. */
  setReader(reader: BarrierReader | null): void {
    this.#reader = reader;
    this.#isReached = false;
  }

  /** Truncates a batch after the reader's barrier. */
  truncateAtBarrier(logs: readonly Log[]): readonly Log[] {
    const reader = this.#reader;
    if (reader === null || this.#isReached) return logs;
    const barrier = logs.find(
      ({ type, extensions }) => type === LogType.LogBarrier && bytesEqual(extensions, reader.mark),
    );
    if (barrier === undefined) return logs;
    this.#isReached = true;
    this.#due = { reader, index: barrier.index };
    return logs.slice(0, logs.indexOf(barrier) + 1);
  }

  /** Takes a snapshot, and starts the reader. Never rejects. */
  async capture(): Promise<void> {
    const due = this.#due;
    this.#due = null;
    if (due === null || due.reader !== this.#reader) return;
    const { reader, index } = due;
    if (this.isBusy) return await reader.read(index, null);
    const taken = this.#context.durable?.snapshot() ?? this.#snapshot();
    const read = async (): Promise<void> => {
      await reader.read(index, this.#partsOf(taken, reader));
      await taken.then((snapshot) => snapshot.end()).catch(() => {});
      this.#reading = null;
    };
    this.#reading = read();
    await taken.catch(() => {});
  }

  /**
   * Runs one of the node's own snapshots once no reader has a snapshot open. As in Go, an FSM never
   * has two open at once, because it may reuse a buffer or defer writes until `release`.
   */
  async runExclusive<T>(snapshot: () => Promise<T>): Promise<T> {
    this.#isNodeSnapshotOpen = true;
    try {
      if (this.#reading !== null) await this.#reading;
      return await snapshot();
    } finally {
      this.#isNodeSnapshotOpen = false;
    }
  }

  /** Aborts the reader. Resolves once `applying` resolves and the reader's snapshot is released. */
  async stop(applying: Promise<void> | null): Promise<void> {
    this.setReader(null);
    await applying;
    await this.#reading;
  }

  async #snapshot(): Promise<SnapshotStream> {
    return new SnapshotStream(await this.#live.take(this.#context.stopSignal));
  }

  async *#partsOf(taken: Promise<SnapshotStream>, reader: BarrierReader): StateParts {
    const { dependencies, clock } = this.#context;
    const chunks = (await taken).chunks();
    const state: StateParts = isItemized(dependencies.fsm)
      ? dependencies.fsm.stateItemsIn(chunks)
      : chunks;
    for await (const part of timeSliced(state, clock)) {
      if (this.#reader !== reader) throw ErrRaftShutdown;
      yield part;
    }
  }
}
