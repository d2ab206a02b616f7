import type { Logger } from '../../../internal/log/logger.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import type { Clock } from '../../../internal/time/clock.ts';
import {
  encodeCheckpoint,
  type Positions,
  readCheckpoint,
  requireFullSnapshot,
} from '../../durable/checkpoint-format.ts';
import type { Database, Databases } from '../../durable/database.ts';
import { asError, ErrRaftShutdown } from '../../errors.ts';
import type { LateCalls } from '../../late-calls.ts';
import { checkSnapshot, type FSM, type FSMSnapshot } from '../../ports/fsm.ts';
import type { SnapshotIdentity, SnapshotStore } from '../../ports/snapshot.ts';
import { StateReader } from '../../state-reader.ts';
import { SnapshotStream } from './snapshot-stream.ts';

/** A durable state machine call that takes longer than this logs a warning. */
const SLOW_MS = 5000;
/** Caps the extra checkpoints taken after a swap, because a store may never prune snapshots. */
const MAX_CHECKPOINTS = 8;

/**
 * Takes checkpoints of a durable FSM, and replaces its state from full snapshots.
 *
 * After a crash, the snapshot store is the source of truth. If its newest snapshot is a checkpoint,
 * the databases are at or past that index. If it is a full snapshot, their state is unknown, and
 * startup replaces it.
 */
export class DurableState {
  /** Called after a swap, and after each checkpoint that leaves {@link needsCheckpoint} true. */
  onCheckpointDue: () => void = () => {};
  readonly #fsm: FSM;
  readonly #databases: Databases;
  readonly #lateCalls: LateCalls | undefined;
  readonly #streams = new Set<SnapshotStream>();
  /** The in-memory part of the staged snapshot. */
  #staged: readonly Uint8Array[] = [];
  /** The most recent `stage` call. */
  #staging: Promise<unknown> = Promise.resolve();
  /** Serializes syncs and swaps, because a swap closes the files that a sync uses. */
  #tail: Promise<unknown> = Promise.resolve();
  /** The snapshot last swapped in, until checkpoints have evicted it from the store. */
  #swapped: { readonly id: string; checkpoints: number } | null = null;
  #isStopped = false;

  private constructor(fsm: FSM, databases: Databases, lateCalls?: LateCalls) {
    this.#lateCalls = lateCalls;
    this.#fsm = fsm;
    this.#databases = databases;
  }

  /** Returns `null` for a purely in-memory FSM. */
  static of(
    fsm: FSM,
    databases: Databases | null,
    clock: Clock,
    logger: Logger,
    lateCalls?: LateCalls,
  ): DurableState | null {
    for (const database of databases?.all ?? []) {
      database.watch = (method, call) => {
        const warn = () => logger.warn({ method, ms: SLOW_MS }, `still waiting for ${database}`);
        const timer = clock.setTimer(SLOW_MS, warn);
        return call.finally(() => timer.cancel());
      };
    }
    return databases && new DurableState(fsm, databases, lateCalls);
  }

  get databases(): readonly Database[] {
    return this.#databases.all;
  }

  /** See `Databases.used`. */
  get used(): readonly Database[] {
    return this.#databases.used();
  }

  /** See `Databases.maxBytes`. */
  get maxBytes(): number | null {
    return this.#databases.maxBytes();
  }

  /**
   * True while the store still holds the snapshot last swapped in. That snapshot is as large as the
   * databases, and every startup rebuilds them from it for as long as it is the newest.
   */
  get needsCheckpoint(): boolean {
    return this.#swapped !== null;
  }

  /**
   * The highest index applied to any database. Just after startup, log replay may not have reached
   * it yet.
   */
  get index(): number {
    return Math.max(...this.databases.map(({ index }) => index));
  }

