/**
 * The browser build of `quorate/replica`. It has the same API as the Node.js build, but cannot use
 * data directories, listen on ports or gossip, so callers provide a `store` and a `stream`.
 *
 * @packageDocumentation
 */
import { invalidConfig } from '../../internal/checks.ts';
import { needsNode } from '../../internal/needs-node.ts';
import { rejectNextTurn } from '../../internal/time/next-turn.ts';
import { isCommitTracking } from '../../raft/internal.ts';
import { assembleReplica, type Platform } from './assemble.ts';
import type { Machine } from './map/replicated-map.ts';
import type { ReplicaOptions } from './options.ts';
import type { Replica } from './replica.ts';

export { replicatedMap } from './map/replicated-map.ts';
export { needsReset } from './reset/needs-reset.ts';

export const durableMap = needsNode('durableMap', 'replicatedMap()');
export const restoreReplica = needsNode('restoreReplica', 'an empty store, and join');
export const resetReplica = needsNode('resetReplica', 'indexedDB.deleteDatabase()');

const browser: Platform = {
  isVoter: false,
  // Lets the application show its local state immediately, even when offline.
  config: (store) => ({ restoreCommittedLogs: isCommitTracking(store) }),
  async openStore() {
    throw invalidConfig('data directories are not supported in browsers: set the store option');
  },
  async openStream() {
    throw invalidConfig('a browser cannot listen: set the stream option to a stream layer');
  },
  writeArchive: null,
  async openDiscovery() {
    throw invalidConfig('a browser cannot gossip: use join instead of discover');
  },
};

/**
 * Starts a replica in a browser, using the given `store` and `stream`. Browsers may evict stored
 * data, so the replica is a non-voter unless `voter` is true.
 *
 * @experimental
 */
export function startReplica<
  M extends Machine,
  Others extends Record<string, Machine> = Record<never, Machine>,
>(options: ReplicaOptions<M, Others>): Promise<Replica<M, Others>> {
  return assembleReplica(options, browser).catch((error: unknown) =>
    rejectNextTurn(undefined, error),
  );
}
