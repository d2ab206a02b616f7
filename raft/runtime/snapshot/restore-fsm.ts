import { type Logger, silentLogger } from '../../../internal/log/logger.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { ReleasableReader } from '../../../internal/releasable-reader.ts';
import type { BlockStopwatch } from '../../../internal/time/block-stopwatch.ts';
import { type Clock, systemClock } from '../../../internal/time/clock.ts';
import { asError, hasCause, wrapError } from '../../errors.ts';
import type { LateCalls } from '../../late-calls.ts';
import type { FSM } from '../../ports/fsm.ts';
import {
  newestSnapshot,
  type OpenSnapshot,
  type ReadCloserWrapper,
  type RestoreReader,
  type SnapshotIdentity,
  type SnapshotMeta,
  type SnapshotStore,
} from '../../ports/snapshot.ts';
import type { SnapshotEnd } from '../../ports/stable.ts';
import { StateReader } from '../../state-reader.ts';
import { silentTelemetry, type Telemetry } from '../metrics/telemetry.ts';
import { SnapshotProgress } from './snapshot-progress.ts';

/**
 * Returns the chunk as a plain `Uint8Array`, never a `Buffer` or a view into a larger buffer, so
 * that the FSM sees the same kind of chunk from every store.
 */
function normalizeChunk(chunk: Uint8Array): Uint8Array {
  const { buffer } = chunk;
  return chunk.length === buffer.byteLength ? new Uint8Array(buffer) : new Uint8Array(chunk);
}

/** The reader that a node passes to its FSM. It gives access to the store's own stream. */
export class CountedReader extends StateReader implements RestoreReader, ReadCloserWrapper {
  readonly meta: SnapshotEnd;
  readonly #held: ReleasableReader;
  onChunk: () => void = () => {};

  constructor(
    { index, term, size }: SnapshotSummary,
    held: ReleasableReader,
    progress: SnapshotProgress,
    { signal, stopwatch }: ReadOptions,
  ) {
    const next = async (): Promise<IteratorResult<Uint8Array>> => {
      signal?.throwIfAborted();
      stopwatch?.leave();
      const read = await held[Symbol.asyncIterator]().next();
      stopwatch?.enter();
      if (read.done === true) return read;
      progress.count(read.value.length);
      this.onChunk();
      return { done: false, value: normalizeChunk(read.value) };
    };
    super({ [Symbol.asyncIterator]: () => ({ next }) }, size);
    this.meta = { index, term };
    this.#held = held;
  }

  wrappedReadCloser(): AsyncIterable<Uint8Array> {
    return this.#held.source;
  }
}

/** The part of a snapshot store that a restore needs. */
export type ReadableSnapshots = Pick<SnapshotStore, 'list' | 'open'>;

/** The dependencies of a restore. */
export interface RestoreSources {
  readonly fsm: Pick<FSM, 'restore'>;
  readonly snaps: ReadableSnapshots;
  readonly logger: Logger;
  readonly telemetry?: Telemetry;
  readonly clock?: Clock;
  /** Once aborted, reads reject with its reason, which aborts a running `restore`. */
  readonly signal?: AbortSignal | undefined;
  readonly stopwatch?: BlockStopwatch;
  /** Is told if the FSM reads after its `restore` has returned. */
  readonly lateCalls?: LateCalls;
  /** If true, a store in which no snapshot can be opened counts as empty. */
  readonly acceptDataLoss?: boolean;
}

type ReadOptions = Pick<RestoreSources, 'signal' | 'stopwatch'>;

/** The fields of a snapshot that are logged. */
type SnapshotSummary = Pick<SnapshotMeta, 'id' | 'index' | 'term' | 'size'>;

/** The log fields that identify a snapshot. */
function snapshotLogFields({ id, index, term, size }: SnapshotSummary) {
  return { id, 'last-index': index, 'last-term': term, 'size-in-bytes': size };
}

/** An open snapshot for an FSM to restore. */
export type RestorableSnapshot = Pick<OpenSnapshot, 'reader'> & { readonly meta: SnapshotSummary };

/** Passes a snapshot to an FSM method, then releases it. Rejects with `ERR_FSM_RESTORE`. */
async function readWith(
  read: (reader: CountedReader) => Promise<void>,
  { meta, reader }: RestorableSnapshot,
  logger: Logger,
  clock: Clock,
  options: ReadOptions,
): Promise<void> {
  const message = 'snapshot restore progress';
  const progress = new SnapshotProgress(logger, clock, message, meta.size, snapshotLogFields(meta));
  const held = new ReleasableReader(reader);
  try {
    await read(new CountedReader(meta, held, progress, options));
    options.stopwatch?.leave();
  } catch (error) {
    throw wrapError('ERR_FSM_RESTORE', `failed to restore snapshot ${meta.id}`, error);
  } finally {
    progress.end();
    // Do not await the release: it waits for any read that the FSM has started, which may never
    // finish. On Windows, renaming the snapshot fails until it is released, so the store retries.
    void held.release();
  }
}

