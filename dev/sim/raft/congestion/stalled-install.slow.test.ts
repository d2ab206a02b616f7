import { expect, it } from 'vitest';
import type { SupervisedCluster } from '../../../../testing/sim/world/supervised-cluster.ts';
import { DISK_STALLS } from '../scripts/targeted-profiles.ts';
import { describeFailure, runSimulation } from '../simulator.ts';

/** Short timeouts, so that the final checks end sooner than a stalled transfer does. */
const PROFILE = {
  ...DISK_STALLS,
  nodes: 3,
  spares: 1,
  realTransport: true,
  heartbeatTimeoutMs: 100,
  electionTimeoutMs: 100,
  leaseTimeoutMs: 100,
  commitTimeoutMs: 25,
  rpcTimeoutMs: 100,
  workEveryMs: 10,
  trailingLogs: 0,
  snapshotThreshold: 8,
  snapshotIntervalMs: 100,
  paddingBytes: 2000,
  chunkBytes: 100,
};

/** Starts to add the spare server, and cuts the leader's power when its snapshot begins to arrive. */
function abandonJoin(cluster: SupervisedCluster, hangsDisk: boolean): void {
  const spare = cluster.nodes.at(-1);
  const leader = cluster.newestLeader();
  if (spare === undefined || leader === undefined) throw new Error('the cluster has no leader');
  cluster.world.checker.watch({
    requestArrived(node, { kind }) {
      if (node !== spare || kind !== 'InstallSnapshotRequest') return;
      cluster.later(0, () => {
        for (const stream of cluster.world.network.streamsOf(spare.address)) stream.silence();
        cluster.crash(leader, 'power-loss', 100);
        if (hangsDisk) spare.disk.freeze(50_000);
      });
    },
  });
  leader.process?.deliver(0, () => void leader.raft?.addVoter(spare.id, spare.address).error());
}

function runAbandonedJoin({ hangsDisk }: { hangsDisk: boolean }) {
  return runSimulation({
    // With this seed, calls are checked before the final membership change contacts the spare.
    seed: 4,
    durationMs: 3000,
    faults: [],
    profile: PROFILE,
    script: (cluster) => cluster.later(1500, () => abandonJoin(cluster, hangsDisk)),
  });
}

it('waits for calls on a non-member until its stalled install times out', async () => {
  const result = await runAbandonedJoin({ hangsDisk: false });
  expect(result.violation, describeFailure(result)).toBeNull();
  expect(result.exemptions.describe()).toContain('stalled-install');
});

it('reports calls that are still pending after that timeout', async () => {
  const { violation, exemptions } = await runAbandonedJoin({ hangsDisk: true });
  expect(exemptions.describe()).toContain('stalled-install');
  expect(violation?.invariant).toBe('every-future-settles-once');
});
