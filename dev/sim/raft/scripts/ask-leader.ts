import type { Random } from '../../../../internal/random.ts';
import type { RaftNode } from '../../../../raft/node.ts';
import type { SupervisedCluster } from '../../../../testing/sim/world/supervised-cluster.ts';

/** Asks a leader for something, if there is one. */
export function askLeader(
  cluster: SupervisedCluster,
  random: Random,
  act: (raft: RaftNode) => void,
): void {
  const leader = cluster.someLeader(random);
  leader?.process?.deliver(0, () => leader.raft && act(leader.raft));
}
