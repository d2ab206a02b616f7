import { deserialize, serialize } from 'node:v8';
import { type ItemFormat, unencodable } from '../../raft/typed/item-frames.ts';
import type { WorkerEncoding, WorkerOptions } from './options.ts';
import { paceOf, SNAPSHOT_SHARE } from './options.ts';
import type { Source } from './slices.ts';
import { itemsInWorker } from './worker-restore.ts';
import { persistInWorker } from './worker-snapshot.ts';

/**
 * Encodes and decodes the snapshots of a `typedFSM` in worker threads: pass it as the third
 * argument. Without compression the bytes are the same as without workers, so each can read the
 * snapshots of the other. For errors see `workerSnapshot` and `workerRestore`. Beyond Go.
 *
 * Declare `immutableItems` on the state machine. Otherwise the main thread first copies all items,
 * and commands wait for that.
 *
 * @throws `RaftError` (`ERR_INVALID_ARGUMENT`) for a `sliceMs` or `share` out of range
 */
export function workerFormat(options: WorkerOptions & WorkerEncoding = {}): ItemFormat {
  paceOf(options, SNAPSHOT_SHARE);
  const write: ItemFormat['write'] = (sink, source) =>
    persistInWorker(sink, { ...options, source, encode: options });
  return {
    write,
    // Commands must not wait for a worker: all of them may be busy with other snapshots.
    async capture(items) {
      const copies = await serialized(items);
      return {
        persist: (sink) => write(sink, deserialized(copies)),
        release: () => void copies.splice(0),
      };
    },
    read: (reader) => itemsInWorker(reader, { ...options, decode: options }),
  };
}

/** The items in the form in which they travel between threads, whatever the worker's codec is. */
async function serialized(items: Source<unknown>): Promise<Uint8Array[]> {
  const copies: Uint8Array[] = [];
  for await (const item of items) {
    try {
      copies.push(serialize(item));
    } catch (thrown) {
      throw unencodable(copies.length, thrown);
    }
  }
  return copies;
}

function* deserialized(copies: readonly Uint8Array[]): Generator<unknown, undefined> {
  for (const copy of copies) yield deserialize(copy);
}
