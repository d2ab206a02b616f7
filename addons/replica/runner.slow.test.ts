import { describe, expect, it } from 'vitest';
import { Register } from '../../dev/sim/replica/register.ts';
import { SimulatedReplicas } from '../../dev/sim/replica/simulated-replicas.ts';
import { RaftState } from '../../raft/state.ts';
import type { StateMachine } from './commands/state-machine.ts';

const IDS = ['a', 'b', 'c'];

function newReplicas(seed = 1, ids = IDS, machines?: () => Record<string, StateMachine>) {
  const more = machines === undefined ? {} : { machines };
  return new SimulatedReplicas({ seed, ids, machine: () => new Register(), ...more });
}

async function startCluster(seed = 1, ids = IDS) {
  const replicas = newReplicas(seed, ids);
  replicas.start();
  await replicas.allReady();
  return replicas;
}

const isLeader = ({ node }: { node: { raft: { state(): RaftState } | null } | null }) =>
  node?.raft?.state() === RaftState.Leader;

describe('cluster bootstrap', () => {
  it('forms one cluster for every staggered start order', async () => {
    const orders = [0, 1, 2].flatMap((a) =>
      [0, 1, 2].filter((b) => b !== a).map((b) => [a, b, 3 - a - b]),
    );
    for (const [seed, order] of orders.entries()) {
      const replicas = newReplicas(seed + 1);
      for (const position of order) {
        const replica = replicas.replicas[position];
        if (replica !== undefined) replicas.start([replica]);
        await replicas.run(700);
      }
      await replicas.allReady();
      const ids = replicas.replicas.map(({ node }) => node?.raft?.stats());
      expect(new Set(ids.map(({ cluster_id: id } = {}) => id)).size).toBe(1);
    }
  });

  it('reports the missing peer and stays live but not ready until it starts', async () => {
    const replicas = newReplicas();
    const a = replicas.get('a');
    const b = replicas.get('b');
    const c = replicas.get('c');
    replicas.start([a, b]);
    await replicas.run(10_000);
    expect(a.node).toMatchObject({ isReady: false, isLive: true, raft: null });
    expect(a.node?.waitingFor).toMatch(/dial tcp sim:c: connection refused/);
    const waiting = replicas.call(b, (node) => node.apply('', 'early', 60_000));
    replicas.start([c]);
    expect(await waiting).toBe(1);
  });

  it('forms a single-replica cluster when peers lists only that replica', async () => {
    const one = newReplicas(1, ['a']);
    one.start();
    await one.allReady();
    expect(one.get('a').node?.raft?.getConfiguration().configuration().servers).toHaveLength(1);
  });
});

describe('a replica that lost its disk', () => {
  it('rejoins and recovers its state from the cluster', async () => {
    const replicas = await startCluster();
    for (const id of IDS) {
      await replicas.call(replicas.get('a'), (node) => node.apply('', `before ${id}`, 10_000));
      replicas.replaceDisk(replicas.get(id));
      await replicas.run(500);
      replicas.start();
      await replicas.allReady();
      const { machine } = replicas.get(id);
      expect(machine?.commands.at(-1)).toBe(`before ${id}`);
    }
  });

  it('recovers even if the leader loses power before responding', async () => {
    for (let delayMs = 1; delayMs <= 20; delayMs += 1) {
      const replicas = await startCluster();
      const leader = replicas.replicas.find(isLeader);
      const victim = replicas.replicas.find((replica) => replica !== leader);
      if (leader === undefined || victim === undefined) throw new Error('expected a leader');
      replicas.replaceDisk(victim);
      replicas.start();
      await replicas.run(delayMs);
      replicas.crash(leader, 'power-loss');
      replicas.start();
      await replicas.until(`all ready after ${delayMs} ms`, () =>
        replicas.replicas.every(({ isReady }) => isReady),
      );
    }
  });

  it('does not vote for a replica that lacks the latest writes', async () => {
    const replicas = await startCluster();
    const a = replicas.get('a');
    const b = replicas.get('b');
    const c = replicas.get('c');
    replicas.isolate(c);
    await replicas.run(1000);
    await replicas.call(a, (node) => node.apply('', 'last', 10_000));
    replicas.crash(a);
    replicas.replaceDisk(b);
    replicas.network.heal();
    replicas.start([b]);
    await replicas.run(5000);
    expect(replicas.replicas.some(isLeader)).toBe(false);
    replicas.start([a]);
    await replicas.allReady();
    await replicas.call(c, (node) => node.sync(10_000));
    expect(c.machine?.commands).toEqual(['last']);
  });

  it('does not start its Raft node until its removal is committed', async () => {
    const config = { heartbeatTimeout: 5000, electionTimeout: 5000, leaderLeaseTimeout: 5000 };
    const machine = () => new Register();
    const replicas = new SimulatedReplicas({ seed: 1, ids: IDS, config, machine });
    replicas.start();
    await replicas.allReady();
    const [lost, other] = replicas.replicas.filter((replica) => !isLeader(replica));
    if (lost === undefined || other === undefined) throw new Error('expected a leader');
    replicas.crash(other);
    replicas.replaceDisk(lost);
    for (let start = 0; start < 2; start += 1) {
      replicas.crash(lost);
      replicas.start([lost]);
      await replicas.run(1000);
      expect(lost.node).toMatchObject({ raft: null, isLive: true });
    }
    replicas.start();
    await replicas.allReady();
  });

  it('neither bootstraps again nor discards surviving data if a majority lost their disks', async () => {
    const replicas = await startCluster();
    const c = replicas.get('c');
    await replicas.call(c, (node) => node.apply('', 'kept', 10_000));
    for (const id of ['a', 'b']) replicas.wipe(replicas.get(id));
    replicas.crash(c);
    replicas.start([replicas.get('a'), replicas.get('b')]);
    await replicas.run(5000);
    expect(replicas.get('a').node?.raft).toBeNull();
    replicas.start([c]);
    await replicas.run(5000);
    expect(replicas.replicas.map(({ isReady }) => isReady)).toEqual([false, false, false]);
    expect(replicas.get('a').node?.waitingFor).toMatch('this replica has no known leader');
    expect(c.node?.raft?.lastIndex()).toBeGreaterThan(2);
  });
});

