import { resolve } from 'node:path';
import { throwInvalid } from '../../../../internal/checks.ts';
import type { MapKey } from '../map-key.ts';
import { ReplicatedMap } from '../replicated-map.ts';
import { DurableMapMachine } from './durable-map-machine.ts';

/**
 * Creates a {@link ReplicatedMap} stored on disk, for data too large for the heap. It supports the
 * same commands, reads and watches as {@link replicatedMap}, and a cluster may mix the two. Startup
 * reads no entries, and the replica writes no periodic snapshots of them.
 *
 * `startReplica` opens the map. It rejects with `ERR_STORE_LOCKED` if another replica is using the
 * directory, `ERR_STORE_FORMAT` or `ERR_STORE_VERSION` if the file belongs to another program or
 * release, and `ERR_STORE_OPEN` or `ERR_STORE_FULL` if the file cannot be created.
 *
 * Reads throw `ERR_STORE_CLOSED` before the map is opened and after the replica stops. If an entry
 * cannot be read, the read throws `ERR_STORE_CORRUPT` or `ERR_STORE_READ`, and the replica stops
 * with the same error. A failed write stops it with `ERR_STORE_FULL` or `ERR_STORE_WRITE`.
 *
 * @experimental
 * @param directory created if necessary, and may be inside `data`. Always keep or delete both
 *   directories together. An invalid path throws `ERR_INVALID_ARGUMENT`
 *
 * @example
 * ```ts
 * import { mkdtemp } from 'node:fs/promises';
 * import { durableMap, startReplica } from 'quorate/replica';
 *
 * const data = await mkdtemp('demo-');
 * const cities = durableMap<string, number>(`${data}/map`);
 * const place = { cluster: 'cities', id: 'a', peers: { a: '127.0.0.1:7439' } };
 * const replica = await startReplica({ ...place, data, machine: cities });
 * await replica.init(); // for this temporary data only: never at a server's startup
 * await replica.apply({ set: ['Oslo', 717_710] });
 * console.log(cities.get('Oslo'), cities.size);
 * await replica.close();
 * ```
 * ```text
 * 717710 1
 * ```
 */
export function durableMap<K extends MapKey, V>(directory: string): ReplicatedMap<K, V> {
  if (typeof directory !== 'string' || directory === '' || directory.includes('\0')) {
    throwInvalid('directory', 'the path of a directory', directory);
  }
  return new ReplicatedMap(new DurableMapMachine(resolve(directory)));
}
