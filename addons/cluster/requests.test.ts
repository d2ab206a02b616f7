import { expect, it } from 'vitest';
import { startImported } from '../../dev/sim/cluster/imported-server.ts';
import { ScriptedCluster } from '../../dev/sim/cluster/scripted-cluster.ts';
import { RaftState } from '../../index.ts';

const CLUSTER = '0123456789abcdef';
/** The IDs of the leader and of its follower. */
const ONE_WITHOUT_ID: [string, string][] = [
  [CLUSTER, ''],
  ['', CLUSTER],
];

/** The absent z keeps a leader from getting an ID. */
const start = (sim: ScriptedCluster, id: string, clusterID: string, site = '') =>
  startImported(sim, id, { members: 'a b* z*', clusterID, site });

it.each(ONE_WITHOUT_ID)('lets a leader of cluster "%s" serve a member of "%s"', async (...ids) => {
  const sim = new ScriptedCluster();
  const [a, b] = [await start(sim, 'a', ids[0]), await start(sim, 'b', ids[1])];
  await sim.call(b, () => b.apply('x'));
  await sim.call(b, () => b.cluster.readIndex());
  await sim.call(b, () => b.cluster.join([], { nonvoter: true, timeout: 9000 }));
  const c = await sim.start('c');
  await sim.call(c, () => c.cluster.join([b.address], { timeout: 9000 }));
  expect([a.raft.clusterID(), b.raft.clusterID()]).toEqual([ids[0], CLUSTER]);
  expect([a.members, b.fsm.applied]).toEqual([['a', 'b*', 'c', 'z*'], ['x']]);
});

it.each(ONE_WITHOUT_ID)('keeps a namesake of cluster "%s" from serving "%s"', async (...ids) => {
  const sim = new ScriptedCluster();
  const other = await start(sim, 'a', ids[0], 'other-');
  const [a, b] = [await start(sim, 'a', ids[1]), await start(sim, 'b', ids[1])];
  await sim.until(() => b.raft.leader() !== '' && other.raft.state() === RaftState.Leader);
  sim.world.network.redirect(b.address, a.address, other.address);
  const error = await sim.call(b, () => b.apply('astray', 1000).error());
  expect(error?.message).toMatch(/not applied.*expected a of cluster/);
  expect(other.fsm.applied).toEqual([]);
});
