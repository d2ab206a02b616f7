import { describe, expect, it } from 'vitest';
import { firstOf, startWithLeader } from '../../../dev/fixtures/behavior.ts';
import {
  ackFrom,
  appendReplied,
  appendRequestFrom,
  campaign,
  candidacyOf,
  command,
  commitWith,
  completeSend,
  effectsOfKind,
  elect,
  entries,
  heartbeatReplied,
  kindsOf,
  markAppended,
  newLeader,
  newNode,
  peerOf,
  receiveTimeoutNow,
  runPosted,
  singleEffect,
  step,
  timersOf,
  voteFor,
  voteFrom,
  voteRequestFrom,
  voters,
} from '../../../dev/fixtures/core.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { RaftState } from '../../state.ts';

// One test for each normative sentence of "In Search of an Understandable Consensus Algorithm"
// (extended version). Titles cite the section and paraphrase the rule. Later sections are in
// safety-membership-compaction.test.ts.

const noPreVote = { config: { preVote: false } };
const upToDate = { lastLogIndex: 99, lastLogTerm: 99 };

function append(node: ReturnType<typeof newNode>, from: string, fields: object) {
  const request = appendRequestFrom(from, fields);
  return step(node, { kind: 'appendEntries', request, requestID: 1 });
}

function vote(node: ReturnType<typeof newNode>, from: string, fields: object) {
  const request = voteRequestFrom(from, fields);
  return step(node, { kind: 'requestVote', request, requestID: 1 });
}

describe('§5.1 Raft basics', () => {
  it('§5.1 each server stores a current term, which increases monotonically over time', () => {
    const node = newNode({ currentTerm: 5, log: [1] });
    append(node, 'b', { term: 4 });
    vote(node, 'b', { term: 3, ...upToDate });
    expect(node.currentTerm).toBe(5);
    vote(node, 'b', { term: 8, ...upToDate });
    expect(node.currentTerm).toBe(8);
  });

  it('§5.1 current terms are exchanged whenever servers communicate', () => {
    const node = newNode(noPreVote);
    const votes = effectsOfKind(campaign(node), 'sendVote');
    const heartbeats = effectsOfKind(voteFrom(node, 'b', true), 'sendHeartbeat');
    expect([...votes, ...heartbeats].map(({ request }) => request.term)).toEqual([2, 2, 2, 2]);
    const reply = singleEffect(
      append(newNode({ currentTerm: 7 }), 'b', { term: 3 }),
      'reply',
    ).reply;
    expect(reply).toMatchObject({ term: 7 });
  });

  it('§5.1 a server adopts a higher term seen in a request or response', () => {
    const receiver = newNode();
    append(receiver, 'b', { term: 7 });
    expect(receiver.currentTerm).toBe(7);
    const sender = newNode();
    const { out } = elect(sender);
    const [beat] = effectsOfKind(out, 'sendHeartbeat');
    if (beat === undefined) throw new Error('expected a heartbeat');
    runPosted(sender, heartbeatReplied(sender, beat, { term: 7, success: false }));
    expect(sender.currentTerm).toBe(7);
  });

  it('§5.1 a candidate or leader whose term is out of date reverts to follower', () => {
    const leader = newNode();
    elect(leader);
    append(leader, 'b', { term: 9 });
    expect(leader).toMatchObject({ role: RaftState.Follower, currentTerm: 9 });
    const candidate = newNode(noPreVote);
    campaign(candidate);
    voteFrom(candidate, 'b', false, 9);
    expect(candidate).toMatchObject({ role: RaftState.Follower, currentTerm: 9 });
  });

  it('§5.1 a request with a stale term number is rejected', () => {
    const node = newNode({ currentTerm: 5 });
    const rejected = append(node, 'b', { term: 4, entries: entries(2, 4) });
    expect(rejected.list).toMatchObject([{ reply: { success: false, term: 5 } }]);
    const reply = singleEffect(vote(node, 'b', { term: 4, ...upToDate }), 'reply').reply;
    expect(reply).toMatchObject({ granted: false, term: 5 });
  });
});