/** Rejects if `FSM.checkRestore` reports that the snapshot cannot be restored. */
export function checkRestore(
  fsm: Pick<FSM, 'checkRestore'>,
  opened: RestorableSnapshot,
  clock: Clock,
  signal?: AbortSignal,
): Promise<void> {
  const check = (reader: CountedReader) => reader.checkWith(() => fsm.checkRestore?.(reader));
  return readWith(check, opened, silentLogger, clock, { signal });
}

/** Restores an FSM from an open snapshot. Go: `fsmRestoreAndMeasure`. */
export async function restoreFsm(
  sources: Omit<RestoreSources, 'snaps'>,
  opened: RestorableSnapshot,
): Promise<void> {
  const { fsm, logger, telemetry = silentTelemetry(), clock = systemClock } = sources;
  const { stopwatch, lateCalls } = sources;
  const restore = (reader: CountedReader): Promise<void> =>
    reader.readWith(() => {
      stopwatch?.enter();
      const restoring = fsm.restore(reader);
      stopwatch?.leave();
      return restoring;
    }, lateCalls);
  const startMs = telemetry.nowMs();
  await readWith(restore, opened, logger, clock, sources);
  const durationMs = telemetry.nowMs() - startMs;
  telemetry.record('raft.fsm.restore', durationMs);
  telemetry.record('raft.fsm.lastRestoreDuration', durationMs);
}

/** A snapshot written by a newer release is not corrupt, so never fall back to an older one. */
function throwIfUnsupported(cause: unknown): void {
  if (!hasCause(cause, ['ERR_UNSUPPORTED_SNAPSHOT'])) return;
  throw new RaftError('ERR_UNSUPPORTED_SNAPSHOT', asError(cause).message, { cause });
}

/**
 * Rejects with `ERR_SNAPSHOT_PATH` if this user may not read the newest snapshot, as happens after
 * one run as root. Call it before reporting that data is lost, because that snapshot may be intact.
 */
export async function assertSnapshotAccess(snaps: ReadableSnapshots): Promise<void> {
  try {
    const newest = await newestSnapshot(snaps);
    if (newest !== null) await new ReleasableReader((await snaps.open(newest.id)).reader).release();
  } catch (cause) {
    if (!hasCause(cause, ['EACCES', 'EPERM'])) return;
    const text =
      `cannot read the newest snapshot: ${asError(cause).message}. Keep the data directory, and ` +
      'make the user that runs this server the owner of every file in it (chown -R)';
    throw new RaftError('ERR_SNAPSHOT_PATH', text, { cause });
  }
}

/**
 * Restores the FSM from the newest readable snapshot. Returns that snapshot and all older ones, an
 * empty list if the store has none, or null if none is readable. Rejects on a snapshot written by a
 * newer release.
 */
export async function restoreNewestSnapshot(
  sources: RestoreSources,
  onError: (error: Error) => void = () => {},
): Promise<readonly SnapshotMeta[] | null> {
  const { snaps, logger } = sources;
  const list = await snaps.list();
  let isFsmUntouched = true;
  for (const [at, meta] of list.entries()) {
    const fields = snapshotLogFields(meta);
    try {
      const opened = await snaps.open(meta.id);
      logger.info(fields, 'starting restore from snapshot');
      isFsmUntouched = false;
      await restoreFsm(sources, opened);
      logger.info(fields, 'restored from snapshot');
      return list.slice(at);
    } catch (error) {
      logger.error({ ...fields, error: asError(error) }, 'failed to restore snapshot');
      throwIfUnsupported(error);
      onError(asError(error));
    }
  }
  // A failed restore may leave a part of its state behind, so the log cannot be replayed on it.
  return list.length === 0 || (sources.acceptDataLoss && isFsmUntouched) ? [] : null;
}

/**
 * Returns the snapshots newer than `used`, which were skipped as unreadable. Rejects if the newest
 * was written by a newer release.
 */
export async function skippedSnapshots(
  snaps: ReadableSnapshots,
  used: SnapshotMeta | null,
): Promise<SnapshotIdentity[]> {
  const newest = await newestSnapshot(snaps);
  if (newest === null || newest.id === used?.id) return [];
  const listed = await snaps.list();
  try {
    // Only `open` reveals why a store omits a snapshot from its list.
    if (newest.id !== listed[0]?.id)
      await new ReleasableReader((await snaps.open(newest.id)).reader).release();
  } catch (error) {
    throwIfUnsupported(error);
  }
  const at = listed.findIndex(({ id }) => id === used?.id);
  return [newest, ...listed.slice(0, Math.max(at, 0))];
}
