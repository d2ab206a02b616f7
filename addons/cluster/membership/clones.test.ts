import { describe, expect, it } from 'vitest';
import { recordingLogger } from '../../../dev/fixtures/core.ts';
import {
  type RunningServer,
  ScriptedCluster,
  type ServerOptions,
} from '../../../dev/sim/cluster/scripted-cluster.ts';
import { RaftState } from '../../../index.ts';
import { STATUS } from '../../admin/requests/status.ts';

/** Without snapshots, every log can be compared with another. */
const WHOLE_LOGS = { config: { snapshotThreshold: 8192 } };

const addressesOf = (servers: readonly RunningServer[]) => servers.map(({ address }) => address);
const listedOn = ({ raft }: RunningServer) => raft.status().members.map(({ address }) => address);
const isLeader = ({ raft }: RunningServer) => raft.state() === RaftState.Leader;

/** Forms a cluster of these voters and the non-voter z, which has one write. */
async function setUp(voterIDs = 'abc', options: ServerOptions = WHOLE_LOGS) {
  const sim = new ScriptedCluster();
  const a = await sim.found('a', options);
  const voters = [a];
  for (const id of voterIDs.slice(1)) voters.push(await sim.joined(id, a, options));
  const z = await sim.start('z', options);
  await sim.call(z, () => z.cluster.join([a.address], { nonvoter: true }));
  await sim.call(a, () => a.apply('shared'));
  await sim.run(100);

  const join = (one: RunningServer, seeds: readonly RunningServer[], timeout = 20_000) =>
    sim.begin(one, () =>
      one.cluster.join(addressesOf(seeds), { nonvoter: one.id === 'z', timeout }).error(),
    );
  async function joinAll(joiners: readonly RunningServer[], seeds = joiners) {
    const joins = [];
    for (const one of joiners) joins.push((await join(one, seeds)).result);
    return sim.settle(Promise.all(joins));
  }
  /** Stops these servers, and starts a copy of each at a new address. */
  async function clone(originals: readonly RunningServer[]) {
    const copies = [];
    for (const { host } of originals) host.crash('kill');
    for (const one of originals) copies.push(await sim.copy(one, `clone-${one.id}`, options));
    return copies;
  }
  async function restart(servers: readonly RunningServer[], prefix?: string) {
    const running = [];
    for (const { host } of servers) host.crash('kill');
    for (const one of servers) running.push(await sim.restart(one, prefix && prefix + one.id));
    return running;
  }
  async function leaderOf(servers: readonly RunningServer[]) {
    await sim.until(() => servers.some(isLeader));
    const leader = servers.find(isLeader) ?? a;
    await sim.call(leader, () => leader.raft.barrier());
    return leader;
  }
  async function write(servers: readonly RunningServer[], command: string, count = 1) {
    const leader = await leaderOf(servers);
    for (let done = 0; done < count; done += 1) await sim.call(leader, () => leader.apply(command));
    await sim.run(500);
    return leader;
  }
  return { sim, voters, z, join, joinAll, clone, restart, leaderOf, write };
}

