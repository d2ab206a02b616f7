import { describe, expect, it } from 'vitest';
import {
  campaign,
  candidacyOf,
  effectsOfKind,
  elect,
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
  voters,
} from '../../../dev/fixtures/core.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { Configuration, ServerSuffrage } from '../../configuration.ts';
import { RequestPreVoteRequest, RequestPreVoteResponse } from '../../ports/messages.ts';
import { RaftState } from '../../state.ts';
import type { Effects } from '../shared/effect.ts';
import type { NodeState } from '../shared/node-state.ts';

function requestPreVote(node: NodeState, from: string, fields: object): Effects {
  const request = new RequestPreVoteRequest({ rpcHeader: headerOf(from), ...fields });
  return step(node, { kind: 'requestPreVote', request, requestID: 7 }, 40);
}

describe('a candidate in the pre-vote phase', () => {
  it('requests pre-votes for the next term from all other voters, persisting nothing', () => {
    const servers = new Configuration([
      server('b'),
      server('n', ServerSuffrage.Nonvoter),
      server('a'),
      server('s', ServerSuffrage.Staging),
      server('c'),
    ]);
    const node = newNode({ servers, log: [1, 3], currentTerm: 4 });
    const out = campaign(node);
    const candidacy = candidacyOf(node);
    const request = { term: 5, lastLogIndex: 2, lastLogTerm: 3, rpcHeader: headerOf('a') };
    expect(effectsOfKind(out, 'sendPreVote')).toMatchObject([
      { candidacy, to: { id: 'b', address: 'b:1' }, request },
      { candidacy, to: { id: 'c', address: 'c:1' }, request },
    ]);
    expect(effectsOfKind(out, 'persistHardState')).toEqual([]);
    expect(node).toMatchObject({ currentTerm: 4, role: RaftState.Candidate, vote: null });
    expect(candidacy.tally).toMatchObject({ needed: 2, granted: 1, refused: 0 });
  });

  it('does not count itself if it is a non-voter', () => {
    const node = newNode({
      servers: new Configuration([server('b'), server('c'), server('a', 1)]),
    });
    node.configurations.latestIndex = 2; // not committed: it may campaign
    node.configurations.committed = voters('a', 'b', 'c');
    receiveTimeoutNow(node);
    step(node, { kind: 'timer', timer: 'election' });
    expect(candidacyOf(node).tally).toMatchObject({ needed: 2, granted: 0 });
  });

  it('starts the election after a majority has granted pre-votes, with a new timeout', () => {
    const node = newNode({ servers: voters('a', 'b', 'c', 'd', 'e') });
    campaign(node);
    expect(preVoteFrom(node, 'b', true).list).toEqual([]);
    const out = preVoteFrom(node, 'c', true);
    const requests = new Array(4).fill('sendVote');
    expect(kindsOf(out)).toEqual(['persistHardState', 'observe', ...requests]);
    expect(out.list[0]).toMatchObject({ term: 2, vote: voteFor('a', 2) });
    expect(timersOf(out)).toEqual(['election=2000']);
    expect(candidacyOf(node).phase).toBe('vote');
  });

  it('counts each voter once', () => {
    const node = newNode({ servers: voters('a', 'b', 'c', 'd', 'e') });
    campaign(node);
    preVoteFrom(node, 'b', true);
    preVoteFrom(node, 'b', true);
    expect(candidacyOf(node).tally.granted).toBe(2);
    expect(node.currentTerm).toBe(1);
  });

  it('waits for the election timeout after losing the pre-vote', () => {
    const { log, lines } = recordingLogger();
    const node = newNode({ logger: log });
    campaign(node);
    preVoteFrom(node, 'b', false);
    const out = preVoteFrom(node, 'c', false);
    expect([out.list, out.timers]).toEqual([[], []]);
    expect(node.role).toBe(RaftState.Candidate);
    expect(lines.at(-1)).toBe('info: pre-vote campaign failed, waiting for election timeout');
  });

  it('steps down only for a term higher than the one it proposed', () => {
    const node = newNode();
    campaign(node);
    preVoteFrom(node, 'b', false, 2);
    expect(node).toMatchObject({ role: RaftState.Candidate, currentTerm: 1 });
    const out = preVoteFrom(node, 'c', false, 3);
    expect(singleEffect(out, 'persistHardState')).toMatchObject({ term: 3, vote: null });
    expect(node).toMatchObject({ role: RaftState.Follower, currentTerm: 3 });
  });

  it('counts an RPC error as a rejection, but missing pre-vote support as a grant', () => {
    const { log, lines } = recordingLogger();
    const node = newNode({ servers: voters('a', 'b', 'c', 'd', 'e'), logger: log });
    campaign(node);
    const candidacy = candidacyOf(node);
    const fail = (from: string, error: Error) => {
      const outcome = { error };
      step(node, { kind: 'preVoteReply', candidacy, from, outcome });
    };
    fail('b', new Error('connection refused'));
    expect(candidacy.tally).toMatchObject({ granted: 1, refused: 1 });
    fail('c', new RaftError('ERR_PRE_VOTE_UNSUPPORTED', 'an old server'));
    expect(candidacy.tally).toMatchObject({ granted: 2, refused: 1 });
    expect(lines.filter((line) => line.startsWith('error'))).toEqual([
      'error: failed to make requestVote RPC',
      'error: target does not support pre-vote RPC, treating as granted',
    ]);
  });

  it('ignores replies to an earlier attempt, and late replies', () => {
    const node = newNode();
    campaign(node);
    const old = candidacyOf(node);
    step(node, { kind: 'timer', timer: 'election' });
    const outcome = { reply: new RequestPreVoteResponse({ term: 2, granted: true }) };
    expect(step(node, { kind: 'preVoteReply', candidacy: old, from: 'b', outcome }).list).toEqual(
      [],
    );
    expect(node.currentTerm).toBe(1);
    preVoteFrom(node, 'b', true);
    expect(preVoteFrom(node, 'c', true, 99).list).toEqual([]);
    expect(node.currentTerm).toBe(2);
  });
});

