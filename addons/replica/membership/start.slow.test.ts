import { describe, expect, it } from 'vitest';
import { Register } from '../../../dev/sim/replica/register.ts';
import {
  type SimulatedReplica,
  SimulatedReplicas,
} from '../../../dev/sim/replica/simulated-replicas.ts';
import { ServerSuffrage } from '../../../raft/configuration.ts';
import { decodeConfiguration } from '../../../raft/configuration-codec.ts';
import { LogType } from '../../../raft/ports/log.ts';

type Member = SimulatedReplica<Register>;

function newReplicas(ids: string) {
  const machine = () => new Register();
  const config = { maxAppendEntries: 8 };
  const replicas = new SimulatedReplicas({ seed: 1, ids: [...ids], machine, config });
  const write = (one: Member) => replicas.call(one, (node) => node.apply('', 1, 5000));
  const leader = () => replicas.get(replicas.cluster.newestLeader()?.id ?? '');
  return { replicas, write, leader, all: [...ids].map((id) => replicas.get(id)) };
}

async function startCluster(ids: string) {
  const fixture = newReplicas(ids);
  fixture.replicas.start();
  await fixture.replicas.allReady();
  await fixture.write(fixture.replicas.get('a'));
  return fixture;
}

/** Lists each configuration in a replica's log, with voters in uppercase. */
async function configurationsOf({ node }: Member): Promise<string[]> {
  const { logs } = node?.raft?.access.dependencies ?? expect.unreachable();
  const found: string[] = [];
  for (let index = 1; index <= (await logs.lastIndex()); index += 1) {
    const { type, data } = await logs.getLog(index);
    if (type !== LogType.LogConfiguration || data === null) continue;
    const { servers } = decodeConfiguration(data);
    const shown = servers.map(({ id, suffrage }) =>
      suffrage === ServerSuffrage.Voter ? id.toUpperCase() : id,
    );
    found.push(shown.join(''));
  }
  return found;
}

describe('a new cluster', () => {
  it('starts with one voter and adds each other initial voter as a non-voter first', async () => {
    const { replicas } = await startCluster('ab');
    expect(await configurationsOf(replicas.get('a'))).toEqual(['A', 'Ab', 'AB']);
  });

  it('rejects commands, reads and new replicas while an initial voter is missing', async () => {
    const { replicas, write } = newReplicas('abc');
    const a = replicas.get('a');
    const b = replicas.get('b');
    const c = replicas.get('c');
    const d = replicas.add('d', [a.address]);
    replicas.start();
    await replicas.until('the first Raft node', () => Boolean(a.node?.raft));
    replicas.crash(c);
    await expect(write(a)).rejects.toThrow();
    await expect(replicas.call(b, (node) => node.sync(1000))).rejects.toThrow('start c');
    expect([a.isReady, b.isReady, d.node?.raft]).toEqual([false, false, null]);
    replicas.start();
    await replicas.allReady();
    await write(d);
  });
});

