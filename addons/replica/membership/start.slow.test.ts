import { describe, expect, it } from 'vitest';
import { Register } from '../../../dev/sim/replica/register.ts';
import {
  type SimulatedReplica,
  SimulatedReplicas,
} from '../../../dev/sim/replica/simulated-replicas.ts';
import { ServerSuffrage } from '../../../raft/configuration.ts';
import { decodeConfiguration } from '../../../raft/configuration-codec.ts';
import { LogType } from '../../../raft/ports/log.ts';

type Member = SimulatedReplica<Register & { version: number }>;

function newReplicas(ids: string, versionOf = (_id: string) => 1) {
  const machine = (id: string) => Object.assign(new Register(), { version: versionOf(id) });
  const config = { maxAppendEntries: 8 };
  const replicas = new SimulatedReplicas({ seed: 1, ids: [...ids], machine, config });
  const write = (one: Member) => replicas.call(one, (node) => node.apply('', 1, 5000));
  const leader = () => replicas.get(replicas.cluster.newestLeader()?.id ?? '');
  return { replicas, write, leader, all: [...ids].map((id) => replicas.get(id)) };
}

async function startCluster(ids: string, versionOf?: (id: string) => number) {
  const fixture = newReplicas(ids, versionOf);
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
    replicas.wipe(a);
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
    replicas.wipe(lost);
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
    replicas.wipe(c);
    replicas.start();
    await replicas.until('an entry', () => Boolean(c.node?.raft?.lastIndex()));
    expect(c.node?.raft?.status().hasData).toBe(false);
    await replicas.allReady();
    expect(c.node?.raft?.status().hasData).toBe(true);
  });

  it('is not removed if join-only voters would then form a majority', async () => {
    const { replicas } = await startCluster('abc');
    const a = replicas.get('a');
    const b = replicas.get('b');
    const c = replicas.get('c');
    for (const id of 'de') replicas.add(id, [c.address]);
    replicas.start();
    await replicas.allReady();
    replicas.wipe(a);
    replicas.start();
    await replicas.until('the node of a', () => Boolean(a.node?.raft));
    replicas.crash(a);
    replicas.wipe(b);
    replicas.start([b]);
    await replicas.run(10_000);
    expect(b.node?.waitingFor).toMatch(
      /would be a majority without b.*start the missing initial voter/,
    );
    replicas.start();
    await replicas.allReady();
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

describe('a voter with older code that replaces its disk', () => {
  async function replacing() {
    const fixture = await startCluster('abc', (id) => (id === 'c' ? 1 : 2));
    const a = fixture.replicas.get('a');
    const c = fixture.replicas.get('c');
    fixture.replicas.wipe(c);
    fixture.replicas.start();
    return { ...fixture, a, c };
  }

  it('keeps the older version active', async () => {
    const { replicas, a, c, write } = await replacing();
    await replicas.allReady();
    await write(c);
    expect(a.node?.versionOf('')).toBe(1);
  });

  it('unpins the version at the next voter change if the leader fails mid-replacement', async () => {
    const { replicas, a, c, write, leader } = await replacing();
    const isRemoved = () => leader().node?.raft?.status().members.length === 2;
    await replicas.until('the removal', isRemoved);
    replicas.lose(c);
    replicas.crash(leader());
    replicas.add('d', [a.address]);
    replicas.start();
    await replicas.allReady();
    await write(a);
    expect(a.node?.versionOf('')).toBe(2);
  });

  it('keeps the older version active if a non-voter joins mid-replacement', async () => {
    const { replicas, a, c, write, leader } = await replacing();
    const isRemoved = () => leader().node?.raft?.status().members.length === 2;
    await replicas.until('the removal', isRemoved);
    replicas.crash(c);
    replicas.crash(leader());
    const worker = replicas.addDisklessWorker('w');
    replicas.start(replicas.replicas.filter((one) => one !== c));
    await replicas.until('the diskless worker', () => worker.isReady && a.isReady);
    await write(a);
    expect(a.node?.versionOf('')).toBe(1);
  });

  it('keeps the older version active until an operator removes it', async () => {
    const { replicas, a, c, write, leader } = await replacing();
    await replicas.until('its node', () => Boolean(c.node?.raft));
    replicas.crash(c);
    await write(a);
    expect(a.node?.versionOf('')).toBe(1);
    await replicas.call(leader(), async ({ raft }) => raft?.removeServer('c'));
    await write(a);
    expect(a.node?.versionOf('')).toBe(2);
  });
});
