import { expect, it } from 'vitest';
import { simulatedCLI } from '../../../dev/fixtures/admin/simulated-cli.ts';
import { adminCall } from '../../../dev/sim/cluster/admin-call.ts';
import { aliasOf } from '../../../dev/sim/cluster/aliases.ts';
import { startImported } from '../../../dev/sim/cluster/imported-server.ts';
import { type RunningServer, ScriptedCluster } from '../../../dev/sim/cluster/scripted-cluster.ts';
import { Configuration } from '../../../index.ts';
import { adviceText } from '../../admin/diagnosis/advice.ts';
import { diagnoseCluster } from '../../admin/diagnosis/diagnose.ts';
import { STATUS } from '../../admin/requests/status.ts';
import { findRecoveryBlocker } from '../recovery-checks.ts';
import { queryFormerMembers } from './former-members.ts';
import { type SurveyClient, takeSurvey } from './take-survey.ts';

const CLUSTER = '0123456789abcdef';
const PLAIN = { serves: 'admin' } as const;

/** Returns what `status` says about a missing cluster ID, as `code id: advice`. */
async function findingsAt(sim: ScriptedCluster, { address }: RunningServer) {
  const client: SurveyClient = {
    sleep: () => Promise.reject(new Error('not needed')),
    nowMs: () => 0,
    known: { identity: { clusterID: '', clusterName: '' }, members: [], voters: [] },
    healthCheck: () => Promise.reject(new Error('not needed')),
    async query(to) {
      const response = await adminCall(sim.world, to.address, STATUS, null).then(
        (status) => ({ kind: 'status', status }) as const,
        () => ({ kind: 'unreachable', error: 'refused', isPortClosed: true }) as const,
      );
      return { id: to.id, address: to.address, via: '', response };
    },
  };
  const survey = await sim.settle(takeSurvey(client, address));
  return diagnoseCluster({ ...survey, healthChecks: new Map() })
    .findings.filter(({ code }) => /without-id|peer-rejected|unlisted/.test(code))
    .map(({ code, id, advice }) => `${code} ${id}: ${advice.map(adviceText).join('; ')}`);
}

/** Lets the non-voter c miss the additions of d and e. Then d leads. */
async function missAdditions(clusterID: string, own: string) {
  const sim = new ScriptedCluster();
  const c = await startImported(sim, 'c', { members: 'a c*', clusterID: own, ...PLAIN });
  c.host.crash('kill');
  const a = await startImported(sim, 'a', { members: 'a c*', clusterID, ...PLAIN });
  await sim.until(() => a.host.isLeader);
  const [d, e] = [await sim.start('d', PLAIN), await sim.start('e', PLAIN)];
  for (const { id, address } of [d, e]) await sim.call(a, () => a.raft.addVoter(id, address));
  await sim.call(a, () => a.raft.leadershipTransferToServer(d.id, d.address));
  await sim.until(() => d.host.isLeader);
  return { sim, a, c, d, e };
}

