import { expect, it, vi } from 'vitest';
import { CapturingLogger } from '../../../dev/fixtures/observer/capturing-logger.ts';
import { type RunningServer, ScriptedCluster } from '../../../dev/sim/cluster/scripted-cluster.ts';
import { RaftState } from '../../../index.ts';
import type { JoinOptions, Seeds } from '../index.ts';

function setUp() {
  const sim = new ScriptedCluster();
  const join = (server: RunningServer, seeds: Seeds, options?: JoinOptions) =>
    sim.call(server, () => server.cluster.join(seeds, options));
  /** Starts an empty server in the place of another. */
  const succeed = (old: RunningServer, name: string, logger = new CapturingLogger()) => {
    old.host.crash('kill');
    return sim.start(name, { logger }, (host) => {
      host.address = old.address;
    });
  };
  return { sim, join, succeed };
}

const addressOf = ({ raft }: RunningServer, id: string) =>
  raft.status().members.find((member) => member.id === id)?.address;
const reasons = ({ lines }: CapturingLogger) =>
  lines.flatMap(({ message, fields: { reason } }) =>
    message === 'waiting to join the cluster' ? [reason] : [],
  );

it('never bootstraps, waits for a leader, and changes nothing when repeated', async () => {
  const { sim, join } = setUp();
  const [a, b] = [await sim.start('a'), await sim.start('b')];
  const seeds = [a.address, b.address];
  await expect(join(b, seeds, { timeout: 600 })).rejects.toThrow('sim:a knows no leader');
  expect([a.raft.lastIndex(), b.raft.lastIndex()]).toEqual([0, 0]);
  const { result } = await sim.begin(b, () => b.cluster.join(seeds, { nonvoter: true }));
  await sim.call(a, () => a.cluster.init(seeds));
  await sim.settle(result);
  expect(a.members).toEqual(['a', 'b*']);
  await join(b, seeds);
  const index = a.raft.lastIndex();
  await join(b, seeds);
  await join(b, [], { nonvoter: true });
  await join(a, []);
  expect([a.raft.lastIndex(), a.members]).toEqual([index, ['a', 'b']]);
});

it('takes seeds as people type them, or from a function that fails at first', async () => {
  const { sim, join } = setUp();
  const a = await sim.found('a');
  await join(await sim.start('b'), ` sim:gone, ${a.address}\n,`.split(','));
  const lookUp = vi.fn(() => [a.address]).mockImplementationOnce(() => JSON.parse('no answer'));
  await join(await sim.start('c'), lookUp);
  expect(a.members).toEqual(['a', 'b', 'c']);
  const d = await sim.start('d');
  for (const mistake of [a.address, () => a.address, [7001]]) {
    await expect(join(d, mistake as never)).rejects.toMatchObject({ code: 'ERR_INVALID_ARGUMENT' });
  }
  await expect(join(d, [], { voter: false } as never)).rejects.toThrow('voter');
});

it('resumes a join whose leader stops before the promotion', async () => {
  const { sim, join } = setUp();
  const { a, b, seeds } = await sim.three();
  const d = await sim.start('d');
  vi.spyOn(a.raft, 'addVoter').mockImplementation(
    () => a.raft.shutdown({ transferLeadership: false }) as never,
  );
  await join(d, seeds);
  await sim.run(100);
  expect([a.raft.state(), b.members]).toEqual([RaftState.Shutdown, ['a', 'b', 'c', 'd']]);
});

it('keeps a removed server out, under any leader, until it is added or emptied', async () => {
  const { sim, join } = setUp();
  const { a, b, c, seeds } = await sim.three();
  await sim.call(a, () => a.raft.removeServer('c'));
  await sim.call(a, () => a.raft.leadershipTransfer());
  await expect(join(c, seeds)).rejects.toMatchObject({ code: 'ERR_REMOVED' });
  await sim.call(b, () => b.raft.addVoter('c', c.address));
  await join(c, seeds);
  c.host.wipe('kill');
  await sim.call(b, () => b.raft.removeServer('c'));
  await sim.run(5000);
  await join(await sim.restart(c), seeds);
  expect(b.members).toEqual(['a', 'b', 'c']);
});

