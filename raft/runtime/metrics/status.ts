import { raftStateToString } from '../../state.ts';
import { EMPTY_STATUS, type NodeStatus } from '../../status/node-status.ts';
import type { NodeRunner } from '../node-runner.ts';
import { statsOf } from './stats.ts';

/** See `Raft.status`. */
export function statusOf(runner: NodeRunner): NodeStatus {
  const { node, published, fsm } = runner;
  const { last_log_term: lastTerm } = statsOf(runner, 0);
  return {
    ...EMPTY_STATUS,
    id: node.self.id,
    address: node.self.address,
    clusterID: node.clusterID,
    role: raftStateToString(published.role),
    leader: published.leaderID,
    term: published.term,
    lastIndex: published.lastIndex,
    lastTerm: Number(lastTerm),
    commitIndex: published.commitIndex,
    finishedIndex: fsm.finishedIndex,
    hasData: published.lastIndex > 0,
    members: node.configurations.latest.clone().servers,
    configurationIndex: node.configurations.latestIndex,
  };
}
