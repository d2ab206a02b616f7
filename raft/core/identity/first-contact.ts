/**
 * Lets every leader tell a server's own entries from another cluster's, even without a cluster ID.
 *
 * A nonvoter that was down when it was added gets only probes until a leader has checked its data.
 * Once a leader has sent a server entries, it is no longer empty, and the next leader could not
 * repeat the check. So the leader first records the result in the known servers, and commits a
 * no-op: every later leader has that entry, and with it the result.
 */
import { RaftError } from '../../../internal/raft-error.ts';
import {
  type ConfigurationChange,
  ConfigurationChangeCommand,
  hasVote,
  inConfiguration,
  type ServerID,
} from '../../configuration.ts';
import type { AppendEntriesResponse } from '../../ports/messages.ts';
import type { Effects } from '../shared/effect.ts';
import type { Handler } from '../shared/handler.ts';
import { lastIndexOf, type NodeState } from '../shared/node-state.ts';
import { requestNoop } from '../shared/request-noop.ts';
import type { Leadership, Progress } from '../shared/state-parts.ts';
import { type Reply, unknownDataReason } from './joining-data.ts';
import { unlessEmpty } from './known-servers.ts';
import { isLeftOut, withoutLeftOut } from './left-out.ts';
import { isFromThisCluster } from './sender-identity.ts';
import { updateKnown } from './update-known.ts';

/** The number of unfinished joins that are remembered. */
const MAX_JOINING = 16;

const { AddNonvoter, AddVoter } = ConfigurationChangeCommand;

/**
 * Returns true if no leader has checked this nonvoter's data yet. A snapshot carries no lists, so the
 * list may still name a server that has become a voter, and that a quorum needs.
 */
export function awaitsCheck({ known, configurations }: NodeState, id: ServerID): boolean {
  return known.unchecked?.includes(id) === true && !hasVote(configurations.latest, id);
}

const without = (ids: readonly ServerID[] | undefined, id: ServerID): ServerID[] =>
  ids?.filter((other) => other !== id) ?? [];

/** Records whether the server that a change names must be checked. Call it before the append. */
export function trackChange(
  node: NodeState,
  { catchUps, peers }: Leadership,
  { command, serverID: id, serverAddress, skipsChecks = false }: ConfigurationChange,
  out: Effects,
): void {
  // For a removal or a demotion, the option waives only the quorum check.
  const isWaived = skipsChecks && (command === AddVoter || command === AddNonvoter);
  const catchUp = catchUps.get(id);
  const peer = peers.get(id);
  // Only its cluster ID can identify a nonvoter at a new address.
  const hasMoved =
    serverAddress !== '' &&
    peer?.hasClusterID === true &&
    peer.server.address !== serverAddress &&
    !hasVote(node.configurations.latest, id);
  const mustCheck =
    !isWaived && (catchUp === undefined ? hasMoved || awaitsCheck(node, id) : !catchUp.hasReplied);
  const others = without(node.known.unchecked, id);
  updateKnown(node, { unchecked: unlessEmpty(mustCheck ? [...others, id].sort() : others) }, out);
  if (peer === undefined) return;
  if (mustCheck) peer.join.hold = { until: 'checked' };
  // A voter must not wait for a commit that may need it.
  else if (peer.join.hold?.until === 'checked' || command === AddVoter) peer.join.hold = null;
}

/**
 * Holds back a new member's entries until the entry that adds it has committed. Until the member has
 * the cluster ID, a leader that lacks that entry would take them for another cluster's.
 */
export function holdUntilAdded(node: NodeState, peer: Progress, out: Effects): void {
  const { latest, latestIndex, committed } = node.configurations;
  const { id } = peer.server;
  if (peer.join.hold !== null || inConfiguration(committed, id)) return;
  // A voter must not wait for a commit that may need it.
  if (hasVote(latest, id) && peer.leadership.commitment.soleVoterIndex < latestIndex) return;
  peer.join.hold = { until: 'committed', index: latestIndex };
  out.setPeerTimer(peer, 'commit', 0);
}

/** Drops the results that a committed change has made obsolete. */
export function forgetFinishedJoins(node: NodeState, out: Effects): void {
  const { latest, committed } = node.configurations;
  const { unchecked, joining, leftOut } = node.known;
  const isMember = (id: ServerID): boolean =>
    inConfiguration(latest, id) || inConfiguration(committed, id);
  const hasJoined = (id: ServerID): boolean =>
    inConfiguration(committed, id) && !awaitsCheck(node, id);
  updateKnown(
    node,
    {
      unchecked: unlessEmpty(unchecked?.filter((id) => isMember(id) && awaitsCheck(node, id))),
      joining: unlessEmpty(joining?.filter((id) => !hasJoined(id))),
      leftOut: withoutLeftOut(leftOut, hasJoined),
    },
    out,
  );
}

/** Checks an unchecked nonvoter's reply to a probe. Returns the reason to ignore it, or null. */
export function checkFirstContact(
  node: NodeState,
  peer: Progress,
  reply: AppendEntriesResponse,
  out: Effects,
): RaftError | null {
  const { id, address } = peer.server;
  const reason = unknownDataReason(node, peer, reply);
  if (reason !== null) {
    return new RaftError(
      'ERR_SERVER_NOT_READY',
      `${id} at ${address} is sent no entries: ${reason}`,
    );
  }
  // Any leader can recognize a server that has the cluster ID.
  const isRecognizable = isFromThisCluster(node, reply) && !isLeftOut(node, id);
  peer.join.hold = isRecognizable ? null : { until: 'recorded' };
  peer.mustSend = true;
  out.push({ kind: 'post', input: { kind: 'peerChecked', peer } });
  return null;
}

/** Holds back the entries for a joining server if a later leader could not recognize them. */
export function recordJoin(node: NodeState, peer: Progress, reply: Reply, out: Effects): void {
  const { id } = peer.server;
  // A Go server neither has the cluster ID nor asks for it.
  const getsID = node.clusterID !== '' && reply.rpcHeader.needsClusterID === true;
  const isRecognizable = getsID || isFromThisCluster(node, reply);
  const isRecorded =
    node.known.joining?.includes(id) || inConfiguration(node.configurations.latest, id);
  if (!isLeftOut(node, id) && (isRecognizable || isRecorded)) return;
  peer.join.hold = { until: 'recorded' };
  out.push({ kind: 'post', input: { kind: 'peerChecked', peer } });
}

/** Records that a server has passed its check. Its replication starts once a later entry commits. */
export const onPeerChecked: Handler<'peerChecked'> = (node, { peer }, _now, out) => {
  const { leadership, server } = peer;
  const { phase } = peer.join;
  if (node.leadership !== leadership || peer.hasEnded || peer.join.hold?.until === 'checked')
    return;
  const { unchecked, joining = [], leftOut } = node.known;
  updateKnown(
    node,
    {
      unchecked: phase === null ? unlessEmpty(without(unchecked, server.id)) : unchecked,
      joining: unlessEmpty(
        phase === null ? joining : [...without(joining, server.id), server.id].slice(-MAX_JOINING),
      ),
      leftOut: withoutLeftOut(leftOut, (id) => id === server.id),
    },
    out,
  );
  if (peer.join.hold?.until === 'recorded') {
    peer.join.hold = { until: 'committed', index: lastIndexOf(node) + 1 };
    requestNoop(leadership, out);
  }
  // The timer repeats until the entries may be sent.
  out.setPeerTimer(peer, 'commit', 0);
};
