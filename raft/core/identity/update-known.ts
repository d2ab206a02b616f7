import type { Effects } from '../shared/effect.ts';
import type { NodeState } from '../shared/node-state.ts';
import type { KnownServers } from './known-servers.ts';

/** Applies a change to the known servers, and saves them if they differ. */
export function updateKnown(node: NodeState, change: Partial<KnownServers>, out: Effects): void {
  const known = { ...node.known, ...change };
  if (JSON.stringify(known) === JSON.stringify(node.known)) return;
  node.known = known;
  node.knownVersion += 1;
  node.leaderHeader = null;
  out.push({ kind: 'persistKnownServers', known });
}
