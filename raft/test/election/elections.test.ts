import { describe, expect, it } from 'vitest';
import {
  applyMany,
  type ClusterWithLeader,
  firstOf,
  isCandidate,
  leadersOf,
  standaloneTransport,
  startWithLeader,
} from '../../../dev/fixtures/behavior.ts';
import { headerOf } from '../../../dev/fixtures/core.ts';
import { ExtendedHookedStore, HookedStore } from '../../../dev/fixtures/hooked-store.ts';
import { Gate, TestCluster, type TestNode } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import type { RaftError } from '../../../internal/raft-error.ts';
import { bootstrapCluster } from '../../bootstrap.ts';
import { Configuration, ServerSuffrage } from '../../configuration.ts';
import {
  ErrCantBootstrap,
  ErrLeadershipLost,
  ErrNotLeader,
  ErrRaftShutdown,
} from '../../errors.ts';
import { RequestPreVoteRequest, RequestVoteRequest } from '../../ports/messages.ts';
import type { SnapshotMeta } from '../../ports/snapshot.ts';
import { RaftState } from '../../state.ts';

/** Go's `propagateTimeout`: two heartbeat timeouts and a commit timeout. */
const PROPAGATE_MS = 105;

/** Builds a vote request from `from` for its current term plus `ahead`. */
function voteRequestFrom(
  from: TestNode,
  ahead: number,
  leadershipTransfer = false,
): RequestVoteRequest {
  return new RequestVoteRequest({
    rpcHeader: headerOf(from.id),
    term: from.raft.currentTerm() + ahead,
    lastLogIndex: from.raft.lastIndex(),
    lastLogTerm: from.raft.currentTerm(),
    leadershipTransfer,
  });
}

function preVoteRequestFrom(from: TestNode, ahead = 1): RequestPreVoteRequest {
  return new RequestPreVoteRequest({
    rpcHeader: headerOf(from.id),
    term: from.raft.currentTerm() + ahead,
    lastLogIndex: from.raft.lastIndex(),
    lastLogTerm: from.raft.currentTerm(),
  });
}

describe('a leader that loses its followers', () => {
  // Go: TestRaft_LeaderLeaseExpire
  it('steps down within two lease timeouts and reports no leader', async () => {
    const { nodes, time, leader, raft, others } = await startWithLeader(2);
    const [follower] = firstOf(others, 1);
    expect((await raft.leaderCh().receive()).value).toBe(true);
    const notification = raft.leaderCh().receive();
    nodes.isolate(follower);
    const before = time.scheduler.nowMs;
    expect((await time.result(notification, 100)).value).toBe(false);
    expect(time.scheduler.nowMs - before).toBeLessThanOrEqual(2 * 50);
    expect(raft.lastContact()).not.toBeNull();
    expect(leadersOf(nodes.nodes)).toEqual([]);
    const contact = follower.raft.lastContact();
    await time.pass(200);
    expect(follower.raft.lastContact()).toEqual(contact);
    for (const node of [leader, follower]) {
      expect(node.raft.leaderWithID()).toEqual({ address: '', id: '' });
    }
    await nodes.close();
  });

  it('reports stepping down before the higher term is persisted', async () => {
    const { nodes, time, leader, raft, others } = await startWithLeader(3, () => ({
      store: new ExtendedHookedStore(),
    }));
    const [other] = firstOf(others, 1);
    const gate = new Gate();
    const { store } = leader;
    if (!(store instanceof HookedStore)) throw new Error('expected a HookedStore');
    expect((await raft.leaderCh().receive()).value).toBe(true);
    const term = raft.currentTerm();
    store.onWrite = gate.pass;
    const vote = standaloneTransport(nodes).requestVote(
      leader.id,
      leader.address,
      voteRequestFrom(other, 5, true),
    );
    vote.catch(() => {});
    await time.until(() => gate.waiting > 0, 'the term is being persisted');
    expect(raft.state()).toBe(RaftState.Follower);
    expect(raft.leaderWithID()).toEqual({ address: '', id: '' });
    expect((await raft.leaderCh().receive()).value).toBe(false);
    expect(raft.currentTerm()).toBe(term);
    gate.open();
    await time.until(() => raft.currentTerm() === term + 5, 'the disk has the term');
    await nodes.close();
  });

  it('sets lastContact to the time it stepped down', async () => {
    const { nodes, time, leader, raft } = await startWithLeader(3);
    nodes.isolate(leader);
    await time.until(() => !leader.isLeader, 'it steps down');
    const now = 1_700_000_000_000 + time.scheduler.nowMs;
    expect(Math.abs((raft.lastContact()?.getTime() ?? 0) - now)).toBeLessThan(5);
    await nodes.close();
  });
});

