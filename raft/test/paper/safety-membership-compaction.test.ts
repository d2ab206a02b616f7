import { describe, expect, it } from 'vitest';
import { firstOf, startWithLeader } from '../../../dev/fixtures/behavior.ts';
import {
  ackFrom,
  appendReplied,
  appendRequestFrom,
  campaign,
  checkLease,
  commitWith,
  configurationEntry,
  effectsOfKind,
  elect,
  entries,
  headerOf,
  heartbeatReplied,
  kindsOf,
  markAppended,
  newLeader,
  newNode,
  receiveTimeoutNow,
  singleEffect,
  step,
  voteRequestFrom,
  voters,
} from '../../../dev/fixtures/core.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { ConfigurationChangeCommand as Command, hasVote } from '../../configuration.ts';
import { isBlockingEffect } from '../../core/shared/effect.ts';
import type { NodeState } from '../../core/shared/node-state.ts';
import { LogType } from '../../ports/log.ts';
import { RequestPreVoteRequest } from '../../ports/messages.ts';
import { RaftState } from '../../state.ts';

// Covers the later sections of the Raft paper, plus rules that only the thesis specifies.

const noPreVote = { config: { preVote: false } };

function append(node: NodeState, from: string, fields: object) {
  return step(node, {
    kind: 'appendEntries',
    request: appendRequestFrom(from, fields),
    requestID: 1,
  });
}

function granted(node: NodeState, from: string, fields: object): boolean {
  const out = step(node, {
    kind: 'requestVote',
    request: voteRequestFrom(from, fields),
    requestID: 1,
  });
  const { reply } = singleEffect(out, 'reply');
  return 'granted' in reply && reply.granted;
}

function change(on: NodeState, what: Command, id: string, requestID = 5) {
  const requested = { command: what, serverID: id, serverAddress: `${id}:1`, prevIndex: 0 };
  const change = { ...requested, skipsChecks: true };
  return step(on, { kind: 'changeConfiguration', change, requestID });
}

describe('§5.4 Safety', () => {
  it('§5.4.1 a voter denies its vote to a candidate whose log is less up to date', async () => {
    const { nodes, time, leader, raft, others } = await startWithLeader(3);
    const [complete, behind] = firstOf(others, 2);
    nodes.isolate(behind);
    await time.result(raft.apply(utf8('committed')));
    nodes.isolate(leader);
    nodes.connect([complete, behind]);
    expect(await nodes.leader([complete, behind])).toBe(complete);
    await nodes.close();
  });

  it('§5.4.1 logs are compared by last term first, then by length', () => {
    const isGranted = (lastLogIndex: number, lastLogTerm: number) =>
      granted(newNode({ log: [1, 1, 3] }), 'b', { term: 9, lastLogIndex, lastLogTerm });
    expect([
      isGranted(1, 4),
      isGranted(9, 2),
      isGranted(4, 3),
      isGranted(3, 3),
      isGranted(2, 3),
    ]).toEqual([true, false, true, true, false]);
  });

  it('§5.4.2 entries from earlier terms are not committed by counting replicas (figure 8)', () => {
    const node = newNode({ log: [1, 2], currentTerm: 3 });
    elect(node);
    markAppended(node, 2);
    ackFrom(node, 'b', 2);
    ackFrom(node, 'c', 2);
    expect(node.commitIndex).toBe(0);
  });

  it('§5.4.2 entries from earlier terms are committed along with a current-term entry', () => {
    const node = newNode({ log: [1, 2], currentTerm: 3 });
    elect(node);
    const out = commitWith(node, 'b', 3);
    expect(effectsOfKind(out, 'apply')).toEqual([{ kind: 'apply', upTo: 3 }]);
  });

  it('§5.4.3 no two servers apply different entries at the same index', async () => {
    const { nodes, time } = await startWithLeader(3);
    for (let round = 0; round < 4; round += 1) {
      const deposed = await nodes.leader();
      nodes.isolate(deposed);
      void deposed.raft.apply(utf8(`lost ${round}`)).error();
      const next = await nodes.leader(nodes.nodes.filter((node) => node !== deposed));
      await time.result(next.raft.apply(utf8(`kept ${round}`)));
      nodes.connect();
    }
    await nodes.waitForConvergence(4);
    await nodes.close();
  });
});