describe("a clone of the voters leaves the original's non-voter alone", () => {
  it.each(['a', 'ab', 'abc'])('with the voters %s', async (ids) => {
    const { sim, voters, z, joinAll, clone, restart, write } = await setUp(ids);
    const { term } = z.raft.status();
    const staging = await clone(voters);
    expect(await joinAll(staging)).toEqual(staging.map(() => null));
    const leader = await write(staging, 'staging');
    expect(await sim.request(leader, STATUS, null)).toMatchObject({ unfound: ['z'] });
    const members = await sim.call(leader, () => leader.cluster.members());
    expect(members.filter(({ meta }) => meta === null)).toMatchObject([{ id: 'z' }]);
    expect([z.raft.currentTerm(), z.fsm.applied]).toEqual([term, ['shared']]);
    await write(await restart(voters), 'live');
    expect(z.fsm.applied).toEqual(['shared', 'live']);
  });

  it('while its only voter has not called the roll', async () => {
    const { sim, voters, clone } = await setUp('a');
    const staging = await clone(voters);
    await sim.run(2000);
    expect(staging.map(isLeader)).toEqual([false]);
  });

  it('under every later leader, after a restart, and when it removes that member', async () => {
    const { sim, voters, z, joinAll, clone, restart, write } = await setUp();
    const { term } = z.raft.status();
    let staging = await clone(voters);
    await joinAll(staging);
    const first = await write(staging, 'staging');
    const others = staging.filter((one) => one !== first);
    first.host.crash('kill');
    await write(others, 'staging');
    staging = await restart(others);
    const last = await write(staging, 'staging');
    await sim.call(last, () => last.raft.removeServer('z'));
    await sim.run(1000);
    expect([z.raft.currentTerm(), z.fsm.applied]).toEqual([term, ['shared']]);
  });

  it('although it has found a copy of that non-voter', async () => {
    const { sim, voters, z, joinAll, clone, write } = await setUp();
    const copy = await sim.copy(z, 'clone-z');
    const staging = await clone(voters);
    // The copies cannot ask z who it is, but the first heartbeat would arrive.
    for (const { address } of staging) sim.world.network.cut(z.address, address);
    await joinAll(staging, [...staging, copy]);
    sim.world.network.heal();
    await write(staging, 'staging');
    expect(z.fsm.applied).toEqual(['shared']);
  });

  it("and the original's voter whose address that non-voter is given", async () => {
    const { sim, voters, z, joinAll, clone, write } = await setUp();
    z.host.crash('kill');
    const [first = z, ...others] = await clone(voters);
    const staging = [await sim.restart(first, z.address), ...others];
    await joinAll(staging);
    expect(listedOn(await write(staging, 'staging'))).toContain('sim:a');
    const original = await sim.restart(voters[0] ?? z);
    const term = original.raft.currentTerm();
    await sim.run(2000);
    expect([original.raft.currentTerm(), original.raft.leader()]).toEqual([term, '']);
  });
});

describe('the non-voter of a cluster that has moved', () => {
  it.each(['a', 'abc'])('needs nothing if the seeds of %s name it', async (ids) => {
    const { voters, z, joinAll, restart, write } = await setUp(ids);
    const moved = await restart(voters, 'sim:new-');
    await joinAll(moved, [...moved, z]);
    await write(moved, 'later');
    expect(z.fsm.applied).toEqual(['shared', 'later']);
  });

  it.each(['join', 'moved join', 'addNonvoter', 'addVoter'] as const)(
    'returns through %s, also under the next leader',
    async (how) => {
      const { sim, voters, z: old, joinAll, restart, write } = await setUp();
      const moved = await restart(voters, 'sim:new-');
      await joinAll(moved);
      const leader = await write(moved, 'first');
      expect(old.fsm.applied).toEqual(['shared']);
      const z = how === 'moved join' ? await sim.restart(old, 'sim:new-z') : old;
      if (how === 'join' || how === 'moved join') expect(await joinAll([z], moved)).toEqual([null]);
      else await sim.call(leader, () => leader.raft[how]('z', z.address));
      leader.host.crash('kill');
      const others = [...moved.filter((one) => one !== leader), z];
      const next = await write(others, 'second');
      expect(z.fsm.applied).toEqual(['shared', 'first', 'second']);
      expect(await sim.request(next, STATUS, null)).toMatchObject({ unfound: [] });
    },
  );

  it('is reported as missing by a server without serveCluster too', async () => {
    const { sim, voters, joinAll, restart, write } = await setUp();
    const moved = await restart(voters, 'sim:new-');
    await joinAll(moved);
    const leader = await write(moved, 'first');
    const plain = await sim.restart(leader, leader.address, { serves: 'admin' });
    expect(await sim.request(plain, STATUS, null)).toMatchObject({ unfound: ['z'] });
  });

  it('needs nothing if only a minority has moved', async () => {
    const { voters, z, joinAll, restart, write } = await setUp();
    const all = [...(await restart(voters.slice(0, 1), 'sim:new-')), ...voters.slice(1)];
    await joinAll(all);
    await write(all, 'later');
    expect(z.fsm.applied).toEqual(['shared', 'later']);
  });
});