describe('RequestVote in a cluster with a leader', () => {
  // Go: TestRaft_VotingGrant_WhenLeaderAvailable
  it('is granted only to the leader or a transfer target', async () => {
    const { nodes, time, leader, others } = await startWithLeader(3);
    const [first, second] = firstOf(others, 2);
    const trans = standaloneTransport(nodes);
    const requestVote = (to: TestNode, request: RequestVoteRequest) =>
      time.result(trans.requestVote(to.id, to.address, request));
    expect(await requestVote(second, voteRequestFrom(first, 10))).toMatchObject({ granted: false });
    expect(await requestVote(second, voteRequestFrom(first, 10, true))).toMatchObject({
      granted: true,
    });
    expect(await requestVote(first, voteRequestFrom(leader, 10))).toMatchObject({ granted: true });
    await nodes.close();
  });

  // Go: TestRaft_VoteNotGranted_WhenNodeNotInCluster, hashicorp/raft#476
  it('is denied to a removed server', async () => {
    const { nodes, time, leader, raft, others } = await startWithLeader(3);
    const [removed, follower] = firstOf(others, 2);
    await time.result(raft.removeServer(removed.id));
    await time.until(
      () => follower.raft.commitIndex() === raft.commitIndex(),
      'the follower has committed the removal',
    );
    expect(removed.raft.state()).toBe(RaftState.Follower);
    const request = voteRequestFrom(removed, 10);
    nodes.isolate(leader);
    await time.until(() => isCandidate(follower), 'the other campaigns');
    const trans = standaloneTransport(nodes);
    const response = trans.requestVote(follower.id, follower.address, request);
    expect(await time.result(response)).toMatchObject({ granted: false, term: request.term });
    expect(follower.raft.currentTerm()).toBe(request.term);
    await nodes.close();
  });
});

describe('a nonvoter with a much higher term', () => {
  // Go: TestRaft_ClusterCanRegainStability_WhenNonVoterWithHigherTermJoin, hashicorp/raft#524
  // Go: hashicorp/raft#483
  it('raises the cluster’s term once, after which leadership is stable', async () => {
    const cluster = await startWithLeader(3);
    const { nodes, time, leader, raft, others } = cluster;
    const [partitioned, other] = firstOf(others, 2);
    nodes.isolate(partitioned);
    await time.result(raft.removeServer(partitioned.id));
    const future = raft.currentTerm() + 20;
    await time.result(partitioned.stop());
    partitioned.store.setUint64(utf8('CurrentTerm'), future);
    await time.result(raft.addNonvoter(partitioned.id, partitioned.address));
    partitioned.prepareRestart();
    nodes.connect();
    await partitioned.start();
    const back = () => {
      const [now] = leadersOf([leader, other]);
      return now !== undefined && now.raft.currentTerm() >= future ? now : undefined;
    };
    await time.until(() => back() !== undefined, 'a leader has caught up with the term');
    const now = back();
    if (now === undefined) throw new Error('the leader stepped down right after its election');
    expect(partitioned.raft.state()).toBe(RaftState.Follower);
    await applyMany(cluster, now, 100);
    await nodes.waitForConvergence(100);

    await time.result(now.raft.removeServer(partitioned.id));
    await time.result(now.raft.addVoter(partitioned.id, partitioned.address));
    await time.pass(10 * PROPAGATE_MS);
    await applyMany(cluster, now, 100);
    await nodes.waitForConvergence(200);
    expect(await nodes.leader()).toBe(now);
    await nodes.close();
  });
});

