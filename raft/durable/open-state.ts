import { HeldReader } from '../../internal/held-reader.ts';
import { RaftError } from '../../internal/raft-error.ts';
import type { OpenSnapshot, SnapshotStore } from '../ports/snapshot.ts';

type Chunks = AsyncIterable<Uint8Array>;

/** How to make a full snapshot. */
export interface FullSnapshotOptions {
  /** Changes the bytes before they are counted and read. */
  readonly convert?: ((chunks: Chunks) => Chunks) | undefined;
  /** Counting fails once this is false. */
  readonly isWanted?: () => boolean;
}

/** A node, whose state may be on disk. */
export interface StateSource {
  /** `null` unless the state is on disk: the snapshot store then has only checkpoints. */
  readonly fullSnapshots: { open(options: FullSnapshotOptions): Promise<OpenSnapshot> } | null;
}

type Store = Pick<SnapshotStore, 'list' | 'open'>;

/**
 * Opens a snapshot that has all data, and is at least as new as the newest in `store`. A node with
 * databases makes one, because it stores only checkpoints. The caller must end the reader.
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

/** Both readers are opened at once: a store keeps an open snapshot readable when it deletes it. */
async function openNewest(store: Store, { convert }: FullSnapshotOptions): Promise<OpenSnapshot> {
  const [newest] = await store.list();
  if (newest === undefined) throw new RaftError('ERR_NO_SNAPSHOT', 'there is no snapshot');
  const opened = await store.open(newest.id);
  if (convert === undefined) return opened;
  const read = new HeldReader(opened.reader);
  let size = 0;
  try {
    const counted = new HeldReader((await store.open(newest.id)).reader);
    try {
      for await (const chunk of convert(counted)) size += chunk.length;
    } finally {
      await counted.release();
    }
  } catch (error) {
    await read.release();
    throw error;
  }
  const chunks = convert(read)[Symbol.asyncIterator]();
  const iterator: AsyncIterator<Uint8Array> = {
    next: () => chunks.next(),
    // A generator that has not begun would not end its source.
    return: () => read.release().then(() => ({ done: true, value: undefined })),
  };
  return { meta: { ...opened.meta, size }, reader: { [Symbol.asyncIterator]: () => iterator } };
}
