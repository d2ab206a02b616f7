import { expect, it } from 'vitest';
import { newGossipNode } from '../../../addons/gossip/core/node.ts';
import { step } from '../../../addons/gossip/core/step.ts';
import { MEMBERLIST_VERSIONS, SERF_VERSIONS } from '../../../addons/gossip/core/versions.ts';
import type { AliveMessage } from '../../../addons/gossip/messages.ts';
import { encodeTags } from '../../../addons/gossip/tags.ts';
import type { PacketMessage } from '../../../addons/gossip/wire/packet.ts';
import { seededRandom } from '../../../internal/random.ts';
import { HEALTHY_NETWORK } from '../../../testing/sim/network/conditions.ts';
import type { Member } from './gossip-cluster.ts';
import { findDisagreement } from './invariants.ts';
import { ScriptedCluster } from './scripted-cluster.ts';
import { SIMULATED_CONFIG } from './sim-member.ts';

const HOUR_MS = 3_600_000;

function alive(node: string, incarnation: number, vsn = SERF_VERSIONS): AliveMessage {
  const addr = Uint8Array.of(10, 0, 0, 99);
  return { kind: 'alive', node, incarnation, addr, port: 7946, meta: encodeTags({}), vsn };
}

function suspect({ name, node }: Member, from: string): PacketMessage {
  return { kind: 'suspect', node: name, incarnation: node.self.incarnation, from };
}

function permutations<T>(items: readonly T[]): T[][] {
  if (items.length === 0) return [[]];
  return items.flatMap((item, i) =>
    permutations(items.toSpliced(i, 1)).map((rest) => [item, ...rest]),
  );
}

/** Returns the status and incarnation that a node holds for `x` after receiving `messages`. */
function statusAfter(messages: readonly PacketMessage[]): string {
  const self = { ...alive('self', 1), name: 'self', addr: Uint8Array.of(10, 0, 0, 1) };
  const node = newGossipNode(SIMULATED_CONFIG, seededRandom(1), self);
  const packet = [alive('x', 1), ...messages];
  step(node, { kind: 'packet', from: self, messages: packet }, { ms: 0, wallMs: 0 }, []);
  const member = node.members.get('x');
  return `${member?.status} ${member?.incarnation}`;
}

/** Starts a cluster; the first two members are the actors of most scenarios. */
async function cluster(seed: number, size: number, config = SIMULATED_CONFIG) {
  const sim = new ScriptedCluster(seed);
  const members = await sim.startMany(size, { config });
  await sim.run(5000);
  const [first, second] = members;
  return { sim, members, first, second, seeds: [first.gossip.address] };
}

/** Returns the names that any member has reported as failed. */
function failed({ told }: ScriptedCluster): string[] {
  return [...new Set(told.flatMap(({ change, name }) => (change === 'peer_failed' ? name : [])))];
}

it.each([
  { incarnation: 2, expected: 'dead 2' },
  { incarnation: 3, expected: 'alive 3' },
])('reaches "$expected" regardless of message order', (row) => {
  const messages: PacketMessage[] = [
    alive('x', row.incarnation),
    { kind: 'suspect', node: 'x', incarnation: 2, from: 'y' },
    { kind: 'dead', node: 'x', incarnation: 2, from: 'y' },
  ];
  for (const order of permutations(messages)) {
    expect(statusAfter([...order, ...order]), `${order.map(({ kind }) => kind)}`).toBe(
      row.expected,
    );
  }
});

it('lets a member rejoin after its previous process refuted 100 accusations', async () => {
  const { sim, first, second, seeds } = await cluster(1, 3);
  for (let i = 0; i < 100; i += 1) sim.forge(second, suspect(second, first.name));
  await sim.run(5000);
  second.machine.crash('kill');
  await sim.run(30_000);
  const { node } = await sim.start({ name: 'm1', seeds }, second.machine);
  expect(first.node.members.get('m1')?.incarnation).toBeGreaterThan(node.self.incarnation + 50);
  await sim.waitForConvergence(3000);
  expect(sim.count('peer_alive', 'm1')).toBe(2);
});

it('marks no member as failed after a 20 s partition heals', async () => {
  for (const seed of [1, 2, 3]) {
    const { sim, members } = await cluster(seed, 20);
    sim.isolate(members.slice(10));
    await sim.run(20_000);
    expect(failed(sim)).not.toEqual([]);
    sim.world.network.heal();
    sim.told.length = 0;
    await sim.waitForConvergence(60_000);
    await sim.run(30_000);
    expect(failed(sim)).toEqual([]);
  }
});

