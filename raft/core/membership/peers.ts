/** Keeps a leader's replication state in line with its configuration. */
import { inConfiguration, type Server } from '../../configuration.ts';
import { awaitsCheck, holdUntilAdded } from '../identity/first-contact.ts';
import { isUnfound } from '../identity/unfound.ts';
import { sendHeartbeat } from '../replication/heartbeat.ts';
import { drainReplication, endReplication } from '../replication/replication.ts';
import type { Effects } from '../shared/effect.ts';
import type { Now } from '../shared/input.ts';
import { lastIndexOf, type NodeState } from '../shared/node-state.ts';
import { type Leadership, Progress } from '../shared/state-parts.ts';
import { catchUpOf, finishCatchUp, serverNotReadyError } from './new-server.ts';

const UNFOUND =
  'not contacting a non-voter that was not found when the voters moved, until it calls join(); ' +
  'see docs/operations/membership.md#a-non-voter-is-missing-after-a-move';

/**
 * Starts and stops replication so that it matches the latest configuration. Go:
 * `startStopReplication`.
 */
export function updatePeers(node: NodeState, leadership: Leadership, now: Now, out: Effects): void {
  const { latest } = node.configurations;
  for (const server of latest.servers) {
    if (server.id === node.self.id) continue;
    const known = leadership.peers.get(server.id);
    if (known?.server.address === server.address) {
      known.server = server;
      continue;
    }
    if (known === undefined && isUnfound(node, server)) {
      node.logger.warn({ peer: server.id, address: server.address }, UNFOUND);
      continue;
    }
    if (known === undefined) {
      node.logger.info({ peer: server.id }, 'added peer, starting replication');
      const data = { kind: 'PeerObservation', removed: false, peer: { ...server } } as const;
      out.push({ kind: 'observe', data });
    } else forgetOldAddress(node, known, out);
    const peer =
      adoptCatchUpPeer(leadership, server) ??
      new Progress(leadership, server, lastIndexOf(node) + 1, now.ms);
    if (awaitsCheck(node, server.id)) peer.join.hold = { until: 'checked' };
    holdUntilAdded(node, peer, out);
    leadership.peers.set(server.id, peer);
    sendHeartbeat(node, peer, out);
  }
  out.recordMetric('raft.peers', latest.servers.length);
  for (const [id, peer] of leadership.peers) {
    if (inConfiguration(latest, id)) continue;
    const lastIndex = node.terms.lastIndex;
    node.logger.info({ peer: id, 'last-index': lastIndex }, 'removed peer, stopping replication');
    leadership.peers.delete(id);
    recordFormerMember(node, peer);
    const data = { kind: 'PeerObservation', removed: true, peer: { ...peer.server } } as const;
    out.push({ kind: 'observe', data });
    drainReplication(node, peer, lastIndex, out);
  }
}

/** Nothing that a member's old address has acknowledged, or has yet to answer, counts for the new one. */
function forgetOldAddress(node: NodeState, peer: Progress, out: Effects): void {
  const { id } = peer.server;
  node.logger.info({ peer: id }, 'updating peer');
  const catchUp = catchUpOf(peer);
  if (catchUp) finishCatchUp(catchUp, serverNotReadyError(catchUp, 'it has moved'), out);
  out.setPeerTimer(peer, 'nextHeartbeat', null);
  endReplication(peer, out);
  peer.leadership.commitment.resetMatchIndex(id);
}

/**
 * Records a removed server as a former member, with the highest committed index that it has stored.
 * Only the leader knows that index.
 */
function recordFormerMember(node: NodeState, peer: Progress): void {
  const { id, address } = peer.server;
  const held = peer.matchIndex === 0 ? null : Math.min(peer.matchIndex, node.commitIndex);
  node.formerMembers.add({ id, address, removedAt: node.configurations.latestIndex, held });
  if (held !== null && !peer.hasClusterID) peer.leadership.needsNoop = true;
}

/** Takes over the replication state used to catch this server up, if any. */
function adoptCatchUpPeer(leadership: Leadership, server: Server): Progress | undefined {
  const peer = leadership.catchUps.get(server.id)?.peer;
  if (peer?.join.phase !== 'catching-up' || peer.server.address !== server.address)
    return undefined;
  peer.join.phase = null;
  peer.server = server;
  peer.confirmedRound = 0;
  return peer;
}
