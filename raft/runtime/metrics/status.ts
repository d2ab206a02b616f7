import type { Progress } from '../../core/state-parts.ts';
import { EMPTY_STATUS, type FollowerStatus, type NodeStatus } from '../../node-status.ts';
import { RaftState, raftStateToString } from '../../state.ts';
import type { NodeRunner } from '../node-runner.ts';

/** See `Raft.status`. */
export function statusOf(runner: NodeRunner): NodeStatus {
  const { node, published, fsm, clock, peerFailures, parts, failure } = runner;
  const { delays } = runner.telemetry;
  const nowMs = clock.monotonicMs();
  const leadership = published.role === RaftState.Leader ? node.leadership : null;
  const followerOf = (peer: Progress): FollowerStatus => ({
    id: peer.server.id,
    matchIndex: peer.matchIndex,
    silenceMs: Math.max(0, nowMs - peer.lastContactMs),
    failure: peerFailures.of(peer),
  });
  return {
    ...EMPTY_STATUS,
    id: node.self.id,
    address: node.self.address,
    clusterID: node.clusterID,
    role: raftStateToString(published.role),
    leader: published.leaderID,
    leaderlessMs: published.leaderAddress === '' ? nowMs - runner.leaderLostMs : null,
    term: published.term,
    lastIndex: published.lastIndex,
    lastTerm: Math.max(node.terms.lastTerm, node.snapshotTerm),
    commitIndex: published.commitIndex,
    finishedIndex: fsm.finishedIndex,
    hasData: published.lastIndex > 0,
    members: node.configurations.latest.clone().servers,
    configurationIndex: node.configurations.latestIndex,
    followers: Array.from(leadership?.peers.values() ?? [], followerOf),
    applyMs: delays.applyMs.value ?? 0,
    applyLagMs: delays.applyLagMs(),
    commitLatencyMs: leadership === null ? null : delays.commitMs.value,
    eventLoopDelayMs: delays.eventLoopDelayMs(),
    diskFreeBytes: parts.logs.diskReport?.freeBytes() ?? null,
    certificateEndMs: parts.trans.certificateEnd?.getTime() ?? null,
    failure: failure && { ...failure },
  };
}
