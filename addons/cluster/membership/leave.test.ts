import { expect, it } from 'vitest';
import { type RunningServer, ScriptedCluster } from '../../../dev/sim/cluster/scripted-cluster.ts';
import { RaftState } from '../../../index.ts';

const leave = (sim: ScriptedCluster, server: RunningServer, timeout?: number) =>
  sim.call(server, () => server.cluster.leave(timeout));

/** Makes a slow server receive the log a few entries at a time. */
const ONE_BY_ONE = { maxAppendEntries: 1, trailingLogs: 1000 };

const writeMany = (sim: ScriptedCluster, server: RunningServer, length: number) =>
  sim.call(server, () => Promise.all(Array.from({ length }, () => server.apply('x'))));

async function five(seed?: number) {
  const sim = new ScriptedCluster(seed);
  const { a, b, c } = await sim.three();
  const [d, e] = [await sim.joined('d', a), await sim.joined('e', a)];
  await sim.run(100);
  return { sim, a, b, c, d, e };
}

async function expectRemoved(sim: ScriptedCluster, server: RunningServer): Promise<void> {
  const { cluster } = server;
  const calls = () => [server.apply('x'), cluster.readIndex(), cluster.leader(), cluster.members()];
  const startMs = sim.world.scheduler.nowMs;
  const errors = await sim.call(server, () => Promise.all(calls().map((call) => call.error())));
  const removed = { code: 'ERR_REMOVED' };
  expect(errors).toMatchObject([
    { code: 'ERR_NOT_APPLIED', cause: removed },
    removed,
    removed,
    removed,
  ]);
  await leave(sim, server);
  expect(sim.world.scheduler.nowMs - startMs).toBeLessThan(50);
}

it.each(['a', 'b'] as const)('removes %s, which keeps running and fails its calls', async (id) => {
  const sim = new ScriptedCluster();
  const { c, ...servers } = await sim.three();
  const server = servers[id];
  await sim.call(server, () => server.cluster.readIndex());
  await leave(sim, server);
  await expectRemoved(sim, server);
  await sim.run(3000);
  expect([c.members, server.hasStopped]).toEqual([[id === 'a' ? 'b' : 'a', 'c'], false]);
  await expectRemoved(sim, server);
});

it('removes a non-voter, and one of two voters, but not the last', async () => {
  const sim = new ScriptedCluster();
  const a = await sim.found('a');
  const [b, c] = [await sim.joined('b', a), await sim.start('c')];
  await sim.call(c, () => c.cluster.join([a.address], { nonvoter: true }));
  await leave(sim, a);
  await expect(leave(sim, b)).rejects.toThrow('it is the last voter');
  await leave(sim, c);
  expect(b.members).toEqual(['b']);
});

it.each(['a', 'b'] as const)('refuses to cost the quorum by removing %s', async (id) => {
  const sim = new ScriptedCluster();
  const { c, ...servers } = await sim.three();
  c.host.crash('kill');
  await expect(leave(sim, servers[id])).rejects.toMatchObject({ code: 'ERR_NO_QUORUM' });
  expect(await sim.call(servers[id], () => servers[id].apply('x'))).toBe(1);
  expect(servers.a.members).toEqual(['a', 'b', 'c']);
});

it('keeps the leadership if a voter that the others need has long been down', async () => {
  const sim = new ScriptedCluster();
  const { a, c } = await sim.three();
  c.host.crash('kill');
  await sim.run(1000);
  const term = a.raft.currentTerm();
  await expect(leave(sim, a)).rejects.toThrow(/No response from c\. Wait .* loading a snapshot/);
  expect(a.raft.currentTerm()).toBe(term);
});

it.each([1, 2, 3, 4])(
  'lets two servers leave at once, leaving no write in doubt (seed %i)',
  async (seed) => {
    const { sim, a, b, c, d, e } = await five(seed);
    // b succeeds a, and has the last entries before a majority does.
    for (const { address } of [c, d, e]) sim.world.network.slowDown(a.address, address, 10);
    const outcomes = new Set<string>();
    let isWriting = true;
    for (const server of [a, b, c]) {
      await sim.begin(server, async () => {
        while (isWriting) {
          const write = server.apply('x');
          await write.error();
          outcomes.add(write.outcome());
          await server.process.sleep(1);
        }
      });
    }
    await sim.run(50);
    const { result: first } = await sim.begin(a, () => a.cluster.leave());
    await leave(sim, b);
    await sim.settle(first);
    isWriting = false;
    await sim.run(200);
    expect([c.members, outcomes.has('unknown')]).toEqual([['c', 'd', 'e'], false]);
  },
);

