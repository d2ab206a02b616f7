import { hostname } from 'node:os';
import { resolve } from 'node:path';
import { pid } from 'node:process';
import { invalidConfig } from '../../internal/checks.ts';
import { newDefaultLogger } from '../../internal/log/default-logger.ts';
import { named } from '../../internal/log/logger.ts';
import { systemRandom } from '../../internal/random.ts';
import { rejectNextTurn } from '../../internal/time/next-turn.ts';
import { newInmemSnapshotStore } from '../../snapshot/index.ts';
import { newInmemStore } from '../../store/index.ts';
import { recordStartupFailure } from '../../store/internal.ts';
import {
  detectLocalIP,
  joinHostPort,
  newTCPStreamLayer,
  splitHostPort,
} from '../../transport/internal.ts';
import { writeArchive } from '../admin/archive/archive.ts';
import { isDisklessWorker } from '../admin/diskless-workers.ts';
import { assembleReplica, type Platform } from './assemble.ts';
import type { Machine } from './map/replicated-map.ts';
import { assertGossipSecured, defaultAddresses, GossipDiscovery } from './membership/discovery.ts';
import { openDirectory, storePath } from './open-directory.ts';
import type { ReplicaOptions } from './options.ts';
import { randomName } from './random-name.ts';
import type { Replica } from './replica.ts';

const node: Platform = {
  isVoter: true,
  absolutePath: resolve,
  config: () => ({}),
  newWorkerName: () => `${hostname()}-${pid}-${randomName(systemRandom)}`,
  async openStore({ id = '', data, logger, skipPageChecks }) {
    if (data !== undefined)
      return openDirectory(data, logger ? named(logger, 'snapshot') : null, skipPageChecks);
    if (isDisklessWorker({ id }))
      return Object.assign(newInmemStore(), { snapshots: newInmemSnapshotStore() });
    throw invalidConfig('set either data (a directory) or store');
  },
  async openStream(address, options) {
    const { tls, logger, config, peers = {}, join: members = [] } = options;
    // Validate now: a malformed peer address would otherwise look like an unresponsive peer.
    for (const other of [...Object.values(peers), ...members]) splitHostPort(other);
    const listen = options.listen ?? (address || joinHostPort(await detectLocalIP(members), 0));
    if (tls === undefined) return newTCPStreamLayer(listen, address || null);
    const log = logger
      ? named(logger, 'raft-net')
      : newDefaultLogger('raft-net', undefined, config?.logLevel);
    const { newTLSStreamLayer } = await import('../../transport/stream/tls-stream-layer.ts');
    const layer = await newTLSStreamLayer(listen, address || null, { logger: log, ...tls });
    try {
      layer.checkAdvertisedHost();
    } catch (error) {
      await layer.close();
      throw error;
    }
    return layer;
  },
  writeArchive,
  defaultAddresses,
  openDiscovery(id, address, discover, { cluster: label, tls, logger, config }) {
    if (tls === undefined) assertGossipSecured(discover);
    const log = logger ?? newDefaultLogger('memberlist', undefined, config?.logLevel);
    return GossipDiscovery.open(id, address, { ...discover, label, logger: log });
  },
};

/**
 * Starts one replica of your state machine. Run at least three, in separate processes, for fault
 * tolerance. New replicas wait until you create their cluster with `quorate init` or
 * {@link Replica.init}. On later starts, each resumes from its stored data. A voter that starts
 * without its data waits until you correct the path or remove the member.
 * Startup fails on corrupt data; see {@link needsReset}.
 *
 * With `voter: false`, `join` and no `data`, the replica is a diskless worker: it keeps its data in
 * memory, picks its own ID and port, and leaves the cluster when closed.
 *
 * Resolves without waiting for the other replicas, so that your service can respond to probes; see
 * {@link Replica.ready}. `apply()` and `sync()` wait until the cluster is available.
 *
 * @experimental
 * @param options validated and copied during the call
 * @returns rejects with `ERR_INVALID_ARGUMENT` for an unknown or wrongly typed option, or an object
 *   that another replica is using; `ERR_INVALID_CONFIG` for conflicting options, an invalid
 *   `config`, or a non-loopback address without `tls` or `insecure`; `ERR_INVALID_ADDRESS`; the
 *   system error if the port is in use; `ERR_STORE_LOCKED` if this process has the directory open,
 *   or another has not released it within 15 seconds;
 *   `ERR_MEMBERSHIP_MISMATCH` if `peers` shares no address with the stored membership, as with a
 *   copied directory; or the errors from `newWALStore` and `newRaft` for unreadable data. Nothing
 *   is left open on failure
 *
 * @example
 * ```ts
 * import { mkdtemp } from 'node:fs/promises';
 * import { replicatedMap, startReplica } from 'quorate/replica';
 *
 * const settings = replicatedMap<string, number>();
 * const options = { cluster: 'settings', id: 'a', peers: { a: '127.0.0.1:7401' } }; // one replica
 * const replica = await startReplica({ ...options, data: await mkdtemp('demo-'), machine: settings });
 * await replica.init(); // for this temporary data only: never at a server's startup
 * await replica.apply({ set: ['limit', 10] });
 * console.log(settings.get('limit'));
 * await replica.close();
 * ```
 * ```text
 * 10
 * ```
 */
export function startReplica<
  M extends Machine,
  Others extends Record<string, Machine> = Record<never, Machine>,
>(options: ReplicaOptions<M, Others>): Promise<Replica<M, Others>> {
  return assembleReplica(options, node).catch(async (error: unknown) => {
    // Invalid options are rejected before the store is open, so record the failure separately.
    if (typeof options?.data === 'string')
      await recordStartupFailure(storePath(options.data), error);
    return await rejectNextTurn(undefined, error);
  });
}
