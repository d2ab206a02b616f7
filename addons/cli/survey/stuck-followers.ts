/** Watches the followers whose progress neither they nor their leader can report. */

import type { ServerID } from '../../../index.ts';
import type { ClusterView, ServerView } from '../../admin/diagnosis/cluster-view.ts';
import { commitIndexOf, lastIndexOf } from '../../admin/diagnosis/progress-view.ts';
import type { QueriedServer } from '../../admin/diagnosis/status-responses.ts';
import type { Recipient } from '../connection.ts';

/** The waits between probes. A working follower stores an entry long before they add up. */
const PAUSES_MS = [0, 50, 200, 750, 1000, 1000];

/** The part of a survey's client that is needed here. */
export interface ProbeClient {
  readonly query: (to: Recipient) => Promise<QueriedServer>;
  sleep(delayMs: number): Promise<unknown>;
}

async function isStuck(client: ProbeClient, server: ServerView): Promise<boolean> {
  const { id, address } = server;
  for (const pauseMs of PAUSES_MS) {
    if (pauseMs > 0) await client.sleep(pauseMs);
    const { response } = await client.query({ id, address });
    if (response.kind !== 'raft' || response.lastIndex !== lastIndexOf(server)) return false;
  }
  return true;
}

/**
 * Returns the members without the admin API that lack a committed entry, and store nothing for three
 * seconds. Only for a leader that returns no status, because any other reports its followers.
 */
export async function findStuckFollowers(
  client: ProbeClient,
  cluster: ClusterView,
): Promise<ServerID[]> {
  const { leader, servers } = cluster;
  if (leader === null || leader.status !== null) return [];
  const committed = commitIndexOf(cluster);
  const behind = servers.filter(
    (one) =>
      one !== leader &&
      one.isMember &&
      one.condition === 'raft-only' &&
      (lastIndexOf(one) ?? committed) < committed,
  );
  const results = await Promise.all(behind.map((one) => isStuck(client, one)));
  return behind.filter((_, index) => results[index]).map(({ id }) => id);
}
