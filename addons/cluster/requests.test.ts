import { expect, it } from 'vitest';
import { SimulatedCluster } from '../../dev/sim/cluster/simulated-cluster.ts';
import { Configuration, RaftState, ServerSuffrage } from '../../index.ts';
import { utf8 } from '../../internal/bytes.ts';
import { KEY_CURRENT_TERM } from '../../raft/ports/stable.ts';

const CLUSTER = '0123456789abcdef';
/** The IDs of the leader and of its follower. */
const ONE_WITHOUT_ID: [string, string][] = [
  [CLUSTER, ''],
  ['', CLUSTER],
];

/** Starts a server from a snapshot. One that Go wrote has no cluster ID, so it never learns one. */
async function startImported(sim: SimulatedCluster, name: string, clusterID: string, site = '') {
  const members = new Configuration([
    { id: 'a', address: `sim:${site}a` },
    { id: 'b', address: `sim:${site}b`, suffrage: ServerSuffrage.Nonvoter },
  ]);
  const server = await sim.start(site + name, { id: name });
  await sim.call(server, async () => {
    const { snaps, trans } = server.raft.access.dependencies;
    await (await server.host.openStore(server.process)).setUint64(KEY_CURRENT_TERM, 2);
    const sink = await snaps.create(1, 100, 2, members, 1, trans, clusterID);
    await sink.write(utf8('[]'));
    await sink.close();
  });
  return sim.restart(server);
}

it.each(ONE_WITHOUT_ID)('lets a leader of cluster "%s" serve a member of "%s"', async (...ids) => {
  const sim = new SimulatedCluster();
  const [a, b] = [await startImported(sim, 'a', ids[0]), await startImported(sim, 'b', ids[1])];
  await sim.call(b, () => b.apply('x'));
  await sim.call(b, () => b.cluster.readIndex());
  await sim.call(b, () => b.cluster.join([], { nonvoter: true, timeout: 9000 }));
  const c = await sim.start('c');
  await sim.call(c, () => c.cluster.join([b.address], { timeout: 9000 }));
  expect([a.raft.clusterID(), b.raft.clusterID()]).toEqual(ids);
  expect([a.members, b.fsm.applied]).toEqual([['a', 'b*', 'c'], ['x']]);
});

it.each(ONE_WITHOUT_ID)('keeps a namesake of cluster "%s" from serving "%s"', async (...ids) => {
  const sim = new SimulatedCluster();
  const other = await startImported(sim, 'a', ids[0], 'other-');
  const [a, b] = [await startImported(sim, 'a', ids[1]), await startImported(sim, 'b', ids[1])];
  await sim.until(() => b.raft.leader() !== '' && other.raft.state() === RaftState.Leader);
  sim.world.network.redirect(b.address, a.address, other.address);
  const error = await sim.call(b, () => b.apply('astray', 1000).error());
  expect(error?.message).toMatch(/not applied.*expected a of cluster/);
  expect(other.fsm.applied).toEqual([]);
});