describe('figure 2', () => {
  it('persistent state reaches stable storage before the server responds to an RPC', () => {
    const node = newNode({ log: [1, 1] });
    const fields = { term: 4, prevLogEntry: 1, prevLogTerm: 1, entries: entries(2, 4) };
    const kinds = append(node, 'b', fields).list;
    const reply = kinds.findIndex(({ kind }) => kind === 'reply');
    const durable = kinds.flatMap((effect, at) => (isBlockingEffect(effect) ? [at] : []));
    expect(durable).toHaveLength(3);
    expect(Math.max(...durable)).toBeLessThan(reply);
  });

  it('a candidate persists its term and vote before requesting votes', () => {
    const kinds = kindsOf(campaign(newNode(noPreVote)));
    expect(kinds.indexOf('persistHardState')).toBeLessThan(kinds.indexOf('sendVote'));
  });

  it('the commit index of a follower is min(leaderCommit, index of the last new entry)', () => {
    const node = newNode({ log: [1, 1, 1, 1] });
    const fields = { term: 1, prevLogEntry: 1, prevLogTerm: 1, entries: entries(2, 1) };
    append(node, 'b', { ...fields, leaderCommitIndex: 4 });
    expect(node.commitIndex).toBe(2);
    append(node, 'b', { term: 1, prevLogEntry: 4, prevLogTerm: 1, leaderCommitIndex: 3 });
    expect(node.commitIndex).toBe(3);
  });

  it('entries between lastApplied and commitIndex are applied exactly once', () => {
    const node = newNode();
    const fields = { term: 1, prevLogEntry: 1, prevLogTerm: 1, entries: entries(2, 1, 1) };
    const applied = () =>
      effectsOfKind(append(node, 'b', { ...fields, leaderCommitIndex: 3 }), 'apply');
    expect(applied()).toEqual([{ kind: 'apply', upTo: 3 }]);
    expect(applied()).toEqual([]);
  });
});

