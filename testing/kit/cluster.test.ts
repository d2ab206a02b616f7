import { existsSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { logOf } from '../../dev/fixtures/runtime.ts';
import { utf8, utf8ToString } from '../../internal/bytes.ts';
import { seededRandom } from '../../internal/random.ts';
import type { Config } from '../../raft/config.ts';
import type { FSM } from '../../raft/ports/fsm.ts';
import type { Log } from '../../raft/ports/log.ts';
import { RaftState } from '../../raft/state.ts';
import { typedFSM } from '../../typed.ts';
import type { Cluster } from './cluster.ts';
import {
  inmemConfig,
  makeCluster,
  makeClusterCustom,
  makeClusterNoBootstrap,
} from './make-cluster.ts';
import { getMockFSM, MockFSM, MockFSMConfigStore } from './mock-fsm.ts';
import { newVirtualClock } from './virtual-clock.ts';

function virtualConfig(seed = 1): Config {
  return { ...inmemConfig(), clock: newVirtualClock(), random: seededRandom(seed) };
}

function commandsOf(cluster: Cluster, at: number): string[] {
  const fsm = cluster.fsms[at];
  return fsm === undefined ? [] : (getMockFSM(fsm)?.logs() ?? []).map(utf8ToString);
}

describe('Cluster', () => {
  // Use one node: with three, a slow host could cause a leader change.
  it('uses real time by default, and removes its directories on close', async () => {
    const cluster = await makeCluster(1);
    expect(cluster.dirs.map(existsSync)).toEqual([true]);
    expect(await (await cluster.leader()).apply(utf8('x'))).toBe(1);
    await cluster.waitForReplication(1);
    await cluster.close();
    expect(cluster.dirs.map(existsSync)).toEqual([false]);
  });

  it('elects a leader and replicates', async () => {
    const cluster = await makeCluster(3, virtualConfig());
    const leader = await cluster.leader();
    expect(await leader.apply(utf8('x'), 1000)).toBe(1);
    await cluster.waitForReplication(1);
    await cluster.ensureSame();
    await cluster.ensureSamePeers();
    await cluster.ensureLeader(leader.leader());
    await leader.snapshot();
    expect(await cluster.snaps[cluster.indexOf(leader)]?.list()).toHaveLength(1);
    await cluster.close();
    expect(cluster.rafts.map((raft) => raft.state())).toEqual([3, 3, 3]);
    await cluster.close();
  });

  it('runs deterministically with a virtual clock and a fixed seed', async () => {
    const runs: unknown[] = [];
    for (const seed of [7, 7, 8]) {
      const conf = virtualConfig(seed);
      await using cluster = await makeCluster(5, conf);
      const first = await cluster.leader();
      cluster.disconnect(first.leader());
      const second = await cluster.leader();
      const ids = [first, second].map((raft) => raft.toString());
      runs.push([ids, second.currentTerm(), conf.clock?.monotonicMs()]);
    }
    expect(runs[1]).toEqual(runs[0]);
    expect(runs[2]).not.toEqual(runs[0]);
  });

  it('restores a restarted node from an in-memory snapshot with a virtual clock', async () => {
    await using cluster = await makeCluster(3, { ...virtualConfig(), trailingLogs: 1 });
    const leader = await cluster.leader();
    const [follower] = await cluster.followers();
    if (follower === undefined) throw new Error('a follower is missing');
    const at = cluster.indexOf(follower);
    for (let i = 0; i < 20; i += 1) await leader.apply(utf8(String(i)), 1000);
    await cluster.waitForReplication(20);
    await follower.snapshot();
    expect(cluster.dirs).toEqual([]);
    expect(cluster.stores[at]?.firstIndex()).toBeGreaterThan(15);
    const restarted = await cluster.restart(follower);
    expect(restarted).not.toBe(follower);
    expect(cluster.indexOf(restarted)).toBe(at);
    await leader.apply(utf8('after'), 1000);
    await cluster.ensureSame();
    expect(commandsOf(cluster, at)).toHaveLength(21);
  });

  it('finds typed states the same if only one of them shares a date', async () => {
    const date = new Date(0);
    const states = [
      [date, date],
      [date, new Date(0)],
    ];
    const makeFSMFunc = () => {
      const state = states.pop() ?? [];
      return typedFSM({ apply() {}, snapshot: () => state, restore() {} });
    };
    const conf = virtualConfig();
    await using cluster = await makeClusterCustom({ peers: 2, bootstrap: true, conf, makeFSMFunc });
    await cluster.leader();
    await expect(cluster.ensureSame()).resolves.toBeUndefined();
  });

  it('elects a new leader during a partition, and converges after it heals', async () => {
    await using cluster = await makeCluster(5, virtualConfig(3));
    const leader = await cluster.leader();
    const [partner] = await cluster.followers();
    const addresses = cluster.trans.map((trans) => trans.localAddr());
    const far = [leader, partner].map((raft) => {
      return addresses[raft === undefined ? -1 : cluster.indexOf(raft)] ?? '';
    });
    cluster.partition(far);
    const next = await cluster.leader();
    expect([leader, partner]).not.toContain(next);
    await next.apply(utf8('majority'), 1000);
    expect(commandsOf(cluster, cluster.indexOf(leader))).toEqual([]);
    cluster.fullyConnect();
    await cluster.ensureSame();
    expect(commandsOf(cluster, cluster.indexOf(leader))).toEqual(['majority']);
  });

  it('merges unbootstrapped nodes, which can then join and leave', async () => {
    const conf = virtualConfig();
    await using cluster = await makeCluster(1, conf);
    await using nonMembers = await makeClusterNoBootstrap(2, conf);
    const leader = await cluster.leader();
    const [first, second] = nonMembers.rafts;
    expect(first?.lastIndex()).toBe(0);
    expect(second?.state()).toBe(RaftState.Follower);
    cluster.merge(nonMembers);
    cluster.fullyConnect();
    for (const trans of nonMembers.trans) {
      const address = trans.localAddr();
      await leader.addVoter(`server-${address}`, address, 0, 0);
    }
    expect(await cluster.followers()).toHaveLength(2);
    await cluster.ensureSamePeers();
    expect(cluster.rafts.map((raft) => cluster.getConfiguration(raft).servers.length)).toEqual([
      3, 3, 3,
    ]);
    const gone = nonMembers.trans[1]?.localAddr() ?? '';
    await leader.removeServer(`server-${gone}`, 0, 0);
    cluster.removeServer(`server-${gone}`);
    expect(cluster.rafts).not.toContain(second);
    await cluster.ensureSamePeers();
    await cluster.close();
    expect(second?.state()).toBe(RaftState.Shutdown);
  });

  it('uses addresses as server IDs before protocol version 3', async () => {
    await using cluster = await makeCluster(1, { ...virtualConfig(), protocolVersion: 2 });
    const [raft] = cluster.rafts;
    if (raft === undefined) throw new Error('a node is missing');
    const [server] = cluster.getConfiguration(raft).servers;
    expect(server?.id).toBe(server?.address);
  });

  it('rejects an invalid config', async () => {
    const bad = { ...virtualConfig(), heartbeatTimeout: 1 };
    await expect(makeCluster(1, bad)).rejects.toMatchObject({ code: 'ERR_INVALID_CONFIG' });
  });

  it('writes node logs to logOutput', async () => {
    const lines: string[] = [];
    const logOutput = { write: (line: string) => lines.push(line) };
    await using cluster = await makeCluster(1, { ...virtualConfig(), logOutput });
    await cluster.leader();
    expect(lines.join('')).toMatch(/server-.*election won/);
  });
});

describe('makeClusterCustom', () => {
  it('uses a MockFSMConfigStore on every node if configStoreFSM is set', async () => {
    const opts = { peers: 3, bootstrap: true, configStoreFSM: true, conf: virtualConfig() };
    await using cluster = await makeClusterCustom(opts);
    const leader = await cluster.leader();
    await leader.apply(utf8('x'), 1000);
    await cluster.ensureSame();
    for (const fsm of cluster.fsms) {
      expect(fsm).toBeInstanceOf(MockFSMConfigStore);
      expect(getMockFSM(fsm)?.configurations.map(({ servers }) => servers.length)).toEqual([3]);
    }
  });

  it('accepts a custom FSM and finds the MockFSM that it wraps', async () => {
    const makeFSMFunc = () => {
      const inner = new MockFSM();
      return {
        apply: (log: Log) => inner.apply(log),
        snapshot: () => inner.snapshot(),
        restore: (reader: AsyncIterable<Uint8Array>) => inner.restore(reader),
        underlying: () => inner,
      };
    };
    await using cluster = await makeClusterCustom({
      peers: 1,
      bootstrap: true,
      conf: virtualConfig(),
      makeFSMFunc,
    });
    const leader = await cluster.leader();
    await leader.apply(utf8('x'), 1000);
    await cluster.waitForReplication(1);
    expect(commandsOf(cluster, 0)).toEqual(['x']);
  });

  it('commits entries if monotonicLogs is set', async () => {
    await using cluster = await makeClusterCustom({
      peers: 1,
      bootstrap: true,
      conf: virtualConfig(),
      monotonicLogs: true,
    });
    const leader = await cluster.leader();
    await leader.apply(utf8('x'), 1000);
    expect(cluster.stores[0]?.lastIndex()).toBe(leader.lastIndex());
  });
});

describe('Cluster wait failures', () => {
  async function clusterWithShortTimeout(peers = 3): Promise<Cluster> {
    const opts = { peers, bootstrap: true, conf: virtualConfig(), longstopTimeout: 300 };
    return makeClusterCustom(opts);
  }

  it("reports the leader count and every node's state if no leader is elected", async () => {
    await using cluster = await clusterWithShortTimeout();
    for (const trans of cluster.trans) trans.disconnectAll();
    const wait = cluster.leader();
    await expect(wait).rejects.toMatchObject({ code: 'ERR_TEST_CLUSTER' });
    await expect(wait).rejects.toThrow(
      /^expected one leader, got 0(\n {2}Node at \S+ \[\w+\]: term 1, leader \[none\], .*){3}$/,
    );
  });

  it('reports the actual follower count if waitForFollowers fails', async () => {
    await using cluster = await clusterWithShortTimeout();
    await cluster.leader();
    await expect(cluster.waitForFollowers(3)).rejects.toThrow('3 followers, got 2');
  });

  it('reports the command count of every FSM if waitForReplication times out', async () => {
    await using cluster = await clusterWithShortTimeout();
    await cluster.leader();
    await expect(cluster.waitForReplication(1)).rejects.toThrow(
      'expected 1 commands in every FSM, got 0, 0, 0',
    );
  });

  it('reports length, content and configuration mismatches from ensureSame', async () => {
    await using cluster = await clusterWithShortTimeout(2);
    const [a, b] = cluster.fsms.map(getMockFSM);
    const log = { ...logOf(1, 1), data: utf8('a') };
    a?.apply(log);
    await expect(cluster.ensureSame()).rejects.toThrow('FSM log length mismatch: 1 0');
    b?.apply({ ...log, data: utf8('b') });
    await expect(cluster.ensureSame()).rejects.toThrow('FSM log mismatch at index 0');
    b?.logs()[0]?.set(utf8('a'));
    const [first] = cluster.rafts;
    if (first === undefined) throw new Error('a node is missing');
    a?.configurations.push(cluster.getConfiguration(first));
    await expect(cluster.ensureSame()).rejects.toThrow('FSM configuration length mismatch: 1 0');
  });

  it('reports the mismatch if ensureLeader or ensureSamePeers times out', async () => {
    await using cluster = await clusterWithShortTimeout();
    await cluster.leader();
    await expect(cluster.ensureLeader('nobody')).rejects.toThrow(
      /sees the leader \S+, expected nobody/,
    );
    await using nonMember = await makeClusterNoBootstrap(1, cluster.conf);
    cluster.merge(nonMember);
    await expect(cluster.ensureSamePeers()).rejects.toThrow('peer mismatch: [{');
  });

  it('returns false if waitEvent times out', async () => {
    await using cluster = await clusterWithShortTimeout();
    await cluster.leader();
    expect(await cluster.waitEvent(() => false, 100)).toBe(false);
  });

  it('rejects waitForReplication if the FSM is not a MockFSM', async () => {
    const silent: FSM = {
      apply: () => undefined,
      snapshot: () => ({ persist: () => {}, release: () => {} }),
      restore: () => {},
    };
    const opts = { peers: 1, bootstrap: true, conf: virtualConfig(), makeFSMFunc: () => silent };
    await using cluster = await makeClusterCustom(opts);
    await expect(cluster.waitForReplication(1)).rejects.toThrow('expected a MockFSM');
  });

  it('rejects close() if a node does not shut down in time', async () => {
    const { promise: stuck, resolve: release } = Promise.withResolvers<void>();
    const makeFSMFunc = (): FSM => {
      const fsm = new MockFSM();
      return {
        apply: (log) => stuck.then(() => fsm.apply(log)),
        snapshot: () => fsm.snapshot(),
        restore: (reader) => fsm.restore(reader),
      };
    };
    const opts = { peers: 1, bootstrap: true, conf: virtualConfig(), longstopTimeout: 300 };
    const cluster = await makeClusterCustom({ ...opts, makeFSMFunc });
    const leader = await cluster.leader();
    leader.apply(utf8('x'), 1000);
    await cluster.waitEvent(null, 50);
    await expect(cluster.close()).rejects.toThrow('timed out waiting for shutdown');
    release();
    await cluster.close();
  });
});