it.each([1000, 5000, 20_000])(
  'marks no other member as failed after a process pauses for %i ms',
  async (ms) => {
    for (let seed = 0; seed < 4; seed += 1) {
      const { sim, members, first, second } = await cluster(seed, 10);
      // A suspicion begins, and its refutation arrives while the process is paused.
      const messages = ['m2', 'm3', 'm4'].map((from) => suspect(members.at(-1) ?? first, from));
      for (const member of [first, second]) sim.forge(member, ...messages);
      second.process.pause();
      await sim.run(ms);
      second.process.resume();
      await sim.waitForConvergence(60_000);
      await sim.run(30_000);
      expect(failed(sim).filter((name) => name !== second.name)).toEqual([]);
    }
  },
);

it('tolerates a single link failure by probing indirectly', async () => {
  const { sim, first, second } = await cluster(1, 5);
  sim.world.network.cut(first.address, second.address);
  sim.world.network.cut(second.address, first.address);
  await sim.run(300_000);
  expect(failed(sim)).toEqual([]);
  expect(sim.decisions).toEqual([]);
});

it('detects a dead member even if another member reuses its address', async () => {
  const { sim, second, seeds } = await cluster(1, 3);
  second.machine.crash('kill');
  await sim.start({ name: 'new', seeds }, second.machine);
  await sim.run(40_000);
  expect(sim.count('peer_failed', 'm1')).toBeGreaterThanOrEqual(2);
  expect(failed(sim)).toEqual(['m1']);
});

it('reports a leaving member as left, not failed, while its updates are in flight', async () => {
  for (let seed = 0; seed < 50; seed += 1) {
    const sim = new ScriptedCluster(seed);
    const [first, { gossip, machine, node, process }] = await sim.startMany(5);
    await sim.run(10);
    sim.world.network.conditions = { ...HEALTHY_NETWORK, maxDelayMs: 300 };
    await sim.run(3000);
    gossip.setTags({ version: '2' });
    void gossip.leave().then(() => machine.crash('kill'));
    // The runtime may rejoin its seeds in the meantime.
    const join = (): void => void gossip.join([first.gossip.address]).catch(() => {});
    process.setTimer(400 + 12 * seed, join);
    await sim.run(45_000);
    expect([node.leaving, sim.count('peer_left', 'm1'), failed(sim)], `seed ${seed}`).toEqual([
      'done',
      4,
      [],
    ]);
  }
});

it.each([
  { after: 'its owner left', leaves: true, reclaimMs: 0, minMs: 0, maxMs: 2000 },
  { after: 'its owner crashed', leaves: false, reclaimMs: 0, minMs: 30_000, maxMs: 90_000 },
  { after: 'a short reclaim time', leaves: false, reclaimMs: 1000, minMs: 0, maxMs: 45_000 },
])('accepts a known name at a new address after $after', async (row) => {
  const config = { ...SIMULATED_CONFIG, deadNodeReclaimTime: row.reclaimMs };
  const { sim, second, seeds } = await cluster(3, 3, config);
  if (row.leaves) void second.gossip.leave();
  await sim.run(5000);
  second.machine.crash('kill');
  await sim.start({ name: second.name, config, seeds });
  const tookMs = await sim.runUntil(() => findDisagreement(sim.members) === null, row.maxMs);
  expect(tookMs).toBeGreaterThanOrEqual(row.minMs);
  expect(tookMs).toBeLessThanOrEqual(row.maxMs);
  expect(sim.count('peer_alive', 'm1')).toBe(2);
});

it('rejects a member with incompatible protocol versions and does not gossip about it', async () => {
  const { sim, seeds } = await cluster(1, 3);
  const odd = await sim.start({ name: 'odd', vsn: MEMBERLIST_VERSIONS });
  await Promise.all([
    expect(odd.gossip.join(seeds)).rejects.toThrow(
      /delegate 0 \(supports 0-0\).*delegate 5 \(supports 2-5\)/,
    ),
    sim.run(5000),
  ]);
  expect(sim.count('new_peer', 'odd')).toBe(0);
  odd.machine.crash('kill');
  await sim.start({ name: 'next', seeds });
  await sim.waitForConvergence(5000);
  expect(statusAfter([alive('x', 5, MEMBERLIST_VERSIONS)])).toBe('alive 1');
});

it('reconnects without seeds after an hour-long partition', async () => {
  const sim = new ScriptedCluster(1);
  const first = await sim.start({ name: 'a' });
  for (const name of ['b', 'c', 'd']) {
    const { gossip } = await sim.start({ name });
    void gossip.join([first.gossip.address]);
  }
  await sim.waitForConvergence(5000);
  sim.isolate(sim.members.slice(2));
  await sim.run(HOUR_MS);
  sim.world.network.heal();
  await sim.waitForConvergence(2 * SIMULATED_CONFIG.pushPullInterval);
});