describe('§6 Cluster membership changes (single-server changes, thesis §4)', () => {
  it('§6 a server uses the latest configuration in its log, committed or not', () => {
    const { node } = newLeader();
    commitWith(node, 'b', 2);
    change(node, Command.AddVoter, 'd');
    expect(hasVote(node.configurations.latest, 'd')).toBe(true);
    expect(node.commitIndex).toBe(2);
    const follower = newNode();
    const entry = configurationEntry(2, 1, voters('b', 'c'));
    append(follower, 'b', { term: 1, prevLogEntry: 1, prevLogTerm: 1, entries: [entry] });
    expect(hasVote(follower.configurations.latest, 'a')).toBe(false);
  });

  it('§6 truncating a configuration entry reverts to the previous configuration', () => {
    const node = newNode();
    const entry = configurationEntry(2, 1, voters('a', 'b'));
    append(node, 'b', { term: 1, prevLogEntry: 1, prevLogTerm: 1, entries: [entry] });
    append(node, 'c', { term: 2, prevLogEntry: 1, prevLogTerm: 1, entries: entries(2, 2) });
    expect(node.configurations.latest).toEqual(voters('a', 'b', 'c'));
  });

  it('thesis §4.1 a membership change cannot start until the previous one is committed', () => {
    const { node } = newLeader();
    commitWith(node, 'b', 2);
    change(node, Command.AddVoter, 'd');
    expect(() => change(node, Command.AddVoter, 'e')).toThrow();
    commitWith(node, 'b', 3);
    commitWith(node, 'c', 3);
    change(node, Command.AddVoter, 'e');
    expect(node.configurations.latestIndex).toBe(4);
  });

  it('thesis §4.2.1 new servers can join as nonvoters, which do not count toward a majority', () => {
    const { node } = newLeader();
    commitWith(node, 'b', 2);
    change(node, Command.AddNonvoter, 'd');
    markAppended(node, 3);
    ackFrom(node, 'd', 3);
    expect(node.commitIndex).toBe(2);
    ackFrom(node, 'c', 3);
    expect(node.commitIndex).toBe(3);
  });

  it('thesis §4.2.1 a new server must catch up before voting, or the change is aborted', async () => {
    const { nodes, time, raft } = await startWithLeader(3);
    await time.result(raft.apply(utf8('command')));
    const added = nodes.add();
    await added.start();
    const add = () => time.error(raft.addVoter(added.id, added.address, 0, 0));
    expect(await add()).toMatchObject({ code: 'ERR_SERVER_NOT_READY' });
    expect(hasVote(raft.getConfiguration().configuration(), added.id)).toBe(false);
    nodes.connect();
    expect(await add()).toBeNull();
    expect(hasVote(raft.getConfiguration().configuration(), added.id)).toBe(true);
    await nodes.waitForConvergence(1);
    await nodes.close();
  });

  it('§6 a leader not in C_new leads until C_new commits, without counting itself', () => {
    const { node } = newLeader({ config: { shutdownOnRemove: false } });
    commitWith(node, 'b', 2);
    change(node, Command.RemoveServer, 'a');
    markAppended(node, 3);
    ackFrom(node, 'b', 3);
    expect([node.role, node.commitIndex]).toEqual([RaftState.Leader, 2]);
    ackFrom(node, 'c', 3);
    expect([node.role, node.commitIndex]).toEqual([RaftState.Follower, 3]);
  });

  it('§6 servers disregard requests for votes while they believe that a leader exists', () => {
    const node = newNode();
    append(node, 'b', { term: 1 });
    const request = { term: 9, lastLogIndex: 9, lastLogTerm: 9 };
    expect(granted(node, 'c', request)).toBe(false);
    expect(node.currentTerm).toBe(1);
    campaign(node, 5000);
    expect(granted(node, 'c', request)).toBe(true);
  });

  it('§6 a removed server learns of its removal and does not disrupt the cluster', async () => {
    const options = { config: { shutdownOnRemove: false } };
    const { nodes, time, leader, raft, others } = await startWithLeader(3, options);
    const term = raft.currentTerm();
    const [removed] = firstOf(others, 1);
    await time.result(raft.removeServer(removed.id, 0, 0));
    await time.pass(5_000);
    expect([leader.isLeader, raft.currentTerm()]).toEqual([true, term]);
    expect(removed.raft.state()).toBe(RaftState.Follower);
    expect(hasVote(removed.raft.getConfiguration().configuration(), removed.id)).toBe(false);
    await nodes.close();
  });
});

describe('§7 Log compaction', () => {
  it('§7 a follower whose next entry the leader has discarded is sent the snapshot', () => {
    const node = newNode({ log: [1, 1], first: 6, snapshot: { index: 5, term: 1 } });
    const { out } = elect(node);
    const [first] = effectsOfKind(out, 'sendAppend');
    if (first === undefined) throw new Error('expected entries for a follower');
    const behind = appendReplied(node, first, { success: false, lastLog: 2, noRetryBackoff: true });
    expect(singleEffect(behind, 'sendSnapshot').peer).toBe(first.peer);
  });

  it('§7 the snapshot’s last index and term are used in the AppendEntries consistency check', () => {
    const node = newNode({ log: [], snapshot: { index: 4, term: 2 } });
    const fields = { term: 3, prevLogEntry: 4, entries: entries(5, 3) };
    const wrong = append(node, 'b', { ...fields, prevLogTerm: 1 });
    expect(singleEffect(wrong, 'reply').reply).toMatchObject({ success: false });
    const right = append(node, 'b', { ...fields, prevLogTerm: 2 });
    expect(singleEffect(right, 'reply').reply).toMatchObject({ success: true });
  });

  it('§7 a voter with an empty log compares against the snapshot’s last index and term', () => {
    const isGranted = (lastLogIndex: number) =>
      granted(newNode({ log: [], snapshot: { index: 4, term: 2 } }), 'b', {
        term: 9,
        lastLogIndex,
        lastLogTerm: 2,
      });
    expect([isGranted(3), isGranted(4)]).toEqual([false, true]);
  });
});