describe('a replica', () => {
  it('stays ready and live without a leader', async () => {
    const replicas = await startCluster();
    const a = replicas.get('a');
    const b = replicas.get('b');
    const c = replicas.get('c');
    replicas.crash(b);
    replicas.crash(c);
    await replicas.run(3000);
    expect(a.node).toMatchObject({ isReady: true, isLive: true });
    const writing = replicas.call(a, (node) => node.apply('', 'lonely', 500));
    await expect(writing).rejects.toMatchObject({
      message: expect.stringMatching(/ longer than 500 ms: this replica has no known leader/),
    });
    const reading = replicas.call(a, (node) => node.sync(500));
    await expect(reading).rejects.toMatchObject({ code: 'ERR_TIMEOUT' });
  });

  it('retries a read promptly if the leader receives it but cannot respond', async () => {
    const replicas = await startCluster();
    const leader = replicas.replicas.find(isLeader);
    const others = replicas.replicas.filter((replica) => replica !== leader);
    const [other] = others;
    if (leader === undefined || other === undefined) throw new Error('expected a leader');
    for (const { address } of others) replicas.network.cut(leader.address, address);
    await replicas.call(other, (node) => node.sync(3000));
  });

  it('stops with ERR_REMOVED when it is removed', async () => {
    const replicas = await startCluster();
    const leader = replicas.replicas.find(isLeader);
    const other = replicas.replicas.find((replica) => replica !== leader);
    if (leader === undefined || other === undefined) throw new Error('expected a leader');
    await replicas.call(leader, async (node) => node.raft?.removeServer(other.id));
    await replicas.until('the replica to stop', () => other.failure !== null);
    expect(other.failure).toMatchObject({ code: 'ERR_REMOVED' });
  });

  it('rejoins if it was removed before it caught up', async () => {
    const replicas = newReplicas(3, IDS);
    replicas.start();
    await replicas.allReady();
    const a = replicas.get('a');
    const b = replicas.get('b');
    const c = replicas.get('c');
    for (let delayMs = 0; delayMs < 20; delayMs += 1) {
      replicas.crash(c);
      const writes = Array.from({ length: 100 }, (_, i) => i);
      await replicas.call(a, (node) => Promise.all(writes.map((i) => node.apply('', i, 10_000))));
      replicas.start([c]);
      await replicas.run(delayMs);
      replicas.isolate(c);
      const leader = [a, b].find(isLeader) ?? a;
      if (!c.isReady) await replicas.call(leader, async (node) => node.raft?.removeServer('c'));
      replicas.network.heal();
      await replicas.allReady();
    }
  });

  it('does not become ready if it was removed while requesting a read index', async () => {
    for (const seed of [8, 16, 17, 34]) {
      const replicas = await startCluster(seed);
      const leader = replicas.replicas.find(isLeader) ?? replicas.get('a');
      const [late] = replicas.replicas.filter((replica) => replica !== leader);
      if (late === undefined) throw new Error('expected a follower');
      replicas.crash(late);
      await replicas.run(200);
      replicas.start();
      await replicas.until('a leader', () => (late.node?.raft?.leader() ?? '') !== '');
      await replicas.run(seed % 10);
      await replicas.call(leader, async (node) => node.raft?.removeServer(late.id));
      await replicas.run(5000);
      const { servers = [] } = leader.node?.raft?.getConfiguration().configuration() ?? {};
      expect(late.isReady).toBe(servers.some(({ id }) => id === late.id));
    }
  });

  it('stops on restart if another process has taken over its ID', async () => {
    const replicas = await startCluster();
    const old = replicas.get('c');
    replicas.crash(old);
    const successor = replicas.add('c', [replicas.addressOf('a'), replicas.addressOf('b')]);
    successor.peers = new Map([['c', 'sim:elsewhere']]);
    replicas.start([successor]);
    await replicas.removeEmptyVoter(successor);
    await replicas.until('the successor', () => successor.isReady);
    replicas.start([old]);
    await replicas.until('the old process to stop', () => old.failure !== null);
    expect(old.failure).toMatchObject({ code: 'ERR_ID_IN_USE' });
    await replicas.call(successor, (node) => node.apply('', 'next', 10_000));
  });

  it("rejects a command over its own or the leader's size limit, and applies later ones", async () => {
    const config = { maxCommandSize: 1_000_000 };
    const replicas = new SimulatedReplicas({
      seed: 1,
      ids: IDS,
      config,
      machine: () => new Register(),
    });
    replicas.start();
    await replicas.allReady();
    const follower = replicas.replicas.find((replica) => !isLeader(replica)) ?? replicas.get('a');
    replicas.crash(follower);
    // After the restart, the leader's limit is lower than this follower's.
    config.maxCommandSize = 30_000_000;
    replicas.start();
    await replicas.allReady();
    for (const replica of replicas.replicas) {
      const huge = 'x'.repeat(20_000_000);
      const rejected = replicas.call(replica, (node) => node.apply('', huge, 10_000));
      await expect(rejected).rejects.toMatchObject({
        code: 'ERR_NOT_APPLIED',
        message: expect.stringMatching(/^the command was not applied: .*at most 1000000 bytes/),
      });
      await replicas.call(replica, (node) => node.apply('', 'small', 10_000));
    }
    expect(replicas.get('a').machine?.commands).toEqual(['small', 'small', 'small']);
  });
});

