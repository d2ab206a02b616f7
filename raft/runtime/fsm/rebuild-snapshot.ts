import { silentLogger } from '../../../internal/log/logger.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { type Clock, systemClock } from '../../../internal/time/clock.ts';
import { assertBytes } from '../../../internal/validators.ts';
import { throwIfError } from '../../errors.ts';
import type { LateCalls } from '../../late-calls.ts';
import type { FSM } from '../../ports/fsm.ts';
import type { CountingReader, SnapshotSink } from '../../ports/snapshot.ts';
import type { SnapshotBuild } from '../../ports/snapshot-builder.ts';
import { SnapshotStoreError } from '../../ports/snapshot-store-error.ts';
import { persistFSM, writeOnly } from '../snapshot/persist.ts';
import { CountedReader, type RestorableSnapshot, restoreFsm } from '../snapshot/restore-fsm.ts';
import { EntryApplier } from './entry-applier.ts';

/** The parts of a {@link SnapshotBuild} that are also available in another thread. */
interface Rebuild extends Omit<SnapshotBuild, 'base' | 'sink' | 'onSinkLeftOpen'> {
  readonly base: RestorableSnapshot | null;
  readonly sink: Pick<SnapshotSink, 'id' | 'write'>;
  readonly lateCalls?: LateCalls;
}

/**
 * Performs a build for a `SnapshotBuilder`: restores the base snapshot into the newly created
 * `fsm`, replays the log entries and persists the resulting state.
 */
export async function rebuildSnapshot(
  fsm: FSM,
  { base, entries, config, sink, signal, onProgress, onLateWrite, lateCalls }: Rebuild,
  clock: Clock = systemClock,
): Promise<void> {
  if (base !== null) await restoreBase(fsm, base, clock, signal, onProgress);

  const applier = new EntryApplier(config.skipEntries, silentLogger);
  for await (const logs of entries) {
    for (let start = 0; start < logs.length; start += config.maxAppendEntries) {
      signal.throwIfAborted();
      await applier.replay(fsm, logs.slice(start, start + config.maxAppendEntries));
      onProgress();
    }
  }

  signal.throwIfAborted();
  let storeError: Error | undefined;
  // persist() may close its sink, as in Go, but only the node may publish the snapshot.
  const writeOnlySink = writeOnly(
    {
      id: () => sink.id(),
      async write(chunk) {
        assertBytes('chunk', chunk);
        onProgress();
        try {
          return await sink.write(chunk);
        } catch (thrown) {
          storeError ??= new SnapshotStoreError(thrown);
          throw thrown;
        }
      },
    },
    onLateWrite,
  );
  try {
    await persistFSM(fsm, writeOnlySink, signal, lateCalls);
  } catch (thrown) {
    // persist() may have replaced the store's error with its own.
    throw storeError ?? thrown;
  }
}

/**
 * Restores the base snapshot, and checks that `restore` has read all of it. Otherwise the new
 * snapshot would silently lack state, while the live FSM would still look correct. Rejects with
 * `ERR_FSM_RESTORE` only if the FSM is at fault, and not if the snapshot could not be read.
 */
async function restoreBase(
  fsm: FSM,
  base: RestorableSnapshot,
  clock: Clock,
  signal: AbortSignal,
  onProgress: () => void,
): Promise<void> {
  let opened: CountingReader | undefined;
  async function restore(reader: CountingReader): Promise<void> {
    opened = reader;
    if (reader instanceof CountedReader) reader.onChunk = onProgress;
    throwIfError(await fsm.restore(reader));
    if (reader.count() >= base.meta.size) return;
    throw new RaftError(
      'ERR_FSM_RESTORE',
      `restore() returned after reading ${reader.count()} of ${base.meta.size} bytes; it must ` +
        'return a promise that resolves once the whole snapshot has been restored',
    );
  }
  try {
    await restoreFsm({ fsm: { restore }, logger: silentLogger, clock, signal }, base);
  } catch (error) {
    const readError = opened instanceof CountedReader ? opened.failure : null;
    throw readError ?? error;
  }
}
