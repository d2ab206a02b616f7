import { expect, it, vi } from 'vitest';
import { type RunningServer, ScriptedCluster } from '../../../dev/sim/cluster/scripted-cluster.ts';
import { ServerSuffrage } from '../../../index.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { AdminServer } from '../../admin/requests/admin-server.ts';
import { serveCluster } from '../index.ts';
import { META } from '../requests.ts';

async function serve(sim: ScriptedCluster, server: RunningServer, version = 1) {
  const meta = { http: `${server.id}:80`, version };
  const { result: cluster } = await sim.begin(server, () => serveCluster(server.raft, { meta }));
  const leader = (timeout?: number) => sim.call(server, () => cluster.leader(timeout));
  const members = (timeout?: number) => sim.call(server, () => cluster.members(timeout));
  const versions = async (timeout?: number) =>
    (await members(timeout)).map((member) => member.meta?.version ?? null);
  return { cluster, leader, members, versions };
}

/** Three voters that have not called `serveCluster`. */
async function three() {
  const sim = new ScriptedCluster();
  const a = await sim.found('a', { serves: 'nothing' });
  const add = async (id: string) => {
    const server = await sim.start(id, { serves: 'nothing' });
    await sim.call(a, () => a.raft.addVoter(id, server.address));
    return server;
  };
  const [b, c] = [await add('b'), await add('c')];
  await sim.run(100);
  return { sim, a, b, c };
}

/** Counts the requests for `meta`, or answers them with an error. */
function watchRequests(error?: Error) {
  const { handle } = AdminServer.prototype;
  const seen = { count: 0, [Symbol.dispose]: () => spy.mockRestore() };
  const spy = vi.spyOn(AdminServer.prototype, 'handle');
  spy.mockImplementation(function (this: AdminServer, ...request) {
    if (request[0] !== META.kind) return handle.apply(this, request);
    seen.count += 1;
    return error ? Promise.reject(error) : handle.apply(this, request);
  });
  return seen;
}

it("asks for the leader's meta once per term, and gives each caller a copy", async () => {
  const { sim, a, b, c } = await three();
  const [onA, onB] = [await serve(sim, a), await serve(sim, b), await serve(sim, c)];
  using requests = watchRequests();
  const expected = { id: 'a', address: a.address, meta: { http: 'a:80', version: 1 } };
  for (const { leader } of [onA, onB, onA, onB]) {
    const found = await leader();
    expect(found).toStrictEqual(expected);
    Object.assign(found.meta ?? {}, { version: 9 });
  }
  expect(requests.count).toBe(1);
  await sim.call(a, () => a.raft.leadershipTransferToServer('c', c.address));
  await sim.run(100);
  expect([(await onA.leader()).meta?.http, (await onB.leader()).id]).toEqual(['c:80', 'c']);
});

it('reports the new meta of a leader that restarts and leads again', async () => {
  const sim = new ScriptedCluster();
  const [a, b] = [await sim.found('a', { serves: 'nothing' }), await sim.start('b')];
  await serve(sim, a);
  await sim.call(b, () => b.cluster.join([a.address], { nonvoter: true }));
  const meta = async () => (await sim.call(b, () => b.cluster.leader())).meta;
  expect(await meta()).toMatchObject({ version: 1 });
  const term = b.raft.currentTerm();
  await serve(sim, await sim.restart(a), 2);
  await sim.until(() => b.raft.currentTerm() > term);
  expect(await meta()).toMatchObject({ version: 2 });
});

it("waits for a frozen leader's successor", async () => {
  const { sim, a, b, c } = await three();
  const [, onB] = [await serve(sim, a), await serve(sim, b), await serve(sim, c)];
  a.process.pause();
  await expect(onB.leader(20)).rejects.toMatchObject({ code: 'ERR_TIMEOUT' });
  const { id, meta } = await onB.leader();
  expect([id === 'a', meta?.http]).toEqual([false, `${id}:80`]);
});

it('has no meta for a server that only speaks Raft, until it calls serveCluster', async () => {
  const { sim, a, b } = await three();
  const onB = await serve(sim, b);
  expect(await onB.leader()).toEqual({ id: 'a', address: a.address, meta: null });
  expect(await onB.versions()).toEqual([null, 1, null]);
  await serve(sim, a, 2);
  await sim.run(1000);
  expect(await onB.versions()).toEqual([2, 1, null]);
  expect((await onB.leader()).meta?.version).toBe(2);
});

