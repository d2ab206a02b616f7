/**
 * Rejects the members that a recovery has left out. Several survivors derive their cluster ID from
 * their server IDs, so a second recovery with the same list does not change it, and a cluster
 * without an ID gets none.
 */
import { RaftError } from '../../../internal/raft-error.ts';
import { inConfiguration, type ServerID } from '../../configuration.ts';
import type { RPCHeader, RPCRequest } from '../../ports/messages.ts';
import type { NodeState } from '../shared/node-state.ts';
import { decodeLists, encodeLists, type LeftOut, NO_LISTS } from './known-servers.ts';

/** Returns true if a recovery has left out this ID, and no leader has found its server empty. */
export function isLeftOut({ known: { leftOut } }: NodeState, id: ServerID): boolean {
  return leftOut?.isEnforced === true && leftOut.ids.includes(id);
}

/** Drops the IDs that have returned. The index remains, as proof that this server is recovered. */
export function withoutLeftOut(
  leftOut: LeftOut | undefined,
  hasReturned: (id: ServerID) => boolean,
): LeftOut | undefined {
  return leftOut && { ...leftOut, ids: leftOut.ids.filter((id) => !hasReturned(id)) };
}

/** Returns the leader's list, unless it has missed this server's latest recovery. */
export function newerLeftOut(own: LeftOut | undefined, sent: LeftOut | undefined) {
  return sent !== undefined && sent.index >= (own?.index ?? 0) ? sent : own;
}

/**
 * Returns a header which shows that this server belongs to the recovered cluster, for a survivor that
 * may not know yet that this ID has returned.
 */
export function recoveredHeader({ self, known: { leftOut } }: NodeState): RPCHeader {
  if (!leftOut?.isEnforced) return self.header;
  return { ...self.header, knownServers: encodeLists({ ...NO_LISTS, leftOut }) };
}

/** Returns the error for a request from a server that was left out, or null. */
export function leftOutError(node: NodeState, id: ServerID, request: RPCRequest): RaftError | null {
  if (!isLeftOut(node, id) || inConfiguration(node.configurations.latest, id)) return null;
  // The ID may have been reset and added again while this server was down.
  const { leftOut } = node.known;
  const sent = decodeLists(request.rpcHeader.knownServers).leftOut;
  // A candidate with a higher index may merely have been recovered with another list.
  const hasReturned =
    request.kind === 'AppendEntriesRequest'
      ? newerLeftOut(leftOut, sent) !== leftOut
      : sent?.index === leftOut?.index;
  if (hasReturned) return null;
  return new RaftError(
    'ERR_CLUSTER_MISMATCH',
    `server "${id}" was left out when server "${node.self.id}" was recovered, so their data has ` +
      'diverged: stop it, and see docs/operations/troubleshooting.md#cluster-id-mismatch',
  );
}
