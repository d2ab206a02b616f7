import { describe, expect, it } from 'vitest';
import { simulatedCLI } from '../../../dev/fixtures/admin/simulated-cli.ts';
import { aliasOf } from '../../../dev/sim/cluster/aliases.ts';
import { ScriptedCluster, type ServerOptions } from '../../../dev/sim/cluster/scripted-cluster.ts';
import { Configuration } from '../../../index.ts';
import type { SimNode } from '../../../testing/sim/world/sim-node.ts';

const PLAIN = { serves: 'admin' } as const;

/** Forms a cluster that a leads, of nodes without `serveCluster`. */
async function form(others: Record<string, ServerOptions>, spell = (address: string) => address) {
  const sim = new ScriptedCluster();
  const a = await sim.found('a', PLAIN);
  await sim.call(a, () => a.raft.addVoter(a.id, spell(a.address)));
  const followers = [];
  for (const [id, options] of Object.entries(others)) {
    const server = await sim.start(id, options);
    await sim.call(a, () => a.raft.addVoter(id, spell(server.address)));
    followers.push(server);
  }
  await sim.run(1000);
  return { sim, a, followers, cli: simulatedCLI(sim) };
}

describe('a leader that has moved', () => {
  async function moveLeader(others: Record<string, ServerOptions>) {
    const { sim, a: old, followers, cli } = await form(others);
    for (const { host } of followers) host.crash('kill');
    // The longest log wins the next election.
    await sim.call(old, () => old.apply('x', 100).error().then(String));
    const a = await sim.restart(old, 'sim:new');
    for (const one of followers.slice(0, 1)) await sim.restart(one);
    await sim.until(() => a.host.isLeader);
    await sim.run(2000);
    return { sim, a, cli };
  }

  it.each([
    ['itself', {}, 'sim:new'],
    ['its only follower', { b: PLAIN, c: PLAIN }, 'sim:b'],
  ])('is found through %s, and gets its address updated', async (_, others, asked) => {
    const { sim, a, cli } = await moveLeader(others);
    const before = await cli.status(asked);
    expect(before).toMatch(/^AT RISK\nleader-moved a: .*members add sim:new a sim:new`/);
    expect(before).not.toMatch(/health-check-failed|recover/);
    await sim.call(a, () => a.raft.addVoter(a.id, a.address));
    expect(await cli.status(asked)).not.toMatch(/leader-moved|link-broken/);
  });

  it('is not taken for dead if only the CLI cannot reach it', async () => {
    const { sim, cli } = await moveLeader({ b: PLAIN, c: PLAIN });
    sim.world.network.cut('sim:operator', 'sim:new');
    expect(await cli.status('sim:b')).toMatch(/^UNKNOWN\nserver-unlisted a: /);
  });
});

it('does not take an alias of a running or stopped leader for a move', async () => {
  const { sim, a, followers, cli } = await form({ b: PLAIN, c: PLAIN }, aliasOf);
  for (const asked of ['sim:a', 'sim:b']) expect(await cli.status(asked)).toBe('HEALTHY');
  for (const { host } of [a, ...followers.slice(1)]) host.crash('kill');
  expect(await cli.status('sim:b')).toMatch(/^DOWN\nserver-down a/);
  await sim.run(10_000);
  expect(await cli.status('sim:b')).toMatch(/^DOWN\nserver-down a/);
});

it('finds a broken link to a Go follower, without which no next leader is elected', async () => {
  const { sim, followers, cli } = await form({ b: PLAIN, c: { serves: 'go' } });
  expect(await cli.status('sim:a')).toBe('HEALTHY');
  sim.cut(followers.slice(0, 1), followers.slice(1));
  expect(await cli.status('sim:a')).toMatch(/^AT RISK\nlink-broken /);
  // The same holds if the CLI reaches that follower only through the leader.
  sim.world.network.cut('sim:operator', 'sim:b');
  expect(await cli.status('sim:a')).toMatch(/^AT RISK\nlink-broken /);
});

it('advises the removal of a lost member whose name leads to another member', async () => {
  const { sim, a, cli } = await form({ b: PLAIN, c: PLAIN }, aliasOf);
  for (const host of sim.hosts.nodes.filter(({ id }) => id === 'c')) sim.hosts.lose(host, 'kill');
  const d = await sim.start('d', PLAIN, (host) => {
    host.address = 'sim:c';
  });
  await sim.call(a, () => a.raft.addVoter(d.id, d.address));
  await sim.run(4000);
  expect(await cli.status(a.address)).toMatch(/\nserver-id-mismatch c: .*members remove \S+ c`/);
});

it.each([
  ['a common member', 'sim:c', /^UNKNOWN\nserver-unlisted d: .*status sim:a`/],
  ['no common member', 'sim:elsewhere', /^(?!.*server-unlisted)/s],
])(
  "judges a newer server at a member's address, without cluster IDs, by %s",
  async (_, listed, expected) => {
    const sim = new ScriptedCluster();
    const imports = (addresses: Record<string, string>) => ({
      members: new Configuration(
        Object.entries(addresses).map(([id, address]) => ({ id, address })),
      ),
      clusterID: '',
    });
    // The absent z keeps the cluster from getting an ID.
    const current = imports({ d: 'sim:a', c: listed, z: 'sim:z' });
    const stale = imports({ a: 'sim:a', b: 'sim:b', c: 'sim:c' });
    const place = (address: string) => (host: SimNode) => {
      host.address = address;
    };
    const c = await sim.start('c', { ...PLAIN, imports: current }, place(listed));
    const d = await sim.start('d', { ...PLAIN, imports: current }, place('sim:a'));
    await sim.until(() => c.host.isLeader || d.host.isLeader);
    await sim.run(500);
    c.host.crash('kill');
    const b = await sim.start('b', { ...PLAIN, imports: stale });
    sim.cut([b], [d]);
    await sim.run(2000);
    expect(await simulatedCLI(sim).status(b.address)).toMatch(expected);
  },
);

it('sends a moved voter back if only Go servers could name the leader', async () => {
  const { sim, a, followers, cli } = await form({ b: { serves: 'go' }, c: { serves: 'go' } });
  a.host.crash('kill');
  await sim.until(() => followers.some(({ host }) => host.isLeader));
  const moved = await sim.restart(a, 'sim:new');
  await sim.run(2000);
  expect(await cli.status(moved.address)).toMatch(/\nquorum-unknown.*restart a at sim:a,/);
  await sim.restart(moved, 'sim:a');
  await sim.run(6000);
  expect(await cli.status('sim:a')).toBe('HEALTHY');
});

it('sends moved voters back if the longest log is on a node without serveCluster', async () => {
  const { sim, a, followers, cli } = await form({ b: {}, c: {} });
  for (const { host } of followers) host.crash('kill');
  await sim.call(a, () => a.apply('x', 100).error().then(String));
  const seeds = [a.address, 'sim:new-b', 'sim:new-c'];
  for (const old of followers) {
    const moved = await sim.restart(old, `sim:new-${old.id}`);
    await sim.begin(moved, () => moved.cluster.join(seeds).error());
  }
  await sim.run(5000);
  expect(await cli.status('sim:new-b')).toMatch(/\nvoters-moved.*every voter.*restart b at sim:b,/);
  for (const old of followers) await sim.restart(old, old.address);
  await sim.until(() => a.host.isLeader);
});