describe('§8 Client interaction', () => {
  it('§8 a leader begins its term with a no-op entry', () => {
    const node = newNode();
    const { out } = elect(node);
    const [noop] = singleEffect(out, 'startAppend').entries;
    expect(noop).toMatchObject({ type: LogType.LogNoop, term: 2 });
  });

  it('§8 a read waits until a majority confirms leadership', () => {
    const node = newNode();
    const { out } = elect(node);
    for (const beat of effectsOfKind(out, 'sendHeartbeat')) heartbeatReplied(node, beat);
    commitWith(node, 'b', 2);
    const asked = step(node, { kind: 'readIndex', requestID: 9 });
    expect(effectsOfKind(asked, 'settle')).toEqual([]);
    const [beat] = effectsOfKind(asked, 'sendHeartbeat');
    if (beat === undefined) throw new Error('expected a heartbeat');
    expect(effectsOfKind(heartbeatReplied(node, beat), 'settle')).toMatchObject([
      { requestID: 9, value: 2 },
    ]);
  });

  it('§8 a read on a deposed leader fails instead of returning stale data', async () => {
    const { nodes, time, leader: deposed, raft, others } = await startWithLeader(3);
    nodes.isolate(deposed);
    const read = raft.readIndex();
    await nodes.leader(others);
    nodes.connect();
    expect(await time.error(read)).toMatchObject({ code: 'ERR_LEADERSHIP_LOST' });
    await nodes.close();
  });
});

describe('the thesis', () => {
  it('thesis §3.10 a transfer target is brought up to date, then campaigns and wins', async () => {
    const { nodes, time, raft, others } = await startWithLeader(3);
    const [target] = firstOf(others, 1);
    const written = raft.apply(utf8('command'));
    const { id, address } = target;
    await time.result(raft.leadershipTransferToServer(id, address));
    expect(written.outcome()).toBe('applied');
    expect(await nodes.leader()).toBe(target);
    await nodes.close();
  });

  it('thesis §3.10 the target starts an election without waiting for its timeout', () => {
    const node = newNode();
    append(node, 'b', { term: 1 });
    receiveTimeoutNow(node);
    expect(node).toMatchObject({ role: RaftState.Candidate, currentTerm: 2 });
  });

  it('thesis §6.2 a leader that cannot reach a majority steps down', () => {
    const { node } = newLeader();
    checkLease(node, 501);
    expect(node.role).toBe(RaftState.Follower);
  });

  it('thesis §9.6 a partitioned server neither raises its term nor deposes the leader', async () => {
    const { nodes, time, leader, raft, others } = await startWithLeader(3);
    const term = raft.currentTerm();
    const [partitioned] = firstOf(others, 1);
    nodes.isolate(partitioned);
    await time.pass(5_000);
    nodes.connect();
    await time.pass(5_000);
    expect(await nodes.leader()).toBe(leader);
    expect(partitioned.raft.currentTerm()).toBe(term);
    await nodes.close();
  });

  it('thesis §9.6 granting a pre-vote does not change the voter’s state', () => {
    const node = newNode();
    const request = new RequestPreVoteRequest({
      rpcHeader: headerOf('b'),
      term: 2,
      lastLogIndex: 1,
      lastLogTerm: 1,
    });
    const out = step(node, { kind: 'requestPreVote', request, requestID: 1 }, 700);
    expect(out.list.some(isBlockingEffect)).toBe(false);
    expect(node).toMatchObject({ currentTerm: 1, vote: null, lastContactMs: undefined });
  });
});
