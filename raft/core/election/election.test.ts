import { describe, expect, it } from 'vitest';
import {
  campaign,
  candidacyOf,
  effectsOfKind,
  headerOf,
  kindsOf,
  newNode,
  preVoteFrom,
  receiveTimeoutNow,
  recordingLogger,
  server,
  singleEffect,
  step,
  timersOf,
  voteFor,
  voteFrom,
  voters,
} from '../../../dev/fixtures/core.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { Configuration, ServerSuffrage } from '../../configuration.ts';
import { RequestVoteResponse } from '../../ports/messages.ts';
import { RaftState } from '../../state.ts';

const noPreVote = { config: { preVote: false } };

describe('a candidate', () => {
  it('saves its term and its own vote before it sends requests', () => {
    const node = newNode({ ...noPreVote, log: [1, 3], currentTerm: 4 });
    const out = campaign(node);
    const candidacy = candidacyOf(node);
    const request = {
      rpcHeader: headerOf('a'),
      term: 5,
      candidate: utf8('a:1'),
      lastLogIndex: 2,
      lastLogTerm: 3,
      leadershipTransfer: false,
    };
    expect(out.list).toMatchObject([
      { kind: 'observe', data: { kind: 'HeartbeatTimeoutObservation' } },
      { kind: 'observe', data: { kind: 'RaftState', state: RaftState.Candidate } },
      { kind: 'persistHardState', term: 5, vote: voteFor('a', 5) },
      { kind: 'observe', data: { kind: 'ElectionObservation', term: 5 } },
      { kind: 'sendVote', candidacy, to: { id: 'b', address: 'b:1' }, request },
      { kind: 'sendVote', candidacy, to: { id: 'c', address: 'c:1' }, request },
    ]);
    expect(node.vote).toEqual(voteFor('a', 5));
    expect(timersOf(out)).toEqual(['heartbeat=1000', 'heartbeat=off', 'election=2000']);
  });

  it('requests votes only from voters', () => {
    const others = [server('n', ServerSuffrage.Nonvoter), server('s', ServerSuffrage.Staging)];
    const servers = new Configuration([server('a'), server('b'), server('c'), ...others]);
    const out = campaign(newNode({ ...noPreVote, servers }));
    expect(effectsOfKind(out, 'sendVote').map(({ to }) => to.id)).toEqual(['b', 'c']);
  });

  it('sends the snapshot’s index and term when its log is empty', () => {
    const out = campaign(newNode({ ...noPreVote, log: [], snapshot: { index: 8, term: 3 } }));
    expect(effectsOfKind(out, 'sendVote')[0]?.request).toMatchObject({
      lastLogIndex: 8,
      lastLogTerm: 3,
    });
  });

  it('becomes leader immediately if it is the only voter', () => {
    const node = newNode({ servers: voters('a') });
    const out = campaign(node);
    expect(kindsOf(out)).toEqual([
      'observe',
      'observe',
      'persistHardState',
      'observe',
      'observe',
      'observe',
      'leadership',
      'startAppend',
    ]);
    expect(node.role).toBe(RaftState.Leader);
  });

  it('logs each step', () => {
    const { log, lines } = recordingLogger();
    const node = newNode({ logger: log });
    campaign(node);
    preVoteFrom(node, 'b', true);
    voteFrom(node, 'b', true);
    expect(lines).toContain('debug: calculated votes needed');
    expect(lines.filter((line) => line.startsWith('info'))).toEqual([
      'info: entering candidate state',
      'info: pre-vote successful, starting election',
      'info: election won',
      'info: entering leader state',
      'info: added peer, starting replication',
      'info: added peer, starting replication',
    ]);
  });
});