describe('an empty replica', () => {
  it('ignores a leader that dials its address', async () => {
    const { replicas, write } = await startCluster('abc');
    const { address } = replicas.get('c');
    replicas.lose(replicas.get('c'));
    const x = replicas.add('x', null, address);
    const y = replicas.add('y', null);
    for (const one of [x, y])
      one.peers = new Map([
        ['x', address],
        ['y', replicas.addressOf('y')],
      ]);
    replicas.start();
    await replicas.init(x);
    await replicas.allReady();
    await write(replicas.get('a'));
    expect(x.node?.clusterID).not.toBe(replicas.get('a').node?.clusterID);
    expect(await configurationsOf(x)).toEqual(['X', 'Xy', 'XY']);
  });

  it('cannot rejoin a two-voter cluster, and cites the quorum loss runbook', async () => {
    const { replicas } = await startCluster('ab');
    const b = replicas.get('b');
    replicas.wipe(b);
    replicas.start();
    await replicas.run(20_000);
    expect(b.node?.raft).toBeNull();
    expect(b.node?.waitingFor).toMatch(/running and reachable.*#recovering-from-quorum-loss/);
  });

  it("does not elect a stale peer that missed a third voter's promotion and later writes", async () => {
    const { replicas, write } = await startCluster('ab');
    const a = replicas.get('a');
    const b = replicas.get('b');
    const c = replicas.add('c', [a.address, b.address]);
    replicas.start();
    const hasVote = () => a.node?.raft?.status().members[2]?.suffrage === ServerSuffrage.Voter;
    await replicas.until('the promotion entry', hasVote);
    replicas.crash(b);
    await replicas.until('a third voter', () => c.isReady);
    await write(a);
    replicas.crash(c);
    replicas.replaceDisk(a);
    replicas.start([a, b]);
    await replicas.run(20_000);
    expect(b.node?.raft?.status().members[2]?.suffrage).toBe(ServerSuffrage.Nonvoter);
    expect([a.node?.raft, b.node?.raft?.leader()]).toEqual([null, '']);
    replicas.start();
    await replicas.allReady();
    expect([a, b, c].map(({ machine }) => machine?.commands.length)).toEqual([2, 2, 2]);
  });

  it('is not admitted by a leader that has lost quorum', async () => {
    const { replicas, leader } = await startCluster('abc');
    const old = leader();
    for (const one of replicas.replicas) if (one !== old) replicas.crash(one);
    const d = replicas.add('d', [old.address]);
    replicas.start([d]);
    await replicas.run(10_000);
    expect(d.node?.raft).toBeNull();
  });

  it('does not vote for a stale server that still lists its ID as a voter', async () => {
    const { replicas, leader, write, all } = await startCluster('abc');
    const [paused, lost] = all.filter((one) => one !== leader());
    if (!paused || !lost) throw new Error('expected two followers');
    replicas.crash(paused);
    const later = ['d', 'e'].map((id) => replicas.add(id, [leader().address]));
    replicas.start(later);
    await replicas.until('two more voters', () => later.every(({ isReady }) => isReady));
    await write(leader());
    replicas.replaceDisk(lost);
    replicas.start([lost]);
    await replicas.until('its node', () => Boolean(lost.node?.raft));
    for (const one of replicas.replicas) replicas.crash(one);
    replicas.start([paused, lost]);
    await replicas.run(30_000);
    expect([paused, lost].map(({ node }) => node?.raft?.leader())).toEqual(['', '']);
  });

  it('reports hasData: false until its log contains its admission entry', async () => {
    const { replicas, write } = await startCluster('abc');
    const c = replicas.get('c');
    for (let count = 0; count < 20; count += 1) await write(c);
    replicas.replaceDisk(c);
    replicas.start();
    await replicas.until('an entry', () => Boolean(c.node?.raft?.lastIndex()));
    expect(c.node?.raft?.status().hasData).toBe(false);
    await replicas.allReady();
    expect(c.node?.raft?.status().hasData).toBe(true);
  });

  it("is refused under a voter's ID, until the operator removes the member", async () => {
    const { replicas, leader } = await startCluster('abc');
    const c = replicas.get('c');
    const index = leader().node?.raft?.getConfiguration().index();
    replicas.wipe(c);
    replicas.start();
    await replicas.run(5000);
    expect(c.node).toMatchObject({ raft: null, waitCodes: ['ERR_EMPTY_VOTER'] });
    expect(leader().node?.raft?.getConfiguration().index()).toBe(index);
    await replicas.removeEmptyVoter(c);
    await replicas.allReady();
    expect(c.machine?.commands).toHaveLength(1);
  });

  it('keeps running if the notice of that removal arrives after it has joined', async () => {
    const { replicas, leader } = await startCluster('abc');
    const c = replicas.get('c');
    const index = leader().node?.raft?.getConfiguration().index() ?? 0;
    replicas.wipe(c);
    replicas.start();
    await replicas.removeEmptyVoter(c);
    await replicas.allReady();
    const member = { id: 'c', address: c.address };
    await replicas.call(leader(), ({ membership }) => membership.dismiss(member, index, 5000));
    await replicas.run(1000);
    expect(c.isReady).toBe(true);
  });

  it("is refused without waiting for a probe of the voter's old address", async () => {
    const { replicas, leader } = await startCluster('abc');
    replicas.get('c').process?.pause();
    const empty = replicas.add('c', [leader().address], 'sim:elsewhere');
    replicas.start([empty]);
    await replicas.run(300);
    expect(empty.node?.waitCodes).toEqual(['ERR_EMPTY_VOTER']);
  });

  it('is refused if its ID becomes a voter during the probe of the old address', async () => {
    const { replicas, leader } = await startCluster('abc');
    const old = Object.assign(replicas.add('d', [leader().address]), { isVoter: false });
    replicas.start();
    await replicas.allReady();
    old.process?.pause();
    const empty = replicas.add('d', [leader().address], 'sim:elsewhere');
    replicas.start([empty]);
    await replicas.run(300);
    await replicas.call(leader(), async ({ raft }) =>
      raft?.addVoter('d', old.address, 0, { unchecked: true }),
    );
    await replicas.run(15_000);
    expect(empty.node).toMatchObject({ raft: null, waitCodes: ['ERR_EMPTY_VOTER'] });
  });

  it('asks for a new invitation if it crashed before learning of any member', async () => {
    const { replicas } = await startCluster('abc');
    const d = replicas.add('d', []);
    replicas.start();
    await replicas.until('its port', () => d.node !== null);
    await replicas.call(
      d,
      async ({ membership }) => void membership.join('sim:a', 0).catch(String),
    );
    await replicas.until('its node', () => Boolean(d.node?.raft));
    replicas.crash(d);
    await replicas.run(20_000);
    replicas.start();
    await replicas.run(5000);
    expect(d.node?.waitingFor).toMatch("call join('sim:d') on a member");
  });
});