describe('RequestPreVote handler', () => {
  const upToDate = { term: 4, lastLogIndex: 2, lastLogTerm: 2 };

  // Go: hashicorp/raft#609
  it('grants a pre-vote without changing state', () => {
    const node = newNode({ log: [1, 2] });
    const before = { ...node, configurations: { ...node.configurations } };
    const out = requestPreVote(node, 'b', upToDate);
    expect(out.list).toMatchObject([
      { kind: 'observe', data: { kind: 'RequestPreVoteRequest' } },
      { kind: 'reply', requestID: 7, reply: { granted: true, term: 4 } },
    ]);
    expect(out.timers).toEqual([]);
    expect(node).toEqual(before);
  });

  it('grants a pre-vote for the current term even after voting', () => {
    const node = newNode({ log: [1, 2], vote: voteFor('c', 2) });
    const out = requestPreVote(node, 'b', { ...upToDate, term: 2 });
    expect(singleEffect(out, 'reply').reply).toMatchObject({ granted: true, term: 2 });
  });

  // Go: TestRaft_PreVote_ShouldNotRejectLeader, TestRaft_PreVote_ShouldRejectNonLeader
  // Go: hashicorp/raft#606, hashicorp/raft#605
  it('grants a pre-vote only to the leader while one is known', () => {
    const node = newNode({ log: [1, 2] });
    node.leaderAddress = 'b:1';
    expect(singleEffect(requestPreVote(node, 'b', upToDate), 'reply').reply).toMatchObject({
      granted: true,
    });
    expect(singleEffect(requestPreVote(node, 'c', upToDate), 'reply').reply).toMatchObject({
      granted: false,
      term: 2,
    });
  });

  it('rejects a pre-vote while leader', () => {
    const node = newNode();
    elect(node);
    const out = requestPreVote(node, 'b', { term: 3, lastLogIndex: 9, lastLogTerm: 2 });
    expect(singleEffect(out, 'reply').reply).toMatchObject({ granted: false, term: 2 });
    expect(node.role).toBe(RaftState.Leader);
  });

  it.each([
    ['a non-member', 'z', {}, 'node is not in configuration'],
    ['a request with a stale term', 'b', { term: 1 }, 'our term is greater'],
    ['a nonvoter', 'n', {}, 'node is not a voter'],
    [
      'a candidate with an older last term',
      'b',
      { lastLogTerm: 1, lastLogIndex: 9 },
      'our last term is greater',
    ],
    ['a candidate with a shorter log', 'b', { lastLogIndex: 1 }, 'our last index is greater'],
  ])('rejects %s', (_what, from, fields, reason) => {
    const { log, lines } = recordingLogger();
    const servers = new Configuration([
      server('a'),
      server('b'),
      server('n', ServerSuffrage.Nonvoter),
    ]);
    const node = newNode({ servers, log: [1, 2], logger: log });
    const out = requestPreVote(node, from, { ...upToDate, ...fields });
    expect(singleEffect(out, 'reply').reply).toMatchObject({ granted: false, term: 2 });
    expect(lines).toEqual([`warn: rejecting pre-vote request since ${reason}`]);
    expect(node.currentTerm).toBe(2);
  });

  it('grants a pre-vote to an unknown server with a newer log', () => {
    const node = newNode({ log: [1, 2] });
    const out = requestPreVote(node, 'z', { ...upToDate, lastLogIndex: 3 });
    expect(singleEffect(out, 'reply').reply).toMatchObject({ granted: true, term: 4 });
  });

  it('grants a pre-vote to any server when it has no configuration', () => {
    const node = newNode({ servers: new Configuration(), log: [] });
    const request = new RequestPreVoteRequest({ term: 1 });
    const out = step(node, { kind: 'requestPreVote', request, requestID: 7 });
    expect(singleEffect(out, 'reply').reply).toMatchObject({ granted: true, term: 1 });
  });
});

it('rejects pre-votes for as long as the disk is stalled', () => {
  const node = newNode({ log: [1], currentTerm: 1 });
  for (const isStalled of [true, false]) {
    step(node, { kind: 'diskState', isStalled });
    const out = requestPreVote(node, 'b', { term: 2, lastLogIndex: 1, lastLogTerm: 1 });
    expect(singleEffect(out, 'reply').reply).toMatchObject({ granted: !isStalled });
  }
});
