import { expect, it, vi } from 'vitest';
import { ScriptedCluster } from '../../../dev/sim/cluster/scripted-cluster.ts';

it.each([
  ['dropIncoming', 'sim:c', 1],
  ['closeStreams', 'sim:c', 1],
  ['dropIncoming', 'sim:elsewhere', 0],
])('calls %s on a follower at %s %i times when c moves', async (method, address, times) => {
  const sim = new ScriptedCluster();
  const { a, b: oldB, c: oldC } = await sim.three();
  const d = await sim.joined('d', a);
  await sim.joined('e', a);
  await sim.run(100);
  const c = await sim.restart(oldC, 'sim:new');
  const b = await sim.restart(oldB, address);
  const [closesB, closesD] = [b, d].map(({ raft }) => {
    const { trans } = raft.access.dependencies;
    // A wrapped transport has only the public method.
    if (method === 'closeStreams') Object.assign(trans, { dropIncoming: undefined });
    return vi.spyOn(Object(trans), method);
  });
  await sim.run(1000);
  for (const one of [c, b]) await sim.call(one, () => one.cluster.join([a.address]));
  await sim.call(b, () => b.apply('x'));
  expect(closesB).toHaveBeenCalledTimes(times);
  expect(closesD).not.toHaveBeenCalled();
});
