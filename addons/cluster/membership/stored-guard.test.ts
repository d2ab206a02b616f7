import { expect, it } from 'vitest';
import { startImported } from '../../../dev/sim/cluster/imported-server.ts';
import { ScriptedCluster } from '../../../dev/sim/cluster/scripted-cluster.ts';
import { RaftState } from '../../../index.ts';

/** A program may await something slow before `serveCluster`, and its Raft node runs meanwhile. */
const LATE = { serves: 'nothing' } as const;

it('keeps a copy from campaigning before its program calls serveCluster', async () => {
  const sim = new ScriptedCluster();
  const { a, b, c } = await sim.three();
  for (const { host } of [a, c]) host.crash('kill');
  const copy = await sim.copy(a, 'copy', LATE);
  const term = b.raft.currentTerm();
  await sim.run(20_000);
  expect([copy.raft.state(), b.raft.currentTerm()]).toEqual([RaftState.Follower, term]);
});

it('stores the guard once a join has listed the server where it is', async () => {
  const sim = new ScriptedCluster();
  const plain = { members: 'a b c', ...LATE };
  const [a, old] = [await startImported(sim, 'a', plain), await startImported(sim, 'c', plain)];
  const b = await startImported(sim, 'b', { members: 'a b c' });
  await sim.restart(a, a.address, { serves: 'cluster' });
  const c = await sim.restart(old, 'sim:new', { serves: 'cluster' });
  await sim.call(c, () => c.cluster.join([a.address, b.address]));
  await sim.run(1000);
  for (const { host } of [a, c]) host.crash('kill');
  const copy = await sim.copy(c, 'copy', LATE);
  await sim.run(20_000);
  expect(copy.raft.state()).toBe(RaftState.Follower);
});

it('heals a move although a moved server was elected before it called serveCluster', async () => {
  const sim = new ScriptedCluster();
  const start = (id: string) => startImported(sim, id, { members: 'a b c d e', ...LATE });
  const [oldA, b, c] = [await start('a'), await start('b'), await start('c')];
  const late = [await start('d'), await start('e')];
  await sim.until(() => [oldA, b, c, ...late].every(({ raft }) => raft.clusterID() !== ''));
  for (const { host } of late) host.crash('kill');
  const a = await sim.restart(oldA, 'sim:new-a');
  await sim.until(() => a.host.isLeader);
  const all = [a, b, c];
  for (const one of late) all.push(await sim.restart(one, `sim:new-${one.id}`));
  const seeds = all.map(({ address }) => address);
  for (const one of all) await sim.begin(one, () => one.serveCluster());
  const joins = [];
  for (const one of all) {
    const { result } = await sim.begin(one, () => one.cluster.join(seeds, { timeout: 30_000 }));
    joins.push(result.error());
  }
  expect(await sim.settle(Promise.all(joins))).toEqual(all.map(() => null));
  expect(b.raft.status().members.map(({ address }) => address)).toEqual(seeds);
});

it('keeps a moved leader that calls serveCluster late, if a majority has stayed', async () => {
  const sim = new ScriptedCluster();
  const start = (id: string) => startImported(sim, id, { members: 'a b c', ...LATE });
  const [old, b, oldC] = [await start('a'), await start('b'), await start('c')];
  await sim.until(() => [old, b, oldC].every(({ raft }) => raft.clusterID() !== ''));
  oldC.host.crash('kill');
  const a = await sim.restart(old, 'sim:new');
  await sim.until(() => a.host.isLeader);
  const c = await sim.restart(oldC);
  await sim.run(3000);
  const term = a.raft.currentTerm();
  await sim.begin(a, () => a.serveCluster());
  await sim.run(3000);
  await sim.call(a, () => a.cluster.join([b.address, c.address], { timeout: 30_000 }));
  expect([a.host.isLeader, a.raft.currentTerm()]).toEqual([true, term]);
});

it('lets servers with aliases elect again after a failed trial of serveCluster', async () => {
  const sim = new ScriptedCluster();
  const servers = [];
  for (const id of 'ab') {
    const server = await startImported(sim, id, { members: 'a b c', ...LATE });
    await sim.restart(server, server.address, { advertise: `ip-of-${id}`, serves: 'cluster' });
    servers.push(server);
  }
  await sim.run(5000);
  expect(servers.some(({ host }) => host.isLeader)).toBe(false);
  for (const server of servers) await sim.restart(server, server.address, LATE);
  await sim.run(5000);
  expect(servers.some(({ host }) => host.isLeader)).toBe(true);
});

it('lets founders with aliases elect after a failed trial on their first start', async () => {
  const sim = new ScriptedCluster();
  const founders = [];
  for (const id of 'ab') founders.push(await sim.start(id, { advertise: `ip-of-${id}` }));
  await sim.run(1000);
  const servers = founders.map(({ id, address }) => ({ id, address }));
  for (const one of founders) await sim.call(one, () => one.raft.bootstrapCluster({ servers }));
  await sim.run(5000);
  for (const one of founders) await sim.restart(one, one.address, LATE);
  await sim.run(5000);
  expect(founders.some(({ host }) => host.isLeader)).toBe(true);
});

it('forgets the guard once the program calls serveAdmin in place of serveCluster', async () => {
  const sim = new ScriptedCluster();
  const { a, b, c } = await sim.three();
  a.host.crash('kill');
  for (const serves of ['admin', 'nothing'] as const) {
    for (const { host } of [b, c]) host.crash('kill');
    for (const one of [b, c]) {
      await sim.restart(one, one.address, { serves, advertise: `ip-of-${one.id}` });
    }
    await sim.until(() => b.host.isLeader || c.host.isLeader);
  }
  expect([b, c].filter(({ host }) => host.isLeader)).toHaveLength(1);
});
