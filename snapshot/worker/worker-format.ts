import type { ItemFormat } from '../../raft/typed/item-frames.ts';
import type { WorkerEncoding, WorkerOptions } from './options.ts';
import { paceOf, SNAPSHOT_SHARE } from './options.ts';
import { itemsInWorker } from './worker-restore.ts';
import { persistInWorker } from './worker-snapshot.ts';

/**
 * Encodes and decodes the snapshots of a `typedFSM` in worker threads: pass it as the third
 * argument. Without compression the bytes are the same as without workers, so each can read the
 * snapshots of the other. For errors see `workerSnapshot` and `workerRestore`. Beyond Go.
 *
 * @throws `RaftError` (`ERR_INVALID_ARGUMENT`) for a `sliceMs` or `share` out of range
 */
export function workerFormat(options: WorkerOptions & WorkerEncoding = {}): ItemFormat {
  paceOf(options, SNAPSHOT_SHARE);
  return {
    write: (sink, source) => persistInWorker(sink, { ...options, source, encode: options }),
    read: (reader) => itemsInWorker(reader, { ...options, decode: options }),
  };
}