  /**
   * Takes a checkpoint between two batches. Its `persist` syncs the databases first, because the
   * log is compacted afterward. If no database is in use, the result is a full snapshot.
   *
   * @param fail stops the node: a failed sync may lose data even if the next one succeeds, and a
   *   lost position would cause commands to be reapplied after a restart
   */
  async checkpoint(fail: (error: Error) => void = () => {}): Promise<FSMSnapshot> {
    const stopNode = (thrown: unknown): never => {
      fail(asError(thrown));
      throw thrown;
    };
    const positions = new Map<string, string>();
    for (const database of this.databases) {
      await database.assertPosition().catch(stopNode);
      if (database.position !== null) positions.set(database.name, database.position);
    }
    const { used } = this;
    const inMemory = checkSnapshot(await this.#fsm.snapshot());
    return {
      persist: async (sink) => {
        if (this.#isStopped) throw ErrRaftShutdown;
        await this.#runSerially(used, (database) => database.sync()).catch(stopNode);
        if (used.length > 0) await sink.write(encodeCheckpoint(positions));
        return inMemory.persist(sink);
      },
      release: () => inMemory.release(),
    };
  }

  /**
   * Called after a checkpoint is stored. Requests another if the store has not yet pruned the
   * swapped-in snapshot, which it does only once it has enough newer ones.
   */
  async checkpointStored(snaps: Pick<SnapshotStore, 'list'>): Promise<void> {
    const swapped = this.#swapped;
    if (swapped === null) return;
    swapped.checkpoints += 1;
    const isRetained = (await snaps.list()).some(({ id }) => id === swapped.id);
    if (this.#swapped !== swapped) return;
    if (isRetained && swapped.checkpoints < MAX_CHECKPOINTS) this.onCheckpointDue();
    else this.#swapped = null;
  }

  /** Takes a full snapshot between two batches. A swap or shutdown aborts it. */
  async snapshot(isOutline = false): Promise<SnapshotStream> {
    const snapshot = checkSnapshot(await this.#databases.snapshot(isOutline));
    const stream = new SnapshotStream(snapshot, this.#lateCalls);
    this.#streams.add(stream);
    stream.whenEnded(() => this.#streams.delete(stream));
    return stream;
  }

  /** Builds new databases from a full snapshot without changing the live state. */
  stage(reader: AsyncIterable<Uint8Array>): Promise<void> {
    return this.#stage(reader, StateReader.delegate(reader));
  }

  async #stage(chunks: AsyncIterable<Uint8Array>, sizeBytes: number | null): Promise<void> {
    if (this.#isStopped) throw ErrRaftShutdown;
    const reader = new StateReader(this.#untilStopped(requireFullSnapshot(chunks)), sizeBytes);
    let staged: readonly Uint8Array[] = [];
    this.#staging = reader.readWith(async () => {
      staged = await this.#databases.stage(reader);
    }, this.#lateCalls);
    await this.#staging;
    this.#staged = staged;
  }

  /** Yields the in-memory part of the staged snapshot, for `FSM.restore`. */
  async *staged(): AsyncGenerator<Uint8Array, void> {
    yield* this.#staged;
  }

  /** The length of {@link staged}. */
  get stagedBytes(): number {
    return this.#staged.reduce((sum, { length }) => sum + length, 0);
  }

  /**
   * Restores the in-memory state from a stored snapshot at startup. For a checkpoint, returns its
   * database positions. For a full snapshot, stages the databases and returns `null`.
   */
  async load(reader: AsyncIterable<Uint8Array>): Promise<Positions | null> {
    const { positions, rest } = await readCheckpoint(reader);
    if (positions === null) await this.#stage(rest, StateReader.delegate(reader));
    await this.#fsm.restore(positions === null ? this.staged() : rest);
    return positions;
  }

  /** Swaps in the staged databases. Their snapshot must be the newest in the store. */
  async swap(snapshot: SnapshotIdentity): Promise<void> {
    this.#staged = [];
    this.#staging = Promise.resolve();
    await this.#abortSnapshots(
      new RaftError('ERR_SNAPSHOT', 'a newer snapshot replaced the state'),
    );
    const { used } = this;
    await this.#runSerially(used, (database) => database.swap(snapshot));
    this.#swapped = used.length > 0 ? { id: snapshot.id, checkpoints: 0 } : null;
    this.#databases.swapped();
    if (this.needsCheckpoint) this.onCheckpointDue();
  }

  /** Aborts any `stage` call in progress, and rejects further staging and syncs. */
  stop(): void {
    this.#isStopped = true;
  }

  /** Aborts all full snapshots and resolves once no database is in use. Call after {@link stop}. */
  async release(reason: Error): Promise<void> {
    await Promise.allSettled([this.#abortSnapshots(reason), this.#staging, this.#tail]);
  }

  async #abortSnapshots(reason: Error): Promise<void> {
    await Promise.allSettled([...this.#streams].map((stream) => stream.end(reason)));
  }

  #runSerially(
    databases: readonly Database[],
    work: (database: Database) => Promise<void>,
  ): Promise<void> {
    const done = this.#tail.then(async () => {
      for (const database of databases) await work(database);
    });
    this.#tail = done.catch(() => {});
    return done;
  }

  async *#untilStopped(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void> {
    for await (const chunk of chunks) {
      if (this.#isStopped) throw ErrRaftShutdown;
      yield chunk;
    }
  }
}