it('keeps one voter if all leave at once', async () => {
  const sim = new ScriptedCluster();
  const { a, b, c } = await sim.three();
  const calls = [];
  for (const server of [a, b, c]) {
    calls.push((await sim.begin(server, () => server.cluster.leave().error())).result);
  }
  const errors = await sim.settle(Promise.all(calls));
  expect(errors.filter(Boolean)).toMatchObject([{ code: 'ERR_NO_QUORUM' }]);
});

it('confirms its removal if the response, the entry and the leader are lost', async () => {
  const { sim, a, b, c } = await five();
  const { result } = await sim.begin(b, () => b.cluster.leave());
  const index = a.raft.lastIndex();
  await sim.until(() => a.raft.lastIndex() > index || !a.members.includes('b'));
  sim.cut([a], [b]);
  await sim.until(() => c.raft.commitIndex() > index);
  a.host.crash('kill');
  await sim.settle(result);
  expect(b.raft.commitIndex()).toBe(index);
  await expectRemoved(sim, b);
});

it.each(['join', 'init'] as const)('confirms its removal at the seeds of %s', async (how) => {
  const sim = new ScriptedCluster();
  const [n, old, stale] = [await sim.start('n'), await sim.start('a'), await sim.start('stale')];
  let seeds = [n.address, old.address];
  const [founder, joiner] = how === 'init' ? [n, old] : [old, n];
  const mistake = () => expect(sim.call(n, () => n.cluster.init([]))).rejects.toThrow();
  await mistake();
  await sim.call(founder, () => founder.cluster.init(() => seeds));
  await sim.call(joiner, () => joiner.cluster.join(() => seeds));
  await mistake();
  await sim.call(stale, () => stale.cluster.join(seeds, { nonvoter: true }));
  if (how === 'init') await sim.call(n, () => n.raft.leadershipTransfer());
  await sim.until(() => old.raft.state() === RaftState.Leader);
  await sim.call(old, () => old.raft.demoteVoter('n'));
  await sim.run(100);
  // The only member that it can still find has not heard of the removal either.
  sim.cut([old], [n, stale]);
  await sim.call(old, () => old.raft.removeServer('n'));
  const a = await sim.restart(old, 'sim:new');
  seeds = [a.address];
  sim.cut([a], [stale]);
  await sim.call(a, () => a.cluster.join(seeds));
  await sim.until(() => n.raft.leader() === '');
  expect(stale.members).toContain('n*');
  await leave(sim, n, 20_000);
  sim.world.network.heal();
  await expectRemoved(sim, n);
});

it.each([
  ['hang', () => new Promise<string[]>(() => {})],
  ['fail', () => Object(undefined)],
])('leaves during an election although its seeds %s', async (_, broken) => {
  const sim = new ScriptedCluster();
  const { a, b } = await sim.three();
  const d = await sim.start('d');
  let seeds = () => Object([a.address]);
  await sim.call(d, () => d.cluster.join(() => seeds(), { nonvoter: true }));
  await sim.run(100);
  seeds = broken;
  await sim.restart(a);
  await sim.until(() => d.raft.leader() === '');
  const startMs = sim.world.scheduler.nowMs;
  await leave(sim, d);
  expect(sim.world.scheduler.nowMs - startMs).toBeLessThan(1500);
  await sim.until(() => !b.members.includes('d*'));
});

it('does not resolve while its removal is not committed', async () => {
  const sim = new ScriptedCluster();
  const { a, b, c } = await sim.three();
  const { result } = await sim.begin(b, () => b.cluster.leave(20_000));
  await sim.until(() => !a.members.includes('b'));
  c.process.pause();
  await expect(sim.settle(result)).rejects.toMatchObject({ code: 'ERR_TIMEOUT' });
  expect(b.members).toEqual(['a', 'c']);
  c.process.resume();
  await leave(sim, b);
});