describe('multiple state machines', () => {
  it('keeps their states separate across a snapshot and restart', async () => {
    const replicas = newReplicas(1, IDS, () => ({ locks: new Register() }));
    replicas.start();
    await replicas.allReady();
    const b = replicas.get('b');
    for (let i = 1; i <= 40; i += 1) {
      expect(await replicas.call(b, (node) => node.apply('locks', i, 10_000))).toBe(i);
    }
    await replicas.call(b, (node) => node.apply('', 'one', 10_000));
    await replicas.run(500);
    replicas.crash(b);
    replicas.start();
    await replicas.allReady();
    expect(await replicas.call(b, (node) => node.apply('locks', 0, 10_000))).toBe(41);
    expect(await replicas.call(b, (node) => node.apply('', 0, 10_000))).toBe(2);
  });

  it('enables a new state machine only after a rolling update has reached all replicas', async () => {
    let isNew = false;
    const replicas = newReplicas(1, IDS, () => (isNew ? { locks: new Register() } : {}));
    replicas.start();
    await replicas.allReady();
    isNew = true;
    for (const id of IDS) {
      const replica = replicas.get(id);
      replicas.crash(replica);
      replicas.start();
      await replicas.allReady();
      const writing = replicas.call(replica, (node) => node.apply('locks', id, 10_000));
      if (id === 'c') expect(await writing).toBe(1);
      else await expect(writing).rejects.toMatchObject({ code: 'ERR_NOT_APPLIED' });
    }
    expect(replicas.replicas.map(({ failure }) => failure)).toEqual([null, null, null]);
  });
});

describe('a replica that is started with `join`', () => {
  it('becomes a member, and rejoins after a restart or disk loss', async () => {
    const replicas = await startCluster();
    await replicas.call(replicas.get('a'), (node) => node.apply('', 'early', 10_000));
    const d = replicas.add('d', [replicas.addressOf('nobody'), replicas.addressOf('b')]);
    for (const fault of ['none', 'restart', 'wipe']) {
      if (fault === 'restart') replicas.crash(d);
      if (fault === 'wipe') replicas.replaceDisk(d);
      replicas.start([d]);
      await replicas.allReady();
      expect(d.machine?.commands[0]).toBe('early');
      await replicas.call(d, (node) => node.apply('', fault, 10_000));
      const members = d.node?.raft?.getConfiguration().configuration().servers;
      expect(members?.map(({ id }) => id)).toEqual(['a', 'b', 'c', 'd']);
    }
  });

  it('never bootstraps a cluster, and reports unreachable addresses', async () => {
    const replicas = newReplicas(1, []);
    const d = replicas.add('d', [replicas.addressOf('a')]);
    replicas.start();
    await replicas.run(5000);
    expect(d.node).toMatchObject({ raft: null, isLive: true });
    expect(d.node?.waitingFor).toMatch(
      /^this replica has no known leader .*dial tcp sim:a: connection refused/,
    );
  });
});

describe('a server that is not a replica', () => {
  it('cannot be added or joined, and is identified in both errors', async () => {
    const replicas = await startCluster();
    const address = replicas.listenAsGoServer('go');
    const leader = replicas.replicas.find(isLeader);
    if (leader === undefined) throw new Error('expected a leader');
    const adding = replicas.call(leader, async (node) => node.raft?.addVoter('go', address));
    await expect(adding).rejects.toMatchObject({
      code: 'ERR_SERVER_NOT_READY',
      message: expect.stringMatching(/^go at sim:go did not become a voter/),
    });
    const d = replicas.add('d', [address]);
    replicas.start([d]);
    await replicas.run(5000);
    expect(d.node?.waitingFor).toMatch(/sim:go: .*set the tls option.*Is it a Go server/);
  });
});