describe('§5.2 Leader election', () => {
  it('§5.2 when servers start up, they begin as followers', () => {
    const node = newNode();
    step(node, { kind: 'start' });
    expect(node.role).toBe(RaftState.Follower);
  });

  it('§5.2 a server remains a follower as long as it receives valid RPCs', () => {
    const node = newNode();
    const beat = appendRequestFrom('b', { term: 1 });
    step(node, { kind: 'appendEntries', request: beat, requestID: 1 }, 500);
    campaign(node, 1499);
    expect(node.role).toBe(RaftState.Follower);
    const request = voteRequestFrom('b', { term: 2, ...upToDate });
    step(node, { kind: 'requestVote', request, requestID: 2 }, 1499);
    campaign(node, 2498);
    expect(node.role).toBe(RaftState.Follower);
  });

  it('§5.2 a follower that receives no communication begins an election', () => {
    const node = newNode();
    campaign(node, 1500);
    expect(node.role).toBe(RaftState.Candidate);
  });

  it('§5.2 to begin an election, a follower increments its current term', () => {
    const node = newNode({ ...noPreVote, currentTerm: 4 });
    campaign(node);
    expect(node).toMatchObject({ currentTerm: 5, role: RaftState.Candidate });
  });

  it('§5.2 a candidate votes for itself and requests votes from all other servers in parallel', () => {
    const node = newNode(noPreVote);
    const out = campaign(node);
    expect(node.vote).toEqual(voteFor('a', 2));
    expect(effectsOfKind(out, 'sendVote').map(({ to }) => to.id)).toEqual(['b', 'c']);
  });

  it('§5.2 a candidate wins with votes from a majority of the full cluster for the same term', () => {
    const node = newNode({ ...noPreVote, servers: voters('a', 'b', 'c', 'd', 'e') });
    campaign(node);
    voteFrom(node, 'b', true);
    voteFrom(node, 'c', true, 1);
    expect(node.role).toBe(RaftState.Candidate);
    voteFrom(node, 'd', true);
    expect(node.role).toBe(RaftState.Leader);
  });

  it('§5.2 each server votes for at most one candidate in a term, first come first served', () => {
    const node = newNode();
    const granted = (from: string) => {
      const { reply } = singleEffect(vote(node, from, { term: 5, ...upToDate }), 'reply');
      return 'granted' in reply && reply.granted;
    };
    expect([granted('b'), granted('c'), granted('b')]).toEqual([true, false, true]);
  });

  it('§5.2 at most one candidate can win in a term', () => {
    const voter = newNode({ id: 'c' });
    const candidates = ['a', 'b'].map((id) => newNode({ ...noPreVote, id }));
    for (const node of candidates) {
      campaign(node);
      const { reply } = singleEffect(vote(voter, node.self.id, { term: 2, ...upToDate }), 'reply');
      voteFrom(node, 'c', 'granted' in reply && reply.granted);
    }
    expect(candidates.map(({ role }) => role)).toEqual([RaftState.Leader, RaftState.Candidate]);
  });

  it('§5.2 a candidate that wins sends heartbeats to all other servers', () => {
    const node = newNode(noPreVote);
    campaign(node);
    const out = voteFrom(node, 'b', true);
    expect(effectsOfKind(out, 'sendHeartbeat').map(({ peer }) => peer.server.id)).toEqual([
      'b',
      'c',
    ]);
    expect(
      effectsOfKind(out, 'sendHeartbeat').every(({ request }) => request.entries === null),
    ).toBe(true);
  });

  it('§5.2 a candidate recognizes a leader whose term is at least as large', () => {
    for (const term of [2, 3]) {
      const node = newNode(noPreVote);
      campaign(node);
      append(node, 'b', { term });
      expect(node).toMatchObject({ role: RaftState.Follower, leaderID: 'b' });
    }
    const transferTarget = newNode();
    receiveTimeoutNow(transferTarget);
    append(transferTarget, 'b', { term: 2 });
    expect(transferTarget.role).toBe(RaftState.Follower);
  });

  it('§5.2 a candidate rejects an RPC with a lower term and remains a candidate', () => {
    const node = newNode(noPreVote);
    campaign(node);
    const { reply } = singleEffect(append(node, 'b', { term: 1 }), 'reply');
    expect(reply).toMatchObject({ success: false, term: 2 });
    expect(node.role).toBe(RaftState.Candidate);
  });

  it('§5.2 a candidate that neither wins nor loses starts a new election in a new term', () => {
    const node = newNode(noPreVote);
    campaign(node);
    const before = candidacyOf(node);
    const out = step(node, { kind: 'timer', timer: 'election' });
    expect(node.currentTerm).toBe(3);
    expect(candidacyOf(node)).not.toBe(before);
    expect(effectsOfKind(out, 'sendVote')).toHaveLength(2);
  });

  it('§5.2 election timeouts are chosen randomly from a fixed interval, for each election', () => {
    const randomValues = [0, 0.25, 0.5];
    const node = { ...newNode(noPreVote), random: { next: () => randomValues.shift() ?? 0 } };
    expect(timersOf(campaign(node))).toContain('election=2500');
    const again = step(node, { kind: 'timer', timer: 'election' });
    expect(timersOf(again)).toContain('election=3000');
  });
});