it('learns of its removal again after a restart', async () => {
  const sim = new ScriptedCluster();
  const { b, seeds } = await sim.three();
  await leave(sim, b);
  const joining = await sim.restart(b);
  await expect(sim.call(joining, () => joining.cluster.join(seeds))).rejects.toThrow('was removed');
  await expectRemoved(sim, joining);
  const leaving = await sim.restart(joining);
  await leave(sim, leaving);
  await expectRemoved(sim, leaving);
});

it('fails the calls of a server that an operator removed, until it is added again', async () => {
  const sim = new ScriptedCluster();
  const { a, b } = await sim.three();
  await sim.call(b, () => b.cluster.readIndex());
  await sim.call(a, () => a.raft.removeServer('b'));
  await sim.until(() => b.raft.commitIndex() === b.raft.lastIndex() && !b.members.includes('b'));
  await expectRemoved(sim, b);
  for (const position of [1, 2]) {
    await sim.call(a, () => a.raft.addVoter('b', b.address));
    await sim.run(100);
    expect(await sim.call(b, () => b.apply('x'))).toBe(position);
    await leave(sim, b);
    expect(a.members).toEqual(['a', 'c']);
  }
});

it('fails a read whose entries will never arrive', async () => {
  const sim = new ScriptedCluster();
  const { a, b } = await sim.three();
  await sim.call(b, () => b.cluster.readIndex());
  const index = a.raft.lastIndex() + 100;
  a.raft.readIndex = () => Promise.resolve(index) as never;
  const { result } = await sim.begin(b, () => b.cluster.readIndex(0).error());
  await sim.run(100);
  await leave(sim, b);
  expect(await sim.settle(result)).toMatchObject({ code: 'ERR_REMOVED' });
});

it('does not fail the calls of a reset server that replays its own removal', async () => {
  const sim = new ScriptedCluster();
  const { a, b } = await sim.three({ config: ONE_BY_ONE });
  await leave(sim, b);
  b.host.crash('kill');
  await writeMany(sim, a, 300);
  const reset = await sim.start('reset', { id: 'b' });
  reset.host.disk.speed = { minSyncMs: 50, maxSyncMs: 50 };
  await sim.begin(reset, () => reset.cluster.join([a.address]));
  await sim.until(() => reset.raft.access.wasRemoved('b'));
  const { result } = await sim.begin(reset, () => reset.apply('x'));
  expect(reset.members).toEqual(['a', 'c']);
  expect(await sim.settle(result)).toBe(301);
});

it('does not take a reset server for removed if it loses the leader during its replay', async () => {
  const sim = new ScriptedCluster();
  const { a, b, c } = await sim.three({ config: ONE_BY_ONE });
  const stale = await sim.joined('stale', a);
  await leave(sim, b);
  b.host.crash('kill');
  await sim.run(100);
  sim.cut([stale], [a, c]);
  await writeMany(sim, a, 300);
  const reset = await sim.start('reset', { id: 'b' });
  reset.host.disk.speed = { minSyncMs: 50, maxSyncMs: 50 };
  await sim.call(reset, () => reset.cluster.join([a.address], { nonvoter: true }));
  await sim.until(() => reset.raft.access.wasRemoved('b'));
  sim.cut([reset], [a, c]);
  await sim.until(() => reset.raft.leader() === '');
  expect([reset.members, a.members]).toEqual([
    ['a', 'c', 'stale'],
    ['a', 'b*', 'c', 'stale'],
  ]);
  await expect(leave(sim, reset, 1000)).rejects.toMatchObject({ code: 'ERR_TIMEOUT' });
});

it('remembers that it has left when it receives an earlier configuration', async () => {
  const sim = new ScriptedCluster();
  const { a, b } = await sim.three({ config: ONE_BY_ONE });
  await sim.joined('d', a);
  b.host.disk.speed = { minSyncMs: 50, maxSyncMs: 50 };
  await writeMany(sim, a, 150);
  await sim.call(a, () => a.raft.demoteVoter('d'));
  await writeMany(sim, a, 150);
  await leave(sim, b);
  expect(b.members).toEqual(['a', 'b', 'c', 'd']);
  await sim.until(() => b.members.includes('d*'));
  expect(b.members).toContain('b');
  await expectRemoved(sim, b);
});

