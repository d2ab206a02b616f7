import type { ServerAddress, ServerID } from '../../raft/configuration.ts';

/**
 * What gossip says about the other replicas. It may be out of date, so a replica asks the others
 * directly before it founds or joins a cluster.
 */
export interface Discovery {
  /** How many replicas found a cluster; 0 if this one may only join. */
  readonly expect: number;
  /** The others, also those that seem to have failed. */
  others(): ReadonlyMap<ServerID, ServerAddress>;
  /** The others that have `expect` and have not left, each with its number. */
  founders(): ReadonlyMap<ServerID, number>;
  /** Whether one of the others seems to run. */
  isAlive(id: ServerID): boolean;
  /** Whether one of the others has said that it stops. */
  hasLeft?(id: ServerID): boolean;
  /** The others that have been members of a cluster. */
  members(): readonly ServerID[];
  /** Why gossip has not reached some of its seeds at the last attempt; or `null`. */
  lastError?(): Error | null;
  /** Tells the others that this replica is a member. */
  entered(clusterID: string): void;
}

/** What a {@link Discovery} says at one moment. */
export interface Rumours {
  readonly others: ReadonlyMap<ServerID, ServerAddress>;
  readonly founders: ReadonlyMap<ServerID, number>;
  readonly members: readonly ServerID[];
  readonly lastError: Error | null;
}

/** Reads what gossip says now. */
export function rumoursOf(discovery: Discovery): Rumours {
  return {
    others: discovery.others(),
    founders: discovery.founders(),
    members: discovery.members(),
    lastError: discovery.lastError?.() ?? null,
  };
}

/** What the replica `id` says as its peers. Founders must all say the same. */
export function foundersText(id: ServerID, founders: Rumours['founders']): string {
  return `found by gossip: ${[id, ...founders.keys()].sort().join(' ')}`;
}

/**
 * Why no cluster may be founded although nobody has answered with data; `null` if one may. Members
 * that are lost for good cannot be told from members that are cut off, so only an operator can
 * end this wait.
 */
export function whyClusterMayExist({ members }: Rumours): string | null {
  if (members.length === 0) return null;
  const names = [...members].sort().join(', ');
  const remedy = 'if they are lost for good, stop all replicas, also removed ones, then start anew';
  return `no member of the cluster answers, but gossip remembers ${names}: start them; ${remedy}`;
}

/**
 * Why the founders are not known; `null` if they are. Exactly `expect` replicas have that option,
 * so a replica that sees so many sees all of them, and the founders need no agreement.
 */
export function whyFoundersAreUnknown(expect: number, { founders }: Rumours): string | null {
  for (const [id, other] of founders) {
    if (other !== expect) return `${id} expects ${other} replicas, and this one ${expect}`;
  }
  const count = founders.size + 1;
  if (count === expect) return null;
  if (count < expect) return `${count} of ${expect} replicas are there`;
  const names = `this one, ${[...founders.keys()].join(', ')}`;
  const text = `expected ${expect} replicas with discover.expect, got ${count} (${names})`;
  return `${text}: start the rest without that option`;
}
