import type { ServerAddress, ServerID } from '../../configuration.ts';
import { RaftState } from '../../state.ts';
import { movesOf } from '../identity/moves.ts';
import { takeRoster } from '../identity/roster.ts';
import type { Effects } from '../shared/effect.ts';
import type { Now } from '../shared/input.ts';
import { describeNode, type NodeState, updateNeedsClusterID } from '../shared/node-state.ts';
import { Candidacy } from '../shared/state-parts.ts';
import { randomTimeoutMs } from '../shared/timers.ts';
import { endLeadership } from './leader.ts';

/** Sets the known leader and notifies observers if it changed. Go: `setLeader`. */
export function setLeader(
  node: NodeState,
  address: ServerAddress,
  id: ServerID,
  out: Effects,
): void {
  if (node.leaderAddress === address && node.leaderID === id) return;
  node.isLeaderRestoring = false;
  if (id !== '') node.termLeader = { term: node.currentTerm, id };
  node.leaderAddress = address;
  node.leaderID = id;
  out.push({
    kind: 'observe',
    data: { kind: 'LeaderObservation', leader: address, leaderAddr: address, leaderID: id },
  });
}

/** Transitions to `role`. Clears the known leader even if the role is unchanged. Go: `setState`. */
function setRole(node: NodeState, role: RaftState, now: Now, out: Effects): void {
  if (node.role === RaftState.Leader) endLeadership(node, now, out);
  if (node.role === RaftState.Candidate) {
    node.candidacy = null;
    node.candidateFromTransfer = false;
    out.cancelTimer('election');
  }
  if (role !== RaftState.Leader) node.addresses.roster = null;
  setLeader(node, '', '', out);
  if (node.role === role) return;
  node.role = role;
  updateNeedsClusterID(node);
  out.push({ kind: 'observe', data: { kind: 'RaftState', state: role } });
}

/** Becomes a follower. If already a follower, only clears the known leader. */
export function becomeFollower(node: NodeState, now: Now, out: Effects): void {
  if (node.role === RaftState.Shutdown) return;
  if (node.role === RaftState.Follower) {
    setLeader(node, '', '', out);
    return;
  }
  setRole(node, RaftState.Follower, now, out);
  enterFollower(node, out);
}

/** Starts a follower's heartbeat timer. */
export function enterFollower(node: NodeState, out: Effects): void {
  out.recordMetric('raft.state.follower', 1);
  node.noElectionWarning = null;
  node.logger.info(
    {
      follower: describeNode(node.self.address, node.role),
      'leader-address': node.leaderAddress,
      'leader-id': node.leaderID,
    },
    'entering follower state',
  );
  const { heartbeatTimeoutMs, electionTimeoutMaxMs } = node.config;
  out.setTimer('heartbeat', randomTimeoutMs(node.random, heartbeatTimeoutMs, electionTimeoutMaxMs));
}

/** Becomes a candidate that has not sent any request yet. */
export function becomeCandidate(
  node: NodeState,
  fromTransfer: boolean,
  now: Now,
  out: Effects,
): Candidacy {
  setRole(node, RaftState.Candidate, now, out);
  out.cancelTimer('heartbeat');
  node.candidateFromTransfer = fromTransfer;
  takeRoster(node, now.ms);
  const { latest } = node.configurations;
  node.candidacy = new Candidacy(latest, node.config.electionTimeoutMs, movesOf(node));
  return node.candidacy;
}

/** Becomes the leader; `startLeadership` does the rest. */
export function becomeLeader(node: NodeState, now: Now, out: Effects): void {
  setRole(node, RaftState.Leader, now, out);
  setLeader(node, node.self.address, node.self.id, out);
}

/** Shuts the node down permanently: no later input changes its state. */
export function becomeShutdown(node: NodeState, now: Now, out: Effects): void {
  if (node.role === RaftState.Shutdown) return;
  setRole(node, RaftState.Shutdown, now, out);
  out.cancelTimer('heartbeat');
}