it('never lets a copy remove the original', async () => {
  const sim = new ScriptedCluster();
  const { a, b } = await sim.three();
  await expect(leave(sim, await sim.copy(b, 'copy'), 3000)).rejects.toThrow('did not leave');
  expect(a.members).toEqual(['a', 'b', 'c']);
});

it('hands over to a server with an admin API, and cannot leave under a Go leader', async () => {
  const sim = new ScriptedCluster();
  const a = await sim.found('a');
  const go = await sim.start('go', { serves: 'nothing' });
  const [old, d] = [await sim.start('old', { serves: 'admin' }), await sim.start('d')];
  for (const { id, address } of [go, old]) await sim.call(a, () => a.raft.addVoter(id, address));
  await sim.call(d, () => d.cluster.join([a.address], { nonvoter: true }));
  await leave(sim, a);
  expect([old.raft.state(), old.members]).toEqual([RaftState.Leader, ['d*', 'go', 'old']]);
  await sim.call(old, () => old.raft.leadershipTransfer());
  await sim.run(100);
  await expect(leave(sim, d)).rejects.toMatchObject({ code: 'ERR_UNSUPPORTED_PROTOCOL' });
});

it('has left if it shut down because it was removed as the leader', async () => {
  const sim = new ScriptedCluster();
  const { a } = await sim.three();
  await sim.call(a, () => a.raft.removeServer('a'));
  await sim.until(() => a.hasStopped);
  await expect(leave(sim, a)).resolves.toBeUndefined();
});

it('does not hand the leadership to a server that is also leaving', async () => {
  const sim = new ScriptedCluster();
  const config = { heartbeatTimeout: 4000, electionTimeout: 4000, leaderLeaseTimeout: 4000 };
  const { a, b, c } = await sim.three({ config });
  await sim.joined('d', a, { config });
  // The servers that stay are farther away, so they answer last.
  const near = [a.address, b.address];
  sim.world.network.latencyMs = (...ends) => (ends.every((end) => near.includes(end)) ? 75 : 125);
  await sim.call(a, () => a.apply('x'));
  await sim.run(1000);
  const term = c.raft.currentTerm();
  const left = [];
  for (const server of [a, b])
    left.push(await sim.begin(server, () => server.cluster.leave(30_000)));
  for (const { result } of left) await sim.settle(result);
  await sim.run(1000);
  expect(c.members).toEqual(['c', 'd']);
  expect(c.raft.currentTerm() - term).toBeLessThanOrEqual(2);
});

/** Removes c, and adds it again as a non-voter that is slow to store that. */
async function addedAgain(how: 'left' | 'removed') {
  const sim = new ScriptedCluster();
  const { a, c } = await sim.three({ config: ONE_BY_ONE });
  await (how === 'left' ? leave(sim, c) : sim.call(a, () => a.raft.removeServer('c')));
  await sim.run(1000);
  await expectRemoved(sim, c);
  await sim.joined('d', a);
  c.host.disk.speed = { minSyncMs: 150, maxSyncMs: 150 };
  await sim.call(a, () => a.raft.addNonvoter('c', c.address));
  return { sim, a, c };
}

const WAYS_OUT = ['left', 'removed'] as const;

it.each(WAYS_OUT)('leaves again after it %s and was added again', async (how) => {
  const { sim, a, c } = await addedAgain(how);
  await leave(sim, c);
  expect(a.members).toEqual(['a', 'b', 'd']);
});

it.each(WAYS_OUT)('takes calls once it has joined again after it %s', async (how) => {
  const { sim, a, c } = await addedAgain(how);
  await sim.call(c, () => c.cluster.join([a.address], { nonvoter: true }));
  expect(await sim.call(c, () => c.apply('x'))).toBe(1);
  await sim.run(1000);
  await sim.call(a, () => a.raft.removeServer('c'));
  await sim.run(1000);
  await expectRemoved(sim, c);
});
