import { RaftError } from '../../internal/raft-error.ts';
import { ClosingReader, ReleasableReader } from '../../internal/releasable-reader.ts';
import type { OpenSnapshot, SnapshotStore } from '../ports/snapshot.ts';

type Chunks = AsyncIterable<Uint8Array>;

/** Options for opening a full snapshot. */
export interface FullSnapshotOptions {
  /** Transforms the snapshot's bytes. Runs twice: to compute the size, and to read the data. */
  readonly convert?: ((chunks: Chunks) => Chunks) | undefined;
  /** Polled while the snapshot's size is measured. Returning false aborts the measurement. */
  readonly isWanted?: () => boolean;
}

/** A node whose state may be on disk. */
export interface StateSource {
  /** Set only if the state is on disk, in which case the snapshot store holds only checkpoints. */
  readonly fullSnapshots: { open(options: FullSnapshotOptions): Promise<OpenSnapshot> } | null;
}

type Store = Pick<SnapshotStore, 'list' | 'open'>;

/**
 * Opens a full snapshot at least as recent as the latest in `store`. A node with databases creates
 * one on demand, because it stores only checkpoints. The caller must close the reader.
 *
 * @param node `null` for a store that is known to have no checkpoints
 */
export async function openState(
  node: StateSource | null,
  store: Store,
  options: FullSnapshotOptions = {},
): Promise<OpenSnapshot> {
  return node?.fullSnapshots?.open(options) ?? openNewest(store, options);
}

/**
 * Opens the newest stored snapshot. With `convert`, the snapshot is read twice: once to measure the
 * converted size, and once by the caller. Both readers are opened first, so that they keep working
 * if the snapshot is deleted in the meantime.
 */
async function openNewest(store: Store, { convert }: FullSnapshotOptions): Promise<OpenSnapshot> {
  const [newest] = await store.list();
  if (newest === undefined) throw new RaftError('ERR_NO_SNAPSHOT', 'there is no snapshot');
  const opened = await store.open(newest.id);
  if (convert === undefined) return opened;
  const read = new ReleasableReader(opened.reader);
  let size = 0;
  try {
    const counted = new ReleasableReader((await store.open(newest.id)).reader);
    try {
      for await (const chunk of convert(counted)) size += chunk.length;
    } finally {
      await counted.release();
    }
  } catch (error) {
    await read.release();
    throw error;
  }
  const reader = new ClosingReader(convert(read), () => read.release());
  return { meta: { ...opened.meta, size }, reader };
}