it('waits for the member at its address, and logs the command that removes it', async () => {
  const { sim, succeed } = setUp();
  const { a, c, seeds } = await sim.three();
  const logger = new CapturingLogger();
  const d = await succeed(c, 'd', logger);
  const { result } = await sim.begin(d, () => d.cluster.join(seeds));
  await sim.run(1000);
  expect(reasons(logger)).toEqual([
    expect.stringContaining('"npx --no-install quorate members remove sim:a c"'),
  ]);
  await sim.run(3000);
  expect(a.members).toEqual(['a', 'b', 'c']);
  await sim.call(a, () => a.raft.removeServer('c'));
  await sim.settle(result);
  expect(a.members).toEqual(['a', 'b', 'd']);
});

it('replaces the member at its address if asked to', async () => {
  const { sim, join, succeed } = setUp();
  const { a, c, seeds } = await sim.three();
  await join(await succeed(c, 'd'), seeds, { replace: true });
  expect(a.members).toEqual(['a', 'b', 'd']);
});

it('replaces no member at the same address while a Go server is a member', async () => {
  const { sim, join, succeed } = setUp();
  const { a, c, seeds } = await sim.three();
  const go = await sim.start('go', { serves: 'nothing' });
  await sim.call(a, () => a.raft.addVoter('go', go.address));
  const d = await succeed(c, 'd');
  await expect(join(d, seeds, { replace: true, timeout: 1000 })).rejects.toThrow('a new address');
  await join(await sim.restart(d, 'sim:new'), seeds);
  expect(a.members).toEqual(['a', 'b', 'c', 'd', 'go']);
});

it('does not add a server whose data is of unknown origin', async () => {
  const { sim, join } = setUp();
  const a = await sim.found('a');
  // It has no cluster ID, because it never had a leader.
  const old = await sim.start('old');
  const servers = ['old', 'absent'].map((id) => ({ id, address: `sim:${id}` }));
  await sim.call(old, () => old.raft.bootstrapCluster({ servers }));
  await expect(join(old, [a.address], { timeout: 2000 })).rejects.toThrow('did not become a');
  expect(a.members).toEqual(['a']);
});

it('evicts nobody for a wrong address, or for a member that took it', async () => {
  const { sim, join } = setUp();
  const { a, c, seeds } = await sim.three();
  const d = await sim.joined('d', a);
  await sim.joined('e', a);
  const index = a.raft.status().configurationIndex;
  const fails = (server: RunningServer, reason: string) =>
    expect(join(server, seeds, { timeout: 3000, replace: true })).rejects.toThrow(reason);
  await fails(await sim.start('f', { advertise: c.address }), 'is c, not f');
  expect(a.raft.status().configurationIndex).toBe(index);
  c.host.crash('kill');
  await join(await sim.restart(d, c.address), seeds, { replace: true });
  expect([addressOf(a, 'c'), addressOf(a, 'd')]).toEqual([d.address, c.address]);
});

it('evicts nobody if a server of another cluster has taken the place of the joiner', async () => {
  const { sim, join, succeed } = setUp();
  const { a, c, seeds } = await sim.three();
  const foreign = await sim.found('foreign', { id: 'd' });
  const d = await succeed(c, 'd');
  sim.world.network.redirect(a.address, d.address, foreign.address);
  await expect(join(d, seeds, { timeout: 3000, replace: true })).rejects.toThrow('another cluster');
  expect(a.members).toEqual(['a', 'b', 'c']);
});

