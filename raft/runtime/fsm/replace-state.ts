import { RaftError } from '../../../internal/raft-error.ts';
import { asError, hasCode, performStep, wrapError } from '../../errors.ts';
import { checkSnapshot } from '../../ports/fsm.ts';
import {
  isReadableSnapshotSink,
  newestSnapshot,
  type OpenSnapshot,
  type SnapshotSink,
  type SnapshotStore,
} from '../../ports/snapshot.ts';
import type { Watchdog } from '../log/watchdog.ts';
import { persistInto } from './persist.ts';
import { type ReadableSnapshots, type RestoreSources, restoreFsm } from './restore-fsm.ts';

/**
 * Marks an FSM that must not return to an older state, because others have acted on the newer one.
 * If the snapshot of a leader fails, its node stops, and the next start makes the state anew.
 */
export const NEVER_GOES_BACK = Symbol('never goes back');

/** A snapshot that replaces the state of an FSM. */
export interface Replacement {
  /** The last entry in it. */
  readonly index: number;
  readonly term: number;
  readonly snaps: ReadableSnapshots;
  readonly open: () => Promise<OpenSnapshot>;
  /**
   * Makes it the newest snapshot of the store, after the FSM has restored it. Null if the store can
   * only open finished snapshots: then a failed restore cannot be undone.
   */
  readonly keep: (() => Promise<void>) | null;
  /** True unless a user restores it. */
  readonly isFromLeader?: boolean;
}

/** Why the FSM has kept its old state. */
export interface FailedRestore {
  readonly error: Error;
  /** The last index in that state; null if it includes every applied entry. */
  readonly index: number | null;
}

/**
 * The snapshot in `sink`, as the next state of the FSM. It becomes the newest one in the store only
 * after the FSM has restored it: otherwise a restart could find an unreadable snapshot in place of
 * the last good one.
 */
export function replacementIn(
  sink: SnapshotSink,
  entry: { readonly index: number; readonly term: number },
  { snaps: store, watchdog }: { readonly snaps: SnapshotStore; readonly watchdog: Watchdog },
): Replacement {
  const { index, term } = entry;
  const snaps = {
    list: () => watchdog.whileSnapshot('list of snapshots', store.list()),
    newestByName: () => watchdog.whileSnapshot('list of snapshots', newestSnapshot(store)),
    open: (id: string) => store.open(id),
  };
  const close = async (): Promise<void> => {
    try {
      await watchdog.whileSnapshot('close of a snapshot', sink.close());
    } catch (thrown) {
      if (!(await mayHave(snaps, sink.id()))) throw thrown;
      const text = 'failed to close snapshot, and the store may have kept it';
      throw wrapError('ERR_STORE_FAILED', text, thrown);
    }
  };
  if (isReadableSnapshotSink(sink)) {
    const open = () => watchdog.whileSnapshot('read of a snapshot', sink.read());
    return { index, term, snaps, open, keep: close };
  }
  const open = async () => {
    await close();
    return performStep('ERR_STORE_FAILED', 'failed to open snapshot', () => store.open(sink.id()));
  };
  return { index, term, snaps, open, keep: null };
}

/** True unless the store says that it does not have the snapshot. */
async function mayHave(snaps: ReadableSnapshots, id: string): Promise<boolean> {
  try {
    return [await newestSnapshot(snaps), ...(await snaps.list())].some((meta) => meta?.id === id);
  } catch {
    return true;
  }
}

/**
 * Replaces the state of an FSM by a snapshot. If the FSM cannot restore it, or the store cannot
 * keep it, the FSM gets its old state back and this resolves with the reason. Rejects if that fails
 * too, or if the store cannot remove the snapshot again.
 */
export async function replaceState(
  sources: RestoreSources,
  { open, keep, isFromLeader = false }: Pick<Replacement, 'open' | 'keep' | 'isFromLeader'>,
): Promise<FailedRestore | null> {
  let opened: OpenSnapshot;
  try {
    opened = await open();
  } catch (thrown) {
    const error = asError(thrown);
    if (mayComeBack(error)) throw error;
    return { error, index: null };
  }
  const isFinal = keep === null || (isFromLeader && NEVER_GOES_BACK in sources.fsm);
  const before = isFinal ? null : await findOldState(sources);
  try {
    await restoreFsm(sources, opened);
    await keep?.();
    return null;
  } catch (thrown) {
    const error = asError(thrown);
    if (before === null || mayComeBack(error)) throw error;
    return { error, index: await restoreOldState(before, error) };
  } finally {
    before?.release();
  }
}

/** True if a restart may find the failed snapshot: it would drop the entries stored until then. */
function mayComeBack(error: Error): boolean {
  return hasCode(error, 'ERR_STORE_FAILED');
}

/** How to restore the FSM's old state. */
interface OldState {
  /** Restores it; resolves with {@link FailedRestore.index}. */
  readonly restore: () => Promise<number | null>;
  readonly release: () => void;
}

async function restoreOldState(before: OldState, refused: Error): Promise<number | null> {
  try {
    return await before.restore();
  } catch (thrown) {
    const failure = `${refused.message}; its old state cannot be restored either`;
    throw wrapError('ERR_FSM_RESTORE', failure, thrown);
  }
}

/**
 * Finds the old state: the newest snapshot in the store. If there is none, takes a snapshot now,
 * because nothing can empty an FSM; null when the FSM provides none. If the newest one cannot be
 * restored, the node stops: only a start checks whether an older one may be used.
 */
async function findOldState(sources: RestoreSources): Promise<OldState | null> {
  const { fsm, snaps, log } = sources;
  try {
    if ((await newestSnapshot(snaps)) !== null) {
      const restore = async () => {
        // An older one is no substitute: it may be a restore that was never committed.
        const newest = await newestSnapshot(snaps);
        if (newest === null) throw new RaftError('ERR_SNAPSHOT', 'no snapshot can be read');
        await restoreFsm(sources, await snaps.open(newest.id));
        return newest.index;
      };
      return { restore, release: () => {} };
    }
    const taken = checkSnapshot(await fsm.snapshot());
    const restore = async () => {
      const { sink, open } = newMemorySink();
      await persistInto(sink, taken);
      await restoreFsm(sources, open());
      return null;
    };
    return { restore, release: () => taken.release() };
  } catch (thrown) {
    log.warn({ error: asError(thrown) }, 'failed to keep the state that a snapshot replaces');
    return null;
  }
}

function newMemorySink() {
  const chunks: Uint8Array[] = [];
  let size = 0;
  const sink: SnapshotSink = {
    write: async (chunk) => {
      chunks.push(Uint8Array.from(chunk));
      size += chunk.length;
      return chunk.length;
    },
    close: async () => {},
    cancel: async () => {},
    id: () => 'kept in memory',
  };
  async function* read(): AsyncGenerator<Uint8Array> {
    yield* chunks;
  }
  const open = () => ({ meta: { id: sink.id(), index: 0, term: 0, size }, reader: read() });
  return { sink, open };
}
