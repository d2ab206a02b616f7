import { expect, it } from 'vitest';
import { seededRandom } from '../../../internal/random.ts';
import { Configuration } from '../../../raft/configuration.ts';
import { newWorld } from '../../../testing/sim/world/world.ts';
import { AddressBook } from './address-book.ts';
import { CallHistory } from './call-history.ts';
import { clustersApart } from './clusters-apart.ts';
import { GoneVoters } from './gone-voters.ts';
import { startImported } from './imported-server.ts';
import { plainMajority } from './plain-majority.ts';
import { runCluster } from './run.ts';
import { RunningServer, ScriptedCluster } from './scripted-cluster.ts';
import { Site } from './site.ts';
import { drawPlans } from './site-plan.ts';

it('violates no invariant under random faults', async () => {
  const seen = new Set<string>();
  for (let seed = 1; seed <= 20; seed += 1) {
    const { violation, counts } = await runCluster(seed);
    expect(violation, `seed ${seed}`).toBeNull();
    for (const name of counts.keys()) seen.add(name);
  }
  const moves = ['move', 'mass-move', 'rotation', 'cut at a move', 'refused copy', 'members gone'];
  const faults = ['dead-voter', 'replaced-disk', 'long-pause', 'long-isolate'];
  const changes = ['left', 'restore', 'migrated', 'beside Go'];
  const calls = ['reads', 'writes applied', 'writes not-applied', 'writes unknown'];
  const identity = [
    'taken-address',
    'traded-addresses',
    'founders',
    'aliases',
    'late serveCluster',
  ];
  const all = [...moves, ...faults, ...changes, ...calls, ...identity];
  expect([...seen]).toEqual(expect.arrayContaining(all));
});

it('reproduces a run from its seed, with or without tracing', async () => {
  const traced = await runCluster(1, 100);
  expect(await runCluster(1, 100)).toEqual(traced);
  expect(await runCluster(1)).toEqual({ ...traced, trace: [] });
});

it.each([
  ['admin', false],
  ['cluster', true],
] as const)(
  'finds that a node that serves %s waits for a moving voter: %s',
  async (serves, waits) => {
    const sim = new ScriptedCluster();
    const a = await sim.found('a', {
      serves,
      config: { heartbeatTimeout: 5000, electionTimeout: 5000, leaderLeaseTimeout: 5000 },
    });
    const [b, c] = [await sim.start('b', { serves }), await sim.start('c', { serves })];
    for (const { id, address } of [b, c]) await sim.call(a, () => a.raft.addVoter(id, address));
    const problems: string[] = [];
    const { checker } = sim.world;
    checker.watch(plainMajority(false).watch(checker.facts, (problem) => problems.push(problem)));
    await sim.restart(c, 'sim:moved');
    const { configurationIndex } = a.raft.status();
    await sim.begin(a, () => a.raft.addVoter('c', 'sim:moved').error());
    await sim.until(() => a.raft.status().configurationIndex > configurationIndex);
    sim.cut([a], [b]);
    for (let count = 0; count < 8; count += 1) {
      await sim.begin(a, () => a.raft.apply(new Uint8Array(1)).error());
      await sim.run(50);
    }
    expect(problems.length > 0).toBe(waits);
    expect(a.raft.commitIndex() < a.raft.lastIndex()).toBe(waits);
  },
);

it.each([
  ['', ['c stores staging/1']],
  ['0123456789abcdef', []],
])('finds whether a cluster of "%s" captures a server without an ID', async (clusterID, found) => {
  const sim = new ScriptedCluster();
  const staging = { members: 'a b c', site: 'staging-', clusterID };
  const [a, b] = [await startImported(sim, 'a', staging), await startImported(sim, 'b', staging)];
  const c = await startImported(sim, 'c', { members: 'a b c' });
  const problems = new Set<string>();
  const own = { name: 'prod', hosts: { nodes: [c.host] } };
  const other = { name: 'staging', hosts: { nodes: [a.host, b.host] } };
  sim.world.checker.watch(clustersApart(own, other, (problem) => problems.add(problem)));
  await sim.restart(c, 'sim:staging-c');
  await sim.call(a, () => a.apply('staging/1'));
  await sim.run(2000);
  expect([...problems].slice(0, 1)).toEqual(found);
});

it.each([true, false])(
  'undoes a move that nobody vouches for, if on call: %s',
  async (isOnCall) => {
    const [drawn] = drawPlans(seededRandom(1));
    const plan = { ...drawn, nodes: 2, origin: 'init', hasNonvoter: false } as const;
    const site: Site = new Site(plan, seededRandom(1), {
      addresses: new AddressBook(),
      newWorld: (profile) => ({
        ...newWorld({ seed: 1, profile, rules: [], traceLines: 0 }),
        site: 'sim',
      }),
      async program(host, process) {
        // Only b has the cluster ID, and has stored its own move.
        const [clusterID, address] =
          host.id === 'b' ? ['0123456789abcdef', 'sim:new-b'] : ['', 'sim:b'];
        const members = new Configuration([
          { id: 'a', address: 'sim:a' },
          { id: 'b', address },
        ]);
        const server = await RunningServer.start(host, process, {
          imports: { members, clusterID },
        });
        void server.cluster.join(() => site.hosts.nodes.map((one) => one.address)).error();
        return server;
      },
    });
    for (const host of site.hosts.nodes) host.address = `sim:new-${host.id}`;
    site.operator.isOnCall = isOnCall;
    site.operator.start();
    site.hosts.start();
    site.hosts.endFaults();
    expect(await site.hosts.until(() => site.hasAgreed(), 40_000)).toBe(isOnCall);
  },
);

it('excuses a voter that was named as gone from one election and its move', () => {
  const gone = new GoneVoters();
  const end = gone.name(['c']);
  gone.elected(2);
  end();
  gone.elected(3);
  expect([gone.excusedIn(2), gone.excusedIn(3)]).toEqual([['c'], []]);
  gone.reconfigured(2);
  expect(gone.excusedIn(2)).toEqual([]);
});

it('reports each kind of wrong history', () => {
  const rules: string[] = [];
  const history = new CallHistory((rule) => rules.push(rule));
  history.applied('a', 1);
  history.write('a')('applied', 1);
  history.read('stale')(0);
  history.write('a')('applied', 2);
  history.applied('b', 1);
  history.applied('a', 2);
  history.write('b')('not-applied', undefined);
  expect(rules).toEqual([
    'linearizable',
    'own-response',
    'one-order',
    'at-most-once',
    'accurate-outcomes',
  ]);
});