describe('pre-vote', () => {
  // Go: TestRaft_PreVoteMixedCluster
  it.each([
    [2, 3],
    [3, 2],
    [1, 2],
    [2, 1],
    [3, 0],
    [0, 3],
  ])('elects a new leader when enabled on %i servers and disabled on %i', async (on, off) => {
    const many = on > off ? { count: on, off: false } : { count: off, off: true };
    const nodes = await new TestCluster().start(many.count, () => ({
      config: { preVoteDisabled: many.off },
    }));
    const { time } = nodes;
    const first = await nodes.leader();
    for (let i = many.count; i < on + off; i += 1) {
      const added = nodes.add({ config: { preVoteDisabled: !many.off } });
      nodes.connect();
      await added.start();
      await time.result(first.raft.addVoter(added.id, added.address));
    }
    const leader = await nodes.leader();
    nodes.isolate(leader);
    const rest = nodes.nodes.filter((node) => node !== leader);
    const next = await nodes.leader(rest);
    expect(next.id).not.toBe(leader.id);
    await time.until(() => !leader.isLeader, 'the old one steps down');
    expect(await time.error(next.raft.apply(utf8('x')))).toBeNull();
    await nodes.close();
  });

  // Go: TestRaft_PreVoteAvoidElectionWithPartition
  it('prevents a partitioned follower from raising the term', async () => {
    const { nodes, time, leader, raft, others } = await startWithLeader(5);
    const [partitioned] = firstOf(others, 1);
    const term = raft.currentTerm();
    nodes.isolate(partitioned);
    await time.pass(10 * PROPAGATE_MS);
    const followers = (): number =>
      nodes.nodes.filter((node) => node.raft.state() === RaftState.Follower).length;
    expect([leader.isLeader, raft.currentTerm(), followers()]).toEqual([true, term, 3]);
    nodes.connect();
    await time.until(() => followers() === 4, 'it follows again');
    expect([leader.isLeader, raft.currentTerm()]).toEqual([true, term]);
    expect(partitioned.raft.currentTerm()).toBe(term);
    await nodes.close();
  });

  // Go: TestRaft_PreVote_ShouldNotRejectLeader, hashicorp/raft#606
  it('is granted to the current leader', async () => {
    const { nodes, time, leader, others } = await startWithLeader(3);
    const [follower] = firstOf(others, 1);
    const response = standaloneTransport(nodes).requestPreVote(
      follower.id,
      follower.address,
      preVoteRequestFrom(leader),
    );
    expect(await time.result(response)).toMatchObject({ granted: true });
    await nodes.close();
  });

  // Go: TestRaft_PreVote_ShouldRejectNonLeader
  it('is rejected for other servers while a leader is known', async () => {
    const { nodes, time, others } = await startWithLeader(3);
    const [follower, other] = firstOf(others, 2);
    const response = standaloneTransport(nodes).requestPreVote(
      follower.id,
      follower.address,
      preVoteRequestFrom(other),
    );
    expect(await time.result(response)).toMatchObject({ granted: false });
    await nodes.close();
  });

  // Go: TestRaft_PreVote_LeaderSpam, hashicorp/raft#609
  it('does not count as contact with a leader', async () => {
    const { nodes, time, leader, others } = await startWithLeader(3, {
      config: { commitTimeout: 5000 },
    });
    const trans = standaloneTransport(nodes);
    const granted: boolean[] = [];
    const spam = (): void => {
      for (const { id, address } of others) {
        trans.requestPreVote(id, address, preVoteRequestFrom(leader)).then(
          (reply) => void granted.push(reply.granted),
          () => {},
        );
      }
      time.scheduler.schedule(25, spam);
    };
    spam();
    await time.pass(200);
    expect([leader.isLeader, granted.length > 10, granted.every(Boolean)]).toEqual([
      true,
      true,
      true,
    ]);
    nodes.isolate(leader);
    for (const node of others) trans.connect(node.address, node.transport);
    await time.until(() => leadersOf(others).length > 0, 'one of them leads', 1000);
    await nodes.close();
  });
});

describe('a transport without pre-vote', () => {
  it('makes nodes log a warning and elect a leader without pre-vote', async () => {
    const nodes = new TestCluster();
    const suffrage = ServerSuffrage.Voter;
    for (let i = 0; i < 3; i += 1) nodes.add();
    const members = nodes.nodes.map(({ id, address }) => ({ suffrage, id, address }));
    for (const node of nodes.nodes) {
      const { config, store, snaps, transport } = node;
      Object.assign(transport, { requestPreVote: undefined });
      const configuration = new Configuration(members);
      await bootstrapCluster(config, store, store, snaps, transport, configuration);
    }
    nodes.connect();
    for (const node of nodes.nodes) await node.start();
    const leader = await nodes.leader();
    for (const { lines } of nodes.nodes) {
      expect(lines).toContain(
        'warn: pre-vote is disabled because it is not supported by the Transport',
      );
    }
    expect(leader.lines).not.toContain('debug: asking for pre-vote');
    await nodes.close();
  });
});

