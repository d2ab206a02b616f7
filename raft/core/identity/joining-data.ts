/** Decides whether the data of a server that is being added or moved belongs to this cluster. */
import type { RaftErrorCode } from '../../../internal/raft-error.ts';
import { QUORATE } from '../../../internal/text.ts';
import { inConfiguration, type ServerID } from '../../configuration.ts';
import { codeOf, NEW_ID_HINT } from '../../errors.ts';
import type { AppendEntriesResponse, InstallSnapshotResponse } from '../../ports/messages.ts';
import type { PeerInput, RPCOutcome } from '../shared/input.ts';
import { lastIndexOf, type NodeState } from '../shared/node-state.ts';
import type { CatchUp, Progress } from '../shared/state-parts.ts';
import { clusterIDOf } from './cluster-id.ts';
import { isEmptied } from './emptied-voters.ts';
import { type FormerMember, isFormerMember } from './former-members.ts';
import { isLeftOut } from './left-out.ts';
import { clusterIDIn, judge } from './rule.ts';
import { isFromThisCluster } from './sender-identity.ts';

const RESET_HINT =
  `Stop that server and run "${QUORATE} reset DIR" on it. If it is a Go server, restart it with ` +
  `an empty data directory, a new ID and a new address instead. ${NEW_ID_HINT}`;

/** The outcome of a request to a server that is being added. */
export type NewServerReply = Extract<PeerInput, { readonly outcome: unknown }>;
/** The reply in such an outcome. */
export type Reply = AppendEntriesResponse | InstallSnapshotResponse;

/** Errors that a retry cannot fix: an invalid address, or a server that rejects this leader. */
const NON_RETRYABLE_ERRORS: ReadonlySet<string> = new Set<RaftErrorCode>([
  'ERR_INVALID_ADDRESS',
  'ERR_PEER_ID_MISMATCH',
  'ERR_DUPLICATE_SERVER_ID',
  'ERR_CLUSTER_MISMATCH',
  'ERR_REMOTE',
]);

/** Checks a joining server's reply. Returns the reason to reject the server, or null. */
export function joinRejectionReason(
  node: NodeState,
  catchUp: CatchUp,
  input: NewServerReply,
  { reply, error }: RPCOutcome<Reply>,
): string | null {
  if (reply === undefined) {
    const isFinal = NON_RETRYABLE_ERRORS.has(codeOf(error));
    return isFinal && input.peer.join.phase === 'verifying' ? error.message : null;
  }
  const { acknowledged } = catchUp;
  if (reply.term > input.peer.leadership.term && !mayHaveNewerTerm(node, catchUp, reply)) {
    return (
      `expected a term of at most ${input.peer.leadership.term}, got ` +
      `${reply.term}: the server may belong to another cluster. ${RESET_HINT}`
    );
  }
  if (acknowledged !== null) {
    return input.peer.join.phase === 'verifying'
      ? dataLossReason(node, catchUp, acknowledged, reply)
      : null;
  }
  if (reply.kind !== 'AppendEntriesResponse') return null;
  const isVerifying = input.peer.join.phase === 'verifying';
  // A former member may have entries that were never committed.
  if (isFromThisCluster(node, reply))
    return isVerifying ? unknownDataReason(node, input.peer, reply) : null;
  const former = formerMemberAt(node, input.peer, reply);
  const { lastLog } = reply;
  // A server that was reachable at its removal had already truncated any conflicting entries.
  const mayHaveOwnEntries = former !== undefined && former.held === null;
  if (isVerifying) {
    // A leader that was deposed, and removed while it was down, may have the longer log.
    if (lastLog > lastIndexOf(node) && !mayHaveOwnEntries) {
      return foreignDataReason(
        `its log ends at entry ${lastLog}, past the leader's last entry ${lastIndexOf(node)}`,
      );
    }
    return unknownDataReason(node, input.peer, reply);
  }
  if (input.kind !== 'appendReply' || reply.success || !reply.noRetryBackoff) return null;
  if (lastLog < input.prevIndex || mayHaveOwnEntries) return null;
  return foreignDataReason(`its entry ${input.prevIndex} conflicts with the leader's`);
}