describe('RequestVote replies', () => {
  it('wins on a majority, reporting the state change before the leader change', () => {
    const node = newNode(noPreVote);
    campaign(node);
    const out = voteFrom(node, 'b', true);
    expect(out.list.slice(0, 3)).toMatchObject([
      { kind: 'observe', data: { kind: 'RaftState', state: RaftState.Leader } },
      { kind: 'observe', data: { kind: 'LeaderObservation', leaderID: 'a', leaderAddr: 'a:1' } },
      { kind: 'leadership', isLeader: true },
    ]);
    expect(timersOf(out)).toEqual(['election=off', 'lease=500']);
    expect(node.candidacy).toBeNull();
  });

  it('counts each voter once', () => {
    const node = newNode({ ...noPreVote, servers: voters('a', 'b', 'c', 'd', 'e') });
    campaign(node);
    voteFrom(node, 'b', true);
    voteFrom(node, 'b', true);
    expect(node.role).toBe(RaftState.Candidate);
    voteFrom(node, 'c', true);
    expect(node.role).toBe(RaftState.Leader);
  });

  it('does not count a vote granted in an older term', () => {
    const node = newNode({ ...noPreVote, currentTerm: 4 });
    campaign(node);
    voteFrom(node, 'b', true, 4);
    expect(node.role).toBe(RaftState.Candidate);
    expect(candidacyOf(node).tally).toMatchObject({ granted: 1, refused: 1 });
  });

  it('steps down and persists the term on seeing a newer term', () => {
    const node = newNode(noPreVote);
    campaign(node);
    const out = voteFrom(node, 'b', false, 7);
    expect(out.list).toMatchObject([
      { kind: 'observe', data: { kind: 'RaftState', state: RaftState.Follower } },
      { kind: 'persistHardState', term: 7, vote: null },
    ]);
    expect(timersOf(out)).toEqual(['election=off', 'heartbeat=1000']);
    expect(node).toMatchObject({ role: RaftState.Follower, currentTerm: 7, candidacy: null });
  });

  it('counts an RPC error as a rejection', () => {
    const { log, lines } = recordingLogger();
    const node = newNode({ ...noPreVote, logger: log });
    campaign(node);
    const candidacy = candidacyOf(node);
    const outcome = { error: new Error('connection refused') };
    step(node, { kind: 'voteReply', candidacy, from: 'b', outcome });
    expect(candidacy.tally).toMatchObject({ granted: 1, refused: 1 });
    expect(lines.at(-1)).toBe('error: failed to make requestVote RPC');
  });

  it('ignores replies to an earlier candidacy, even with a newer term', () => {
    const node = newNode({ ...noPreVote, servers: voters('a', 'b', 'c', 'd', 'e') });
    campaign(node);
    const old = candidacyOf(node);
    step(node, { kind: 'timer', timer: 'election' });
    for (const [from, term] of [
      ['b', 2],
      ['c', 2],
      ['d', 3],
      ['e', 9],
    ] as const) {
      const outcome = { reply: new RequestVoteResponse({ term, granted: true }) };
      const out = step(node, { kind: 'voteReply', candidacy: old, from, outcome });
      expect(out.list).toEqual([]);
    }
    expect(node).toMatchObject({ role: RaftState.Candidate, currentTerm: 3 });
  });

  it('ignores votes during the pre-vote phase', () => {
    const node = newNode();
    campaign(node);
    expect(voteFrom(node, 'b', true, 1).list).toEqual([]);
    expect(node.role).toBe(RaftState.Candidate);
  });

  it('ignores replies after becoming leader', () => {
    const node = newNode(noPreVote);
    campaign(node);
    const candidacy = candidacyOf(node);
    voteFrom(node, 'b', true);
    const outcome = { reply: new RequestVoteResponse({ term: 9, granted: false }) };
    expect(step(node, { kind: 'voteReply', candidacy, from: 'c', outcome }).list).toEqual([]);
    expect(node.role).toBe(RaftState.Leader);
  });
});

describe('election timeout', () => {
  it('restarts the election with a new term and new vote requests', () => {
    const { log, lines } = recordingLogger();
    const node = newNode({ ...noPreVote, logger: log });
    campaign(node);
    voteFrom(node, 'b', false);
    const out = step(node, { kind: 'timer', timer: 'election' });
    expect(kindsOf(out)).toEqual(['persistHardState', 'observe', 'sendVote', 'sendVote']);
    expect(singleEffect(out, 'persistHardState')).toMatchObject({ term: 3, vote: voteFor('a', 3) });
    expect(timersOf(out).at(-1)).toBe('election=2000');
    expect(candidacyOf(node).tally).toMatchObject({ granted: 1, refused: 0 });
    expect(lines).toContain('warn: Election timeout reached, restarting election');
  });

  it('returns to the pre-vote phase even if the term was already incremented', () => {
    const node = newNode();
    campaign(node);
    preVoteFrom(node, 'b', true);
    const out = step(node, { kind: 'timer', timer: 'election' });
    expect(kindsOf(out)).toEqual(['sendPreVote', 'sendPreVote']);
    expect(node.currentTerm).toBe(2);
  });

  it('retries a leadership transfer election as a normal election', () => {
    const node = newNode();
    receiveTimeoutNow(node);
    const out = step(node, { kind: 'timer', timer: 'election' });
    expect(kindsOf(out)).toEqual(['sendPreVote', 'sendPreVote']);
    expect(node.candidateFromTransfer).toBe(false);
  });

  it('is ignored by a node that is not a candidate', () => {
    const node = newNode();
    const out = step(node, { kind: 'timer', timer: 'election' });
    expect([out.list, out.timers]).toEqual([[], []]);
    expect(node.role).toBe(RaftState.Follower);
  });
});

describe('a non-voting candidate', () => {
  it('does not vote for itself, but may win', () => {
    const servers = new Configuration([
      server('b'),
      server('c'),
      server('a', ServerSuffrage.Nonvoter),
    ]);
    const node = newNode({ servers, vote: voteFor('b', 1) });
    node.configurations.latestIndex = 2; // not committed: it may campaign
    node.configurations.committed = voters('a', 'b', 'c');
    const out = receiveTimeoutNow(node);
    expect(singleEffect(out, 'persistHardState')).toEqual({
      kind: 'persistHardState',
      term: 2,
      vote: null,
    });
    expect(node.vote).toEqual(voteFor('b', 1));
    voteFrom(node, 'b', true);
    expect(node.role).toBe(RaftState.Candidate);
    voteFrom(node, 'c', true);
    expect(node.role).toBe(RaftState.Leader);
  });
});
