import { expect, it } from 'vitest';
import { ScriptedCluster } from '../../../dev/sim/cluster/scripted-cluster.ts';

it("writes nothing to the cluster that is calling its address's previous owner", async () => {
  const sim = new ScriptedCluster();
  const { a, c } = await sim.three({ config: { trailingLogs: 1 } });
  c.host.crash('kill');
  await sim.run(3000);
  for (const command of ['x', 'y', 'z']) await sim.call(a, () => a.apply(command));
  await sim.call(a, () => a.raft.snapshot());
  const stranger = await sim.start('stranger', {}, (host) => {
    host.address = c.address;
  });
  // The snapshot that was meant for c carries the cluster ID.
  await sim.until(() => stranger.raft.clusterID() === a.raft.clusterID());
  const error = await sim.call(stranger, () => stranger.apply('astray', 1000).error());
  expect(a.fsm.applied).toEqual(['x', 'y', 'z']);
  expect(error?.message).toMatch(/not applied.*not a member/);
  await sim.call(stranger, () => stranger.cluster.join([a.address], { replace: true }));
  expect(await sim.call(stranger, () => stranger.apply('welcome'))).toBe(4);
});
