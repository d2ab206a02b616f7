/** Creates a cluster, unless one may exist already. */

import type { Future, ServerAddress, Timeout } from '../../index.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { hasCode, wrapError } from '../../raft/internal.ts';
import { identify } from './call-once.ts';
import { keepTrying } from './keep-trying.ts';
import type { LocalServer } from './local-server.ts';
import { readSeeds, type Seeds } from './seeds.ts';

function refusal(text: string): RaftError {
  return new RaftError('ERR_CANT_BOOTSTRAP', `${text}. Call join() instead`);
}

/** Throws unless a server confirms that it is empty. A server that is down may have data. */
async function assertEmpty(local: LocalServer, seed: ServerAddress, signal: AbortSignal) {
  const peer = await identify(local, seed, signal).catch((error: unknown) => {
    throw wrapError('ERR_PEER_UNREACHABLE', `cannot confirm that ${seed} is empty`, error);
  });
  if (peer.id === local.id && peer.address === local.address) return;
  // A server has a term as soon as any leader has contacted it.
  if (peer.lastIndex > 0 || peer.term > 0) throw refusal(`${seed} already belongs to a cluster`);
  if (!peer.isInitializing) return;
  const text = `${seed} is creating a cluster at the same time`;
  // One of the two gives up, and the other tries again.
  throw peer.address < local.address ? refusal(text) : new RaftError('ERR_BOOTSTRAP', text);
}

/** See `ClusterMember.init`. */
export function init(local: LocalServer, given: Seeds, timeout: Timeout): Future<void> {
  const { raft, id, address } = local;
  const seeds = readSeeds(local, given);
  return keepTrying(local, {
    timeout,
    failure: 'no cluster was created',
    waiting: 'waiting to create the cluster',
    finalCodes: ['ERR_CANT_BOOTSTRAP', 'ERR_INVALID_CONFIGURATION'],
    async attempt(ended) {
      if (raft.lastIndex() > 0) throw refusal('this server already belongs to a cluster');
      // Each server raises its flag before it asks, so at least one of two sees the other's.
      local.initializing += 1;
      try {
        const others = await seeds();
        const checks = await Promise.allSettled(
          others.map((one) => assertEmpty(local, one, ended)),
        );
        const errors = checks.flatMap((check) => (check.status === 'rejected' ? check.reason : []));
        const error = errors.find((one) => hasCode(one, 'ERR_CANT_BOOTSTRAP')) ?? errors[0];
        if (error !== undefined) throw error;
        ended.throwIfAborted();
        await raft.bootstrapCluster({ servers: [{ id, address }] });
      } finally {
        local.initializing -= 1;
      }
    },
  });
}