it('skips the seeds of another cluster', async () => {
  const { sim, join } = setUp();
  const { a, c } = await sim.three();
  const other = await sim.found('other');
  const moved = await sim.restart(c, 'sim:new');
  await expect(join(moved, [other.address], { timeout: 2000 })).rejects.toThrow('another cluster');
  await join(moved, [other.address, a.address]);
  expect([other.members, addressOf(a, 'c')]).toEqual([['other'], 'sim:new']);
});

it('never follows the stored configuration of a copied directory', async () => {
  const { sim, join } = setUp();
  const { a, c } = await sim.three();
  c.host.crash('kill');
  const copy = await sim.copy(c, 'copy');
  await expect(join(copy, [], { timeout: 5000 })).rejects.toThrow('name no other server');
  expect(addressOf(a, 'c')).toBe(c.address);
});

it('moves neither a running member to its copy, nor a vote to an empty server', async () => {
  const { sim, join } = setUp();
  const { a, c, seeds } = await sim.three();
  const copy = await sim.copy(c, 'copy');
  const inUse = (text: string) => ({ code: 'ERR_ID_IN_USE', message: expect.stringMatching(text) });
  await expect(join(copy, seeds)).rejects.toMatchObject(inUse('still running'));
  copy.host.crash('kill');
  await sim.run(3000);
  c.host.crash('kill');
  const empty = await sim.start('empty', { id: 'c' });
  await expect(join(empty, seeds)).rejects.toMatchObject(inUse('is empty.*members remove sim:a c'));
  expect([a.members, addressOf(a, 'c')]).toEqual([['a', 'b', 'c'], c.address]);
});

it('moves a voter in one step, and waits until it has caught up', async () => {
  const { sim, join } = setUp();
  const { a, c, seeds } = await sim.three();
  c.host.crash('kill');
  await sim.call(a, () => Promise.all(Array.from({ length: 200 }, () => a.apply('x'))));
  const seen = new Set<string>();
  const moved = await sim.restart(c, 'sim:new');
  const { result } = await sim.begin(moved, () => moved.cluster.join(seeds));
  await sim.until(() => seen.add(`${a.members.at(-1)} ${addressOf(a, 'c')}`).has('c sim:new'));
  expect([...seen]).toEqual(['c sim:c', 'c sim:new']);
  await sim.settle(result);
  expect(moved.raft.lastIndex()).toBeGreaterThan(200);
  await join(await sim.restart(moved, 'sim:newer'), seeds);
  expect(addressOf(a, 'c')).toBe('sim:newer');
});

it('does not split the cluster for a copy of a member that is only cut off', async () => {
  const { sim } = setUp();
  const { a, b, c } = await sim.three();
  const copy = await sim.copy(c, 'copy');
  sim.cut([a], [c]);
  sim.cut([copy], [b, c]);
  // A copy that is up to date could win an election on its side, with or without a join.
  await sim.call(a, () => a.apply('newer'));
  const { result } = await sim.begin(copy, () =>
    copy.cluster.join([a.address], { timeout: 9000 }).error(),
  );
  // Any earlier, the quorum check would refuse the move.
  await sim.until(() => addressOf(a, 'c') === copy.address);
  sim.cut([a], [b]);
  const joined = await sim.settle(result);
  const left = await sim.call(a, () => a.apply('left').error());
  const right = await sim.call(b, () => b.apply('right').error());
  expect([joined?.code, left?.code, right]).toEqual(['ERR_TIMEOUT', 'ERR_NOT_APPLIED', null]);
});

it('updates the address of the only server', async () => {
  const { sim, join } = setUp();
  const moved = await sim.restart(await sim.found('a'), 'sim:new');
  await join(moved, []);
  expect(addressOf(moved, 'a')).toBe('sim:new');
});