it('has no meta for a server that does not know the request, but forwards to it', async () => {
  const sim = new ScriptedCluster();
  const { b } = await sim.three();
  using _ = watchRequests(new RaftError('ERR_UNKNOWN_REQUEST', 'unknown request kind 79'));
  expect(await sim.call(b, () => b.cluster.leader())).toMatchObject({ id: 'a', meta: null });
  const members = await sim.call(b, () => b.cluster.members());
  expect(members.map(({ meta }) => meta)).toEqual([null, {}, null]);
  expect(await sim.call(b, () => b.apply('x'))).toBe(1);
});

it('lists dead and frozen members without meta, within the timeout and without a leader', async () => {
  const { sim, a, b, c } = await three();
  const [onA] = [await serve(sim, a), await serve(sim, b), await serve(sim, c)];
  const { Voter } = ServerSuffrage;
  const meta = { http: 'b:80', version: 1 };
  expect((await onA.members())[1]).toEqual({ id: 'b', address: b.address, suffrage: Voter, meta });
  c.process.pause();
  const timed = async (timeout?: number) => {
    const startMs = sim.world.scheduler.nowMs;
    const versions = await onA.versions(timeout);
    return [versions, Math.round((sim.world.scheduler.nowMs - startMs) / 100) * 100];
  };
  expect(await timed()).toEqual([[1, 1, null], 2000]);
  expect(await timed(300)).toEqual([[1, 1, null], 300]);
  b.host.crash('kill');
  await sim.until(() => a.raft.leader() === '');
  expect(await onA.versions()).toEqual([1, null, null]);
  await serve(sim, await sim.restart(b), 2);
  expect(await onA.versions()).toEqual([1, 2, null]);
});

it("does not take another cluster's server for a member", async () => {
  const sim = new ScriptedCluster();
  const { a, c } = await sim.three();
  const other = await sim.found('other', { id: 'c' });
  sim.world.network.redirect(a.address, c.address, other.address);
  const members = await sim.call(a, () => a.cluster.members());
  expect(members.map(({ meta }) => meta)).toEqual([{}, {}, null]);
});

it('shares its requests among calls that overlap', async () => {
  const sim = new ScriptedCluster();
  const { a } = await sim.three();
  using requests = watchRequests();
  await sim.call(a, () => Promise.all(Array.from({ length: 50 }, () => a.cluster.members())));
  expect(requests.count).toBe(2);
});

it('reuses its connections, and rarely dials a server that only speaks Raft', async () => {
  const { sim, a, b } = await three();
  const [onA] = [await serve(sim, a), await serve(sim, b)];
  await onA.versions();
  using dials = vi.spyOn(sim.world.network.delivery, 'connected');
  for (let count = 0; count < 20; count += 1) expect(await onA.versions()).toEqual([1, 1, null]);
  expect(dials).not.toHaveBeenCalled();
  await serve(sim, await sim.restart(b), 2);
  expect(await onA.versions()).toEqual([1, 2, null]);
});

it.each(['leader', 'members', 'readIndex'] as const)(
  'does not poll for each %s() that waits',
  async (method) => {
    const sim = new ScriptedCluster();
    const [a, b] = [await sim.found('a'), await sim.start('b')];
    const wait = () => Promise.all(Array.from({ length: 200 }, () => b.cluster[method](0)));
    const { result } = await sim.begin(b, wait);
    await sim.run(10);
    using timers = vi.spyOn(b.process, 'setTimer');
    await sim.run(1000);
    expect(timers.mock.calls.length).toBeLessThan(200);
    await sim.call(b, () => b.cluster.join([a.address]));
    expect(await sim.settle(result)).toHaveLength(200);
  },
);

it('never returns an empty list before it has joined', async () => {
  const sim = new ScriptedCluster();
  const lone = await sim.start('lone');
  await expect(sim.call(lone, () => lone.cluster.members(100))).rejects.toThrow('not a member');
});

it('rejects meta that is not a small plain object, before it serves anything', async () => {
  const sim = new ScriptedCluster();
  const { raft } = await sim.start('a', { serves: 'nothing' });
  for (const [options, problem] of [
    [{ meta: { url: new URL('http://a') } }, 'meta must be plain data: url: '],
    [{ meta: { text: 'x'.repeat(4088) } }, 'meta must be at most 4096 bytes, got 4097'],
    [{ meta: 'a:80' }, 'meta must be a plain object'],
    [{ meta: null }, 'meta must be a plain object'],
    [{ http: 'a:80' }, 'options has no key "http"'],
  ] as const) {
    expect(() => serveCluster(raft, options as never)).toThrow(problem);
  }
  serveCluster(raft, { meta: { text: 'x'.repeat(4087) } });
});
