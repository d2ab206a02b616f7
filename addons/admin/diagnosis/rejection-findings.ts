import { humanizeDuration } from '../../../internal/text.ts';
import { REJECTION_WINDOW_MS, type RejectedPeer } from '../../../raft/internal.ts';
import { RUNBOOKS, runbooksFor } from '../runbooks.ts';
import { cliInvocation, procedure, step } from './advice.ts';
import { memberStatuses } from './cluster-id-findings.ts';
import type { ClusterView, ServerView } from './cluster-view.ts';
import type { Finding, Problem } from './diagnosis-types.ts';
import type { StatusResponses } from './status-responses.ts';

/** Describes a server that rejects the leader's log because it conflicts with committed entries. */
export function divergence({ reference }: ClusterView, { id, address }: ServerView): Problem {
  return {
    code: 'committed-conflict',
    cause:
      `${id} holds committed entries that the leader ${reference?.leader} lacks, and rejects the ` +
      `leader's log. ${id} may have the only copy of acknowledged writes.`,
    advice: [
      procedure(`keep the data directory of ${id}, and save its writes`, [
        `back up ${id} first: ${cliInvocation('backup --stale', address, 'FILE')}`,
        `stop ${id}, because the leader's next snapshot can overwrite its data`,
        `follow ${RUNBOOKS.divergedLog}`,
      ]),
    ],
  };
}

/** True if the sender has since joined this cluster, or has a finding of its own. */
function isAccountedFor(cluster: ClusterView, survey: StatusResponses, peer: RejectedPeer) {
  if (cluster.unlisted.some(({ id }) => id === peer.id)) return true;
  if (memberStatuses(cluster, survey).get(peer.address)?.id === peer.id) return true;
  return cluster.servers.some(
    ({ id, address }) =>
      id === peer.id && (address === peer.address || peer.reason !== 'cluster-mismatch'),
  );
}

/** A node without a leader may have missed the sender's addition or move, so nobody lists it. */
function unknownSender(rejecter: ServerView, { id, address }: RejectedPeer): Finding {
  return {
    code: 'peer-rejected',
    id,
    cause:
      `${id} at ${address} acts as a member, but ${rejecter.id} rejects it. Either ${rejecter.id} has ` +
      `missed a change of members during a migration, or ${id} belongs to another cluster.`,
    advice: [
      `inspect it: ${cliInvocation('status', address)}`,
      `if that says that ${rejecter.id} refuses ${id}, follow its advice: see ${RUNBOOKS.unknownMember}`,
      `otherwise, both clusters may be accepting writes: keep all data, and follow ${RUNBOOKS.clusterMismatch}`,
    ],
  };
}

function rejection(rejecter: ServerView, peer: RejectedPeer): Finding {
  const { id, address, reason } = peer;
  const { status } = rejecter;
  const isForeign = reason === 'cluster-mismatch';
  if (isForeign && status?.leader === '' && !status.isReplica) return unknownSender(rejecter, peer);
  return {
    code: 'peer-rejected',
    id,
    cause:
      `${id} at ${address} acts as a member, but ` +
      `${isForeign ? 'belongs to another cluster' : 'is not in the configuration'}: ` +
      `${rejecter.id} rejected its requests in the last ${humanizeDuration(REJECTION_WINDOW_MS)}.`,
    advice: [
      `inspect it: ${cliInvocation('status', address)}`,
      isForeign
        ? `both clusters may be accepting writes: keep all data, and follow ${runbooksFor(rejecter.status?.isReplica).clusterMismatch}`
        : step(
            `if ${id} was removed, stop it; if it should rejoin, check its network and read its log`,
            ['check-network', 'inspect'],
            [id],
          ),
    ],
  };
}

/** One finding for each server outside the cluster whose requests a member is rejecting. */
export function rejectionFindings(cluster: ClusterView, survey: StatusResponses): Finding[] {
  const findings = new Map<string, Finding>();
  for (const server of cluster.servers.filter(({ isMember }) => isMember)) {
    for (const peer of server.status?.rejectedPeers ?? []) {
      if (!isAccountedFor(cluster, survey, peer)) findings.set(peer.id, rejection(server, peer));
    }
  }
  return [...findings.values()];
}