it('identifies the joiner over a new connection', async () => {
  const { sim, join } = setUp();
  const { a, seeds } = await sim.three();
  const name = 'sim:name';
  const [d, e] = [
    await sim.start('d', { advertise: name }),
    await sim.start('e', { advertise: name }),
  ];
  const point = ({ address }: RunningServer) =>
    sim.world.network.redirect(a.address, name, address);
  point(d);
  await expect(join(e, seeds, { timeout: 1000 })).rejects.toThrow('is d, not e');
  point(e);
  await join(e, seeds, { timeout: 1000 });
  expect(a.members).toEqual(['a', 'b', 'c', 'e']);
});

it('asks for no change after the caller has given up, or the node has stopped', async () => {
  const { sim } = setUp();
  const a = await sim.found('a');
  const b = await sim.start('b');
  const caller = new AbortController();
  const { readIndex } = a.raft;
  vi.spyOn(a.raft, 'readIndex').mockImplementation((timeout) => {
    b.process.deliver(0, () => caller.abort());
    return readIndex.call(a.raft, timeout);
  });
  const { signal } = caller;
  const aborted = await sim.call(b, () => b.cluster.join([a.address], { signal }).error());
  await sim.run(2000);
  expect([aborted?.code, a.members]).toEqual(['ERR_ABORTED', ['a']]);
  const { result } = await sim.begin(b, () => b.cluster.join([]).error());
  await sim.call(b, () => b.raft.shutdown());
  expect((await sim.settle(result))?.code).toBe('ERR_RAFT_SHUTDOWN');
});

it.each(['admin', 'nothing'] as const)('names a leader that serves %s', async (serves) => {
  const { sim, join } = setUp();
  const a = await sim.found('a', { serves });
  const logger = new CapturingLogger();
  const [b, c] = [await sim.start('b'), await sim.start('c', { logger })];
  const maybe = serves === 'nothing' ? 'is a Go server, or ' : '';
  const text = `a at sim:a ${maybe}has not called serveCluster()`;
  await expect(join(b, [a.address], { timeout: 1000 })).rejects.toThrow(text);
  await sim.call(a, () => a.raft.addVoter('b', b.address));
  // A member needs nothing from the leader.
  await join(await sim.restart(b), [a.address]);
  const cause = { code: 'ERR_UNSUPPORTED_PROTOCOL' };
  await expect(join(c, [b.address], { timeout: 3000 })).rejects.toMatchObject({ cause });
  expect(reasons(logger)).toEqual([expect.stringContaining(`the leader ${text}. Add this`)]);
});

/** Restarts a voter whose leader, like a Go server, cannot confirm a join. */
async function restartedUnderPlainLeader() {
  const { sim, join } = setUp();
  const logger = new CapturingLogger();
  const a = await sim.found('a', { serves: 'nothing' });
  const [b, old] = [await sim.start('b'), await sim.start('c')];
  for (const one of [b, old]) await sim.call(a, () => a.raft.addVoter(one.id, one.address));
  await sim.run(1000);
  const c = await sim.restart(old, old.address, { logger });
  return { sim, join, logger, b, c };
}

it('logs no advice for a member that has yet to learn the commit index', async () => {
  const { sim, join, logger, b, c } = await restartedUnderPlainLeader();
  await sim.until(() => c.raft.leader() !== '');
  const status = c.raft.status.bind(c.raft);
  const spy = vi
    .spyOn(c.raft, 'status')
    .mockImplementation(() => ({ ...status(), commitIndex: 0 }));
  await expect(join(c, [b.address], { timeout: 3000 })).rejects.toThrow('is a member');
  spy.mockRestore();
  await join(c, [b.address]);
  expect(reasons(logger)).toEqual([]);
});

it('does not tell a member to add itself while the leader has not contacted it', async () => {
  const { join, logger, b, c } = await restartedUnderPlainLeader();
  vi.spyOn(c.raft, 'leaderWithID').mockReturnValue({ id: '', address: '' });
  await expect(join(c, [b.address], { timeout: 3000 })).rejects.toThrow('a at sim:a');
  expect(reasons(logger)).toEqual([expect.stringContaining('has not contacted this member yet')]);
});
