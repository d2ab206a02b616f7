import type { Logger } from '../../../internal/log/logger.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import type { Clock } from '../../../internal/time/clock.ts';
import {
  encodeCheckpoint,
  onlyFullSnapshot,
  type Positions,
  readCheckpoint,
} from '../../durable/checkpoint-format.ts';
import {
  DATABASES,
  type Database,
  type Databases,
  type FSMWithDatabases,
} from '../../durable/database.ts';
import { asError, ErrRaftShutdown } from '../../errors.ts';
import { checkSnapshot, type FSM, type FSMSnapshot } from '../../ports/fsm.ts';
import type { SnapshotIdentity, SnapshotStore } from '../../ports/snapshot.ts';
import { SnapshotStream } from '../fsm/snapshot-stream.ts';

/** A method of a machine that takes longer is named in the log. */
const SLOW_MS = 5000;
/** A store may keep all its snapshots, so no more checkpoints than these follow a swap. */
const MAX_CHECKPOINTS = 8;

/**
 * Makes the checkpoints of an FSM with databases, and replaces its state by a full snapshot.
 *
 * The snapshot store decides after a crash. If its newest snapshot is a checkpoint, the databases
 * are at least as far. If it is a full one, their state is unknown, and the start replaces it.
 */
export class DurableState {
  /** Called after a swap, and after each checkpoint that leaves {@link needsCheckpoint} true. */
  onCheckpointDue: () => void = () => {};
  readonly #fsm: FSM;
  readonly #databases: Databases;
  readonly #streams = new Set<SnapshotStream>();
  /** The part in memory of the snapshot that is staged. */
  #staged: readonly Uint8Array[] = [];
  /** The last call of `stage`. */
  #staging: Promise<unknown> = Promise.resolve();
  /** Syncs and swaps run one after the other: a swap closes the files that a sync uses. */
  #tail: Promise<unknown> = Promise.resolve();
  /** The snapshot of the last swap, until checkpoints have taken its place in the store. */
  #swapped: { readonly id: string; checkpoints: number } | null = null;
  #isStopped = false;

  private constructor(fsm: FSM, databases: Databases) {
    this.#fsm = fsm;
    this.#databases = databases;
  }

  /** `null` for an FSM whose whole state is in memory. */
  static of(fsm: FSMWithDatabases, clock: Clock, log: Logger): DurableState | null {
    const databases = fsm[DATABASES] ?? null;
    for (const database of databases?.all ?? []) {
      database.watch = (method, call) => {
        const warn = () => log.warn({ method, ms: SLOW_MS }, `still waiting for ${database}`);
        const timer = clock.setTimer(SLOW_MS, warn);
        return call.finally(() => timer.cancel());
      };
    }
    return databases && new DurableState(fsm, databases);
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
   * True while the store has the snapshot of the last swap. It is as large as the databases, and
   * while it is the newest, a start fills them from it.
   */
  get needsCheckpoint(): boolean {
    return this.#swapped !== null;
  }

  /** The last entry that a database has. After a start, the replay is behind it for a while. */
  get index(): number {
    return Math.max(...this.databases.map(({ index }) => index));
  }

  /**
   * Takes a checkpoint between two batches. Its `persist` first syncs the databases, because the
   * log is compacted behind it. While no database is used, it is a full snapshot.
   *
   * @param fail stops the node: a failed sync may lose data, even if the next one succeeds, and
   *   after a lost position the next start would apply commands again
   */
  async checkpoint(fail: (error: Error) => void = () => {}): Promise<FSMSnapshot> {
    const stopNode = (thrown: unknown): never => {
      fail(asError(thrown));
      throw thrown;
    };
    const positions = new Map<string, string>();
    for (const database of this.databases) {
      await database.expectPosition().catch(stopNode);
      if (database.position !== null) positions.set(database.name, database.position);
    }
    const { used } = this;
    const inMemory = checkSnapshot(await this.#fsm.snapshot());
    return {
      persist: async (sink) => {
        if (this.#isStopped) throw ErrRaftShutdown;
        await this.#inTurn(used, (database) => database.sync()).catch(stopNode);
        if (used.length > 0) await sink.write(encodeCheckpoint(positions));
        return inMemory.persist(sink);
      },
      release: () => inMemory.release(),
    };
  }

  /** A checkpoint is in the store, which drops a snapshot only when it has enough newer ones. */
  async checkpointStored(snaps: Pick<SnapshotStore, 'list'>): Promise<void> {
    const swapped = this.#swapped;
    if (swapped === null) return;
    swapped.checkpoints += 1;
    const isKept = (await snaps.list()).some(({ id }) => id === swapped.id);
    if (this.#swapped !== swapped) return;
    if (isKept && swapped.checkpoints < MAX_CHECKPOINTS) this.onCheckpointDue();
    else this.#swapped = null;
  }

  /** Takes a full snapshot between two batches. A swap or the shutdown ends it. */
  async snapshot(isOutline = false): Promise<SnapshotStream> {
    const snapshot = checkSnapshot(await this.#databases.snapshot(isOutline));
    const stream = new SnapshotStream(snapshot);
    this.#streams.add(stream);
    stream.whenEnded(() => this.#streams.delete(stream));
    return stream;
  }

  /** Builds new databases from a full snapshot. The state in use does not change. */
  async stage(reader: AsyncIterable<Uint8Array>): Promise<void> {
    if (this.#isStopped) throw ErrRaftShutdown;
    const staging = this.#databases.stage(this.#untilStopped(onlyFullSnapshot(reader)));
    this.#staging = staging;
    this.#staged = await staging;
  }

  /** The part in memory of the staged snapshot, for `FSM.restore`. */
  async *staged(): AsyncGenerator<Uint8Array, void> {
    yield* this.#staged;
  }

  /** The length of {@link staged}. */
  get stagedBytes(): number {
    return this.#staged.reduce((sum, { length }) => sum + length, 0);
  }

  /**
   * At a start: restores the part in memory from a stored snapshot, and stages it if it is a full
   * one. Returns the positions of a checkpoint, else `null`.
   */
  async load(reader: AsyncIterable<Uint8Array>): Promise<Positions | null> {
    const { positions, rest } = await readCheckpoint(reader);
    if (positions === null) await this.stage(rest);
    await this.#fsm.restore(positions === null ? this.staged() : rest);
    return positions;
  }

  /** Puts the staged databases in place. Their snapshot must be the newest in the store. */
  async swap(snapshot: SnapshotIdentity): Promise<void> {
    this.#staged = [];
    this.#staging = Promise.resolve();
    await this.#endSnapshots(new RaftError('ERR_SNAPSHOT', 'a newer snapshot replaced the state'));
    const { used } = this;
    await this.#inTurn(used, (database) => database.swap(snapshot));
    this.#swapped = used.length > 0 ? { id: snapshot.id, checkpoints: 0 } : null;
    this.#databases.swapped();
    if (this.needsCheckpoint) this.onCheckpointDue();
  }

  /** Fails a `stage` that is under way, and begins no other and no sync. */
  stop(): void {
    this.#isStopped = true;
  }

  /** After {@link stop}: ends all full snapshots, and resolves when no database is in use. */
  async release(reason: Error): Promise<void> {
    await Promise.allSettled([this.#endSnapshots(reason), this.#staging, this.#tail]);
  }

  async #endSnapshots(reason: Error): Promise<void> {
    await Promise.allSettled([...this.#streams].map((stream) => stream.end(reason)));
  }

  #inTurn(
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
