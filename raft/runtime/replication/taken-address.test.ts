import { expect, it, vi } from 'vitest';
import { SimulatedCluster } from '../../../dev/sim/cluster/simulated-cluster.ts';

it.each([
  ['sim:c', 1],
  ['sim:elsewhere', 0],
])('closes the connections of a follower at %s %i times when c moves', async (address, times) => {
  const sim = new SimulatedCluster();
  const { a, b: oldB, c: oldC } = await sim.three();
  const d = await sim.joined('d', a);
  await sim.joined('e', a);
  await sim.run(100);
  const c = await sim.restart(oldC, 'sim:new');
  const b = await sim.restart(oldB, address);
  const [closesB, closesD] = [b, d].map(({ raft }) =>
    vi.spyOn(Object(raft.access.dependencies.trans), 'dropIncoming'),
  );
  await sim.run(1000);
  for (const one of [c, b]) await sim.call(one, () => one.cluster.join([a.address]));
  await sim.call(b, () => b.apply('x'));
  expect(closesB).toHaveBeenCalledTimes(times);
  expect(closesD).not.toHaveBeenCalled();
});