describe('§5.3 Log replication', () => {
  it('§5.3 a command is appended to the leader’s log, then sent to each of the others', () => {
    const { node } = newLeader();
    for (const id of ['b', 'c']) peerOf(node, id).sending = false;
    const out = step(node, { kind: 'propose', proposals: [command] });
    expect(kindsOf(out)).toEqual(['startAppend', 'sendAppend', 'sendAppend']);
  });

  it('§5.3 an entry is applied when it has been safely replicated, and not before', () => {
    const { node } = newLeader();
    const before = markAppended(node, 2);
    expect(before.list).toEqual([]);
    expect(node.lastApplied).toBe(0);
    expect(effectsOfKind(ackFrom(node, 'b', 2), 'apply')).toEqual([{ kind: 'apply', upTo: 2 }]);
  });

  it('§5.3 the leader retries indefinitely until all followers store all entries', async () => {
    const { nodes, time, raft, others } = await startWithLeader(3);
    const [partitioned] = firstOf(others, 1);
    nodes.isolate(partitioned);
    for (let i = 0; i < 20; i += 1) await time.result(raft.apply(utf8(`${i}`)));
    await time.pass(5_000);
    expect(partitioned.applied).toEqual([]);
    nodes.connect();
    await nodes.waitForConvergence(20);
    await nodes.close();
  });

  it('§5.3 an entry stored on a majority is committed, along with all preceding entries', () => {
    const { node } = newLeader({ servers: voters('a', 'b', 'c', 'd', 'e'), log: [1, 1, 1] });
    markAppended(node, 4);
    ackFrom(node, 'b', 4);
    expect(node.commitIndex).toBe(0);
    ackFrom(node, 'c', 4);
    expect(node.commitIndex).toBe(4);
  });

  it('§5.3 followers learn the commit index from AppendEntries, and apply in log order', () => {
    const node = newNode();
    const fields = { term: 1, prevLogEntry: 1, prevLogTerm: 1, entries: entries(2, 1, 1) };
    expect(effectsOfKind(append(node, 'b', fields), 'apply')).toEqual([]);
    const heartbeat = { term: 1, prevLogEntry: 3, prevLogTerm: 1 };
    const upTo = (leaderCommitIndex: number) =>
      singleEffect(append(node, 'b', { ...heartbeat, leaderCommitIndex }), 'apply').upTo;
    expect([upTo(2), upTo(3)]).toEqual([2, 3]);
  });

  it('§5.3 a leader creates at most one entry with a given index, and never moves it', () => {
    const { node } = newLeader();
    const indexes = [2];
    for (let i = 0; i < 5; i += 1) {
      const out = step(node, { kind: 'propose', proposals: [command, command] });
      indexes.push(...singleEffect(out, 'startAppend').entries.map(({ index }) => index));
    }
    expect(indexes).toEqual([2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12]);
  });

  it('§5.3 the leader includes the index and term of the entry before the new ones', () => {
    const { node } = newLeader({ log: [1, 1] });
    const first = peerOf(node, 'b');
    first.sending = false;
    const out = step(node, { kind: 'propose', proposals: [command] });
    expect(singleEffect(out, 'sendAppend')).toMatchObject({ prevIndex: 2, prevTerm: 1, first: 3 });
  });

  it('§5.3 a follower rejects new entries if its log lacks the preceding entry', () => {
    const node = newNode({ log: [1, 1] });
    for (const previous of [
      { prevLogEntry: 3, prevLogTerm: 1 },
      { prevLogEntry: 2, prevLogTerm: 2 },
    ]) {
      const out = append(node, 'b', { term: 2, ...previous });
      expect(singleEffect(out, 'reply').reply).toMatchObject({ success: false });
    }
  });

  it('§5.3 conflicting entries of followers are overwritten (figure 7)', () => {
    const leader = [1, 1, 1, 4, 4, 5, 5, 6, 6, 6];
    const followers = [
      [1, 1, 1, 4, 4, 5, 5, 6, 6],
      [1, 1, 1, 4],
      [1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 6],
      [1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 7, 7],
      [1, 1, 1, 4, 4, 4, 4],
      [1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3],
    ];
    for (const log of followers) {
      const node = newNode({ log, currentTerm: 8 });
      let prev = leader.length;
      const attempt = () => {
        const previous = { prevLogEntry: prev, prevLogTerm: leader[prev - 1] ?? 0 };
        const more = { term: 8, entries: entries(prev + 1, ...leader.slice(prev), 8) };
        const { reply } = singleEffect(append(node, 'b', { ...previous, ...more }), 'reply');
        return 'success' in reply && reply.success;
      };
      while (!attempt()) prev -= 1;
      expect(leader.map((_, i) => node.terms.termAt(i + 1))).toEqual(leader);
      expect([node.terms.lastIndex, node.terms.lastTerm]).toEqual([11, 8]);
    }
  });

  it('§5.3 a new leader initializes nextIndex to its last log index + 1', () => {
    const node = newNode({ log: [1, 1, 1] });
    elect(node);
    expect(peerOf(node, 'b').nextIndex).toBe(4);
  });

  it('§5.3 after a rejection the leader decrements nextIndex and retries', () => {
    const b = newNode({ id: 'b', log: [1, 2, 2, 2] });
    const { node } = newLeader({ servers: voters('a', 'b'), log: [1, 3, 3, 3], currentTerm: 3 });
    const tried: number[] = [];
    const peer = peerOf(node, 'b');
    peer.sending = false;
    let out = step(node, { kind: 'propose', proposals: [command] });
    for (let done = false; !done;) {
      const request = singleEffect(out, 'sendAppend');
      completeSend(node, request);
      tried.push(request.prevIndex);
      done = b.terms.termAt(request.prevIndex) === request.prevTerm;
      const response = { success: done, lastLog: 4, noRetryBackoff: true };
      out = appendReplied(node, request, response);
    }
    expect(tried).toEqual([4, 3, 2, 1]);
  });

  it('§5.3 a leader never overwrites or deletes entries in its log', () => {
    const { node } = newLeader({ log: [1, 1] });
    const before = [1, 2, 3].map((index) => node.terms.termAt(index));
    const old = append(node, 'b', { term: 1, entries: entries(1, 1) });
    expect(effectsOfKind(old, 'replaceTail')).toEqual([]);
    step(node, { kind: 'propose', proposals: [command] });
    commitWith(node, 'b', 3);
    expect([1, 2, 3].map((index) => node.terms.termAt(index))).toEqual(before);
  });
});

describe('§5.5 Follower and candidate crashes', () => {
  it('§5.5 RPCs are idempotent: entries already in the log are ignored', () => {
    const node = newNode();
    const fields = { term: 1, prevLogEntry: 1, prevLogTerm: 1, entries: entries(2, 1, 1) };
    expect(effectsOfKind(append(node, 'b', fields), 'append')).toHaveLength(1);
    const again = append(node, 'b', fields);
    expect(kindsOf(again)).toEqual(['awaitDurable', 'reply']);
    expect(node.terms.lastIndex).toBe(3);
  });
});

describe('RPC types', () => {
  it('figure 2: RequestVote and AppendEntries suffice to elect a leader and commit', () => {
    const node = newNode(noPreVote);
    const steps = [
      campaign(node),
      voteFrom(node, 'b', true),
      step(node, { kind: 'propose', proposals: [command] }),
      commitWith(node, 'b', 3),
    ];
    const sent = steps.flatMap(kindsOf).filter((kind) => kind.startsWith('send'));
    expect(new Set(sent)).toEqual(new Set(['sendVote', 'sendHeartbeat', 'sendAppend']));
    expect(node.commitIndex).toBe(3);
  });
});