it('names a holder of the ID that refuses its leader, until a transfer', async () => {
  const { sim, a, c: old, d } = await missAdditions('', CLUSTER);
  const c = await sim.restart(old);
  await sim.run(5000);
  for (const asked of [d, c]) {
    expect(await findingsAt(sim, asked)).toEqual([
      expect.stringMatching(/^leader-without-id c: .*transfer sim:d a`; otherwise, reset c/),
    ]);
  }
  // No leader has the cluster ID, so none can confirm a plain reset.
  expect((await findingsAt(sim, d)).join()).toMatch(
    /members remove sim:d c`.*reset --accept-data-loss 0123456789abcdef DIR`/s,
  );
  await sim.call(d, () => d.raft.leadershipTransferToServer(a.id, a.address));
  await sim.until(() => d.raft.clusterID() === CLUSTER);
  expect(await findingsAt(sim, d)).toEqual([]);
});

it('does not announce a second cluster if the refusing member reaches no other', async () => {
  const { sim, a, c: old } = await missAdditions('', CLUSTER);
  a.host.crash('kill');
  const c = await sim.restart(old);
  await sim.run(5000);
  expect(await findingsAt(sim, c)).toEqual([
    expect.stringMatching(/^server-unlisted d: .*status sim:d`, and follow that advice/),
  ]);
});

it('names a member without the ID that refuses its leader, until a known one starts', async () => {
  const { sim, a, c: old, d } = await missAdditions(CLUSTER, '');
  a.host.crash('kill');
  const c = await sim.restart(old);
  await sim.run(5000);
  expect(await findingsAt(sim, d)).toEqual([
    expect.stringMatching(/^member-without-id c: start a, which c knows/),
  ]);
  await sim.restart(a);
  await sim.until(() => c.raft.clusterID() === CLUSTER);
  expect(await findingsAt(sim, d)).toEqual([]);
});

it.each([
  ['a b c', 'sim:b sim:c sim:a', 'reset'],
  ['a b', 'sim:c sim:a', 'recover'],
])('names %s at %s, until they return', async (ids, addresses, lastResort) => {
  const sim = new ScriptedCluster();
  const servers: RunningServer[] = [];
  for (const id of ids.split(' ')) {
    const clusterID = id === 'a' ? CLUSTER : '';
    servers.push(await startImported(sim, id, { members: 'a b c', clusterID, ...PLAIN }));
    servers.at(-1)?.host.crash('kill');
  }
  const restartAt = async (places: readonly string[]) => {
    for (const { host } of servers) host.crash('kill');
    for (const [at, one] of servers.entries()) servers[at] = await sim.restart(one, places[at]);
    await sim.run(10_000);
  };
  const listed = servers.map(({ address }) => address);
  await restartAt(addresses.split(' '));
  for (const asked of servers) {
    expect(await findingsAt(sim, asked)).toEqual([
      expect.stringMatching(`^moved-without-id \\w: restart (\\w) at sim:\\1.*${lastResort}`),
    ]);
  }
  await restartAt(listed);
  expect(servers.filter(({ raft }) => raft.leader() === '')).toEqual([]);
  for (const asked of servers) expect(await findingsAt(sim, asked)).toEqual([]);
});

it("warns before it advises a reset of another cluster's server", async () => {
  const sim = new ScriptedCluster();
  const old = await startImported(sim, 'c', { members: 'a c*', site: 'other-', ...PLAIN });
  old.host.crash('kill');
  const a = await startImported(sim, 'a', { members: 'a c*', clusterID: CLUSTER, ...PLAIN });
  await sim.restart(old, 'sim:c');
  await sim.run(5000);
  expect(await findingsAt(sim, a)).toEqual([
    expect.stringMatching(
      /^member-without-id c: .*if it belongs to another cluster, keep its data/,
    ),
  ]);
});

/** Lets the founder c, which spells the members differently, start once d has joined and leads. */
async function startFounderLate() {
  const sim = new ScriptedCluster();
  const found = async (id: string, spell = (address: string) => address) => {
    const server = await sim.start(id, PLAIN);
    const servers = [...'abc'].map((one) => ({ id: one, address: spell(`sim:${one}`) }));
    await sim.call(server, () => server.raft.bootstrapCluster({ servers }));
    return server;
  };
  const old = await found('c', aliasOf);
  old.host.crash('kill');
  const [a, b, d] = [await found('a'), await found('b'), await sim.start('d', PLAIN)];
  await sim.until(() => a.host.isLeader || b.host.isLeader);
  const leader = a.host.isLeader ? a : b;
  await sim.call(leader, () => leader.raft.addVoter(d.id, d.address));
  await sim.call(leader, () => leader.raft.leadershipTransferToServer(d.id, d.address));
  const c = await sim.restart(old);
  await sim.run(10_000);
  const cli = simulatedCLI(sim);
  return { sim, a, b, c, d, cli };
}

it('advises a transfer if a late founder spells the members differently', async () => {
  const { sim, a, c, d, cli } = await startFounderLate();
  for (const { address } of [c, d]) {
    expect(await cli.status(address)).toMatch(/\nmember-without-id c: .*transfer sim:d a`/);
  }
  await sim.call(d, () => d.raft.leadershipTransferToServer(a.id, a.address));
  await sim.run(2000);
  expect(await cli.status(c.address)).toBe('HEALTHY');
});

it('leads to a recovery if the leader can commit only with that founder', async () => {
  const { sim, a, b, c, d, cli } = await startFounderLate();
  await sim.call(d, () => d.raft.removeServer(a.id));
  for (const { host } of [a, b]) host.crash('kill');
  for (let looks = 0; looks < 3; looks += 1) {
    await sim.run(15_000);
    const advice = await cli.status(d.address);
    expect(advice).toMatch(/\nmember-without-id c: .*quorum-loss.*d has the newest log/);
    expect(advice).not.toContain('reset c');
  }
  const survivor = await sim.request(d, STATUS, null);
  d.host.crash('kill');
  await sim.until(() => c.raft.leader() === '');
  const responses = await cli.run((open) => queryFormerMembers(open, survivor));
  expect(findRecoveryBlocker(survivor, responses)).toBeNull();
});

it('sends the holder of the ID back if both voters have moved, which heals the cluster', async () => {
  const sim = new ScriptedCluster();
  const start = async (id: string, clusterID: string, listed: string) => {
    const members = new Configuration([
      { id: 'a', address: 'sim:a' },
      { id: 'b', address: listed },
    ]);
    return sim.start(`new-${id}`, { id, imports: { members, clusterID } });
  };
  const join = (one: RunningServer) =>
    sim.begin(one, () => one.cluster.join(['sim:new-a', 'sim:new-b', 'sim:b']).error());
  // Only b has stored its own move.
  const [a, b] = [await start('a', '', 'sim:b'), await start('b', CLUSTER, 'sim:new-b')];
  for (const one of [a, b]) await join(one);
  await sim.run(10_000);
  const cli = simulatedCLI(sim);
  expect(await cli.status(a.address)).toMatch(/\nserver-unlisted b: .*status sim:new-b`/);
  expect(await cli.status(b.address)).toMatch(/\nmember-without-id a: .*restart b at sim:b,/);
  await join(await sim.restart(b, 'sim:b'));
  await sim.run(20_000);
  expect(await cli.status(a.address)).toMatch(/^AT RISK\ntoo-few-voters[^\n]*$/);
  expect(a.raft.clusterID()).toBe(CLUSTER);
});

it('stops reporting a rejected sender as soon as the refusal is repaired', async () => {
  const sim = new ScriptedCluster();
  const old = await startImported(sim, 'a', { members: 'a b', ...PLAIN });
  old.host.crash('kill');
  const b = await startImported(sim, 'b', { members: 'a b', clusterID: CLUSTER, ...PLAIN });
  const moved = await sim.restart(b, 'sim:new');
  const a = await sim.restart(old);
  await sim.until(() => a.raft.status().rejectedPeers.length > 0);
  moved.host.crash('kill');
  await sim.run(3000);
  await sim.restart(moved, b.address);
  await sim.until(() => a.raft.clusterID() === CLUSTER);
  expect(await findingsAt(sim, a)).toEqual([]);
});

it("shows a member's refusal, and not the error from when it was down", async () => {
  const { sim, a, c, d } = await missAdditions(CLUSTER, '');
  a.host.crash('kill');
  await sim.run(5000);
  await sim.restart(c);
  await sim.run(15_000);
  const { failure } = d.raft.status().followers.find(({ id }) => id === 'c') ?? {};
  expect(failure?.detail).toContain('does not know "d"');
});

it('sends back a moved voter without the ID that cannot recognize a named one', async () => {
  const sim = new ScriptedCluster();
  const start = (name: string, id: string, clusterID: string, c: string) => {
    const members = new Configuration([
      { id: 'a', address: 'sim:a' },
      { id: 'b', address: 'sim:b' },
      { id: 'c', address: c },
    ]);
    return sim.start(name, { id, imports: { members, clusterID } });
  };
  const join = (one: RunningServer) =>
    sim.begin(one, () => one.cluster.join([one.address, 'sim:c']).error());
  const b = await start('new-b', 'b', '', aliasOf('sim:c'));
  const c = await start('c', 'c', CLUSTER, 'sim:c');
  for (const one of [b, c]) await join(one);
  await sim.run(10_000);
  const advice =
    /\nvoters-moved.*c runs at .*restart b at sim:b, its listed address\. Never.*; see/;
  expect(await simulatedCLI(sim).status(b.address)).toMatch(advice);
  const back = await sim.restart(b, 'sim:b');
  await sim.call(back, () => back.apply('x', 30_000));
});