describe("a clone's voter", () => {
  /** Leaves the clone's last voter running beside the other two originals, which are stopped. */
  async function forked(ids = 'abc', elections = 0) {
    const cluster = await setUp(ids);
    const { sim, voters, z, joinAll, clone, restart, write } = cluster;
    z.host.crash('kill');
    let staging = await clone(voters);
    await joinAll(staging);
    for (let count = 0; count < elections; count += 1) {
      staging = await restart(staging);
      await write(staging, 'staging');
    }
    await write(staging, 'staging', 3);
    const { term } = staging[0]?.raft.status() ?? {};
    for (const { host } of staging) host.crash('kill');
    const live = await restart(voters);
    const leader = await write(live, 'live', 8);
    const [gone = leader] = live.filter((one) => one !== leader);
    gone.host.crash('kill');
    const copy = staging.find(({ id }) => id === gone.id) ?? z;
    const stray = await sim.restart(copy);
    return { ...cluster, live: live.filter((one) => one !== gone), gone, leader, stray, term };
  }

  it.each([false, true])('cannot join the original (later changes: %s)', async (hasChanged) => {
    const { sim, live, leader, stray, joinAll } = await forked();
    for (const id of hasChanged ? ['x', 'y'] : []) {
      await sim.call(leader, () => leader.raft.addNonvoter(id, `sim:${id}`));
    }
    const before = listedOn(leader);
    const [error] = await joinAll([stray], live);
    expect(error).toMatchObject({ code: 'ERR_ID_IN_USE' });
    expect(error?.message).toContain('belongs to a copy of the cluster');
    expect(listedOn(leader)).toEqual(before);
  });

  it("rejects the original's entries, although indexes and terms match", async () => {
    const { sim, leader, stray, term } = await forked();
    expect(leader.raft.currentTerm()).toBe(term);
    const { lastIndex } = stray.raft.status();
    await sim.call(leader, () =>
      leader.raft.addVoter(stray.id, stray.address, 0, { unchecked: true }),
    );
    await sim.run(2000);
    expect(stray.raft.status()).toMatchObject({
      lastIndex,
      rejectedPeers: [{ id: leader.id, reason: 'cluster-mismatch' }],
    });
  });

  it.each(['ab', 'abc'])('does not win with a later term while %s restart', async (ids) => {
    const { sim, live, gone, stray, join, restart, write } = await forked(ids, 2);
    // Only the stray could campaign in time.
    const slow = {
      config: { heartbeatTimeout: 5000, electionTimeout: 5000, ...WHOLE_LOGS.config },
    };
    const originals = [];
    for (const { host } of live) host.crash('kill');
    for (const one of live) originals.push(await sim.restart(one, one.address, slow));
    await join(stray, originals, 4000);
    await sim.run(4000);
    expect(isLeader(stray)).toBe(false);
    stray.host.crash('kill');
    const leader = await write([...originals, ...(await restart([gone]))], 'last');
    expect(leader.fsm.applied).toEqual(['shared', ...Array(8).fill('live'), 'last']);
  });
});

it('lets a voter rejoin from an address that only an earlier entry lists', async () => {
  const { sim, voters, joinAll, restart, write } = await setUp();
  let all = [...voters];
  const [late = voters[0]] = all.slice(-1);
  if (late === undefined) throw new Error('expected a voter');
  late.host.crash('kill');
  const leader = await write(all.slice(0, 2), 'missed');
  await sim.call(leader, () =>
    leader.raft.addVoter(late.id, 'sim:elsewhere', 0, { unchecked: true }),
  );
  await write([leader], 'missed');
  all = [...all.slice(0, 2), ...(await restart([late]))];
  expect(await joinAll(all)).toEqual([null, null, null]);
  await write(all, 'last');
  expect(all[2]?.fsm.applied).toEqual(['shared', 'missed', 'missed', 'last']);
});

it('reports no lost entries when a follower compares logs with its leader again', async () => {
  const sim = new ScriptedCluster();
  const { log: logger, lines } = recordingLogger();
  const options = { config: { ...WHOLE_LOGS.config, maxAppendEntries: 4 } };
  const a = await sim.found('a', options);
  await sim.call(a, () => Promise.all(Array.from({ length: 400 }, () => a.apply('early'))));
  const b = await sim.joined('b', a, { ...options, logger });
  await sim.call(a, () => a.raft.leadershipTransfer());
  await sim.call(b, () => b.apply('late'));
  const first = await sim.start('c', options);
  await sim.call(b, () => b.raft.addNonvoter('c', first.address));
  await sim.until(() => first.raft.lastIndex() > 150);
  // The leader must have all acknowledgments, or it would resend entries anyway.
  sim.world.network.cut(b.address, first.address);
  await sim.run(100);
  // The configuration that it is replaying does not list its leader.
  expect(first.members).toEqual(['a']);
  const c = await sim.restart(first);
  sim.world.network.heal();
  await sim.until(() => c.fsm.applied.includes('late'));
  expect(lines.filter((line) => line.includes('lost acknowledged'))).toEqual([]);
});