/** Returns the former member that sent this reply, if any. */
function formerMemberAt(node: NodeState, peer: Progress, reply: Reply): FormerMember | undefined {
  const former = node.formerMembers.get(peer.server.id);
  if (former === undefined || reply.kind !== 'AppendEntriesResponse') return undefined;
  return isFormerMember(former, peer.server.address, reply.lastLog) ? former : undefined;
}

/**
 * Returns true if there is enough evidence that a server with a newer term belongs to this cluster.
 * Such a server becomes a member before its log can be compared with the leader's.
 */
function mayHaveNewerTerm(node: NodeState, { peer, acknowledged }: CatchUp, reply: Reply): boolean {
  if (isFromThisCluster(node, reply)) return true;
  if (reply.kind !== 'AppendEntriesResponse') return false;
  if (acknowledged !== null) return reply.lastLog <= lastIndexOf(node);
  const former = formerMemberAt(node, peer, reply);
  if (former === undefined) return false;
  // A server that was down at its removal may have uncommitted entries. If it was reachable, later
  // entries suggest that it has formed its own cluster.
  return former.held === null || reply.lastLog <= former.removedAt;
}

/** Checks that a voter with a new address still has the entries it acknowledged. */
function dataLossReason(
  node: NodeState,
  { peer, passEnd }: CatchUp,
  acknowledged: number,
  reply: Reply,
): string | null {
  if (reply.kind !== 'AppendEntriesResponse') return null;
  const advice = `To replace the voter, remove its ID first. ${NEW_ID_HINT}`;
  if (reply.lastLog < acknowledged) {
    return (
      `the voter acknowledged entry ${acknowledged}, but its log ends at ${reply.lastLog}: ` +
      `it has lost data, or is another server with the same ID. ${advice}`
    );
  }
  if (reply.lastLog === 0 || isEmptied(node, peer.server.id, reply)) {
    return `an existing vote cannot move to an empty server. ${advice}`;
  }
  // A server with a newer term accepts no entries, so it must already have the earlier leaders'.
  const { term, commitment } = peer.leadership;
  if (passEnd === 0 || reply.term <= term || reply.lastLog >= commitment.startIndex - 1)
    return null;
  return (
    `its log ends at ${reply.lastLog}, so it may lack entries that the voter acknowledged to an ` +
    'earlier leader, and its newer term keeps it from catching up. Remove its ID, and add it again'
  );
}

/**
 * Checks the data that a server has before this leader sends it any. Equal indexes and terms prove
 * nothing, since separately bootstrapped clusters have them too. Without this cluster's ID, a server
 * that was never a member is accepted only if it is empty, or is resuming a join. Returns the reason
 * to reject the server, or null.
 */
export function unknownDataReason(
  node: NodeState,
  peer: Progress,
  reply: AppendEntriesResponse,
): string | null {
  const { lastLog } = reply;
  const { id, address } = peer.server;
  if (lastLog === 0) return null;
  if (isLeftOut(node, id)) return foreignDataReason('a recovery has left it out');
  // It would reject this leader as soon as the proposed ID commits.
  const proposed = node.proposedClusterID?.clusterID;
  if (proposed !== undefined && (clusterIDOf(reply.rpcHeader) ?? proposed) !== proposed) {
    return foreignDataReason('it has another cluster ID');
  }
  const shown = { id, address, clusterID: clusterIDIn(reply.rpcHeader) };
  const isKnown =
    formerMemberAt(node, peer, reply) !== undefined || wasAcceptedWithoutID(node, id, reply);
  if (judge(node, shown, { needsProof: true, isKnown }) === 'accept') return null;
  return (
    `expected an empty server, found entries up to ${lastLog} and no cluster ID to verify ` +
    'their origin. If a leader change interrupted its join, nothing is lost. Stop that server, ' +
    'move its data aside, and start it empty under a new ID. Also give it a new address if Go ' +
    'servers could still run'
  );
}

/** Returns true if this server was checked, and sent entries that gave it no cluster ID. */
function wasAcceptedWithoutID(node: NodeState, id: ServerID, { rpcHeader }: Reply): boolean {
  if (rpcHeader.clusterID?.length) return false;
  const { joining, unchecked } = node.known;
  if (joining?.includes(id)) return true;
  if (node.clusterID !== '') return false;
  return inConfiguration(node.configurations.latest, id) && !unchecked?.includes(id);
}

function foreignDataReason(evidence: string): string {
  return `${evidence}, so its data does not belong to this cluster. ${RESET_HINT}`;
}
