import { AppendEntriesRequest, probeRequest } from '../../ports/messages.ts';
import type { Effects } from '../effect.ts';
import type { NodeState } from '../node-state.ts';
import type { Leadership, Progress } from '../state-parts.ts';

/**
 * Sends a heartbeat (§5.2), or marks one as pending while another is in flight. Heartbeats do not
 * share the replication connection, so they still reach a follower that is blocked on disk I/O.
 * They carry no entries and no commit index. Go: `heartbeat`.
 */
export function sendHeartbeat(node: NodeState, peer: Progress, out: Effects): void {
  if (peer.removedFromConfiguration) return;
  if (peer.heartbeatInFlight) {
    peer.heartbeatPending = true;
    return;
  }
  peer.heartbeatInFlight = true;
  peer.heartbeatPending = false;
  peer.leadership.round += 1;
  const isProbe = peer.joining === 'verifying' || peer.hold === 'unchecked';
  const request = isProbe ? identityRequest(node, peer) : heartbeat(node, peer.leadership);
  out.push({ kind: 'sendHeartbeat', peer, round: peer.leadership.round, request });
}

function heartbeat({ self }: NodeState, leadership: Leadership): AppendEntriesRequest {
  const { term, announcesRestore: restoring } = leadership;
  const leader = self.encodePeer(self.id, self.address);
  return new AppendEntriesRequest({ rpcHeader: self.header, term, leader, restoring });
}

/** A leader probing its own address omits its ID; otherwise it would reject its own request. */
function identityRequest({ self }: NodeState, { server }: Progress): AppendEntriesRequest {
  return server.id === self.id ? probeRequest() : probeRequest(self.header);
}