describe('role checks on API calls', () => {
  const meta = { version: 1, index: 1, size: 0 } as SnapshotMeta;
  async function* none(): AsyncGenerator<Uint8Array> {}

  /** Calls every leader-only method and returns the errors. */
  async function leaderOnlyErrors(
    { time }: ClusterWithLeader,
    { raft }: TestNode,
  ): Promise<(RaftError | null)[]> {
    const futures = [
      raft.apply(utf8('x')),
      raft.barrier(),
      raft.verifyLeader(),
      raft.readIndex(),
      raft.addVoter('z', 'z:1'),
      raft.addNonvoter('z', 'z:1'),
      raft.demoteVoter('a'),
      raft.removeServer('a'),
      raft.leadershipTransfer(),
      raft.restore(meta, none()),
    ];
    const errors = await Promise.all(futures.map((future) => time.error(future)));
    return errors as (RaftError | null)[];
  }

  it('reject writes on a follower immediately, but allow getConfiguration', async () => {
    const cluster = await startWithLeader(3);
    const [follower] = firstOf(cluster.others, 1);
    const errors = await leaderOnlyErrors(cluster, follower);
    expect(errors).toEqual(errors.map(() => ErrNotLeader));
    const { servers } = await cluster.time.result(follower.raft.getConfiguration());
    expect(servers).toHaveLength(3);
    const error = await cluster.time.error(follower.raft.bootstrapCluster(votersOf(cluster)));
    expect(error).toEqual(ErrCantBootstrap);
    await cluster.nodes.close();
  });

  it('reject writes and bootstrapping on a candidate', async () => {
    const cluster = await startWithLeader(3);
    const { nodes, time, others } = cluster;
    const [candidate] = firstOf(others, 1);
    nodes.isolate(candidate);
    await time.until(() => isCandidate(candidate), 'it campaigns');
    const errors = await leaderOnlyErrors(cluster, candidate);
    expect(errors).toEqual(errors.map(() => ErrNotLeader));
    const { servers } = await time.result(candidate.raft.getConfiguration());
    expect(servers).toHaveLength(3);
    const again = candidate.raft.bootstrapCluster(votersOf(cluster));
    expect(await time.error(again)).toEqual(ErrCantBootstrap);
    await nodes.close();
  });

  it('reject bootstrapping on a leader', async () => {
    const cluster = await startWithLeader(1);
    const again = cluster.raft.bootstrapCluster(votersOf(cluster));
    expect(await cluster.time.error(again)).toEqual(ErrCantBootstrap);
    await cluster.nodes.close();
  });

  it('fail pending requests promptly when leadership is lost', async () => {
    const { nodes, time, leader, raft } = await startWithLeader(3);
    nodes.isolate(leader);
    const waiting = [raft.apply(utf8('x')), raft.barrier(), raft.verifyLeader()];
    const errors = await Promise.all(waiting.map((future) => time.error(future, 300)));
    expect(errors).toEqual([ErrLeadershipLost, ErrLeadershipLost, ErrLeadershipLost]);
    await nodes.close();
    expect(await time.error(raft.verifyLeader())).toEqual(ErrRaftShutdown);
  });
});

function votersOf({ nodes }: ClusterWithLeader): Configuration {
  const suffrage = ServerSuffrage.Voter;
  return new Configuration(nodes.nodes.map(({ id, address }) => ({ suffrage, id, address })));
}

describe('two of three servers', () => {
  // Go: hashicorp/raft#472
  it.each([1, 2, 3, 4, 5, 6, 7, 8])(
    'elect a new leader after the old one stops, seed %i',
    async (seed) => {
      const { nodes, time, leader, others } = await startWithLeader(3, {}, seed);
      const [first, second] = firstOf(others, 2);
      await time.result(leader.stop());
      const next = await nodes.leader([first, second]);
      expect(await time.error(next.raft.apply(utf8('x')))).toBeNull();
      for (const node of others) await time.result(node.stop());
    },
  );
});
