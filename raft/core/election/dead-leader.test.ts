import { describe, expect, it } from 'vitest';
import {
  addressOf,
  appendRequestFrom,
  campaign,
  effectsOfKind,
  headerOf,
  kindsOf,
  newNode,
  recordingLogger,
  server,
  singleEffect,
  step,
  timersOf,
  voteRequestFrom,
  voters,
} from '../../../dev/fixtures/core.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { Configuration, ServerSuffrage } from '../../configuration.ts';
import { RequestPreVoteRequest, RequestPreVoteResponse } from '../../ports/messages.ts';
import { RaftState } from '../../state.ts';
import type { Effects } from '../shared/effect.ts';
import type { NodeState } from '../shared/node-state.ts';

/** The leader in all of these tests. */
const LEADER = 'b';

function contact(node: NodeState, ms: number, term = node.currentTerm): Effects {
  const request = appendRequestFrom(LEADER, { term, prevLogEntry: 1, prevLogTerm: 1 });
  return step(node, { kind: 'appendEntries', request, requestID: 1 }, ms);
}

function newFollower(options: Parameters<typeof newNode>[0] = {}): NodeState {
  const node = newNode(options);
  contact(node, 1000);
  return node;
}

function disconnect(node: NodeState, id = LEADER, ms = 1001): Effects {
  return step(node, { kind: 'disconnected', peer: { id, address: addressOf(id) } }, ms);
}

function refuseConnection(node: NodeState, ms = 1033): Effects {
  return step(node, { kind: 'leaderRefuses', term: node.currentTerm }, ms);
}

function fire(node: NodeState, ms: number): Effects {
  return step(node, { kind: 'timer', timer: 'deadLeader' }, ms);
}

/** Simulates the leader exiting and runs the follower until it requests pre-votes. */
function runUntilPreVote(node: NodeState): Effects {
  disconnect(node);
  fire(node, 1032);
  refuseConnection(node);
  return fire(node, 1053);
}

function receivePreVoteReply(node: NodeState, from: string, granted: boolean, ms = 1054): Effects {
  const candidacy = node.deadLeader?.candidacy;
  if (!candidacy) throw new Error('expected a follower that has asked for pre-votes');
  const reply = new RequestPreVoteResponse({ term: node.currentTerm + 1, granted });
  return step(node, { kind: 'preVoteReply', candidacy, from, outcome: { reply } }, ms);
}

function preVoteFor(node: NodeState, id: string, ms: number): Effects {
  const fields = { term: node.currentTerm + 1, lastLogIndex: 1, lastLogTerm: 1 };
  const request = new RequestPreVoteRequest({ rpcHeader: headerOf(id), ...fields });
  return step(node, { kind: 'requestPreVote', request, requestID: 7 }, ms);
}

const isGranted = (out: Effects): unknown =>
  'granted' in singleEffect(out, 'reply').reply && singleEffect(out, 'reply').reply;

describe('a follower whose leader has closed all its connections', () => {
  it('grants pre-votes, but requests none, if its FSM is far behind', () => {
    const node = newFollower();
    node.isFsmBehind = true;
    expect(refuseConnection(node).timers).toEqual([{ timer: 'deadLeader', delayMs: null }]);
    expect(isGranted(preVoteFor(node, 'c', 1060))).toMatchObject({ granted: true });
  });

  it('dials the leader’s configured address after 30 ms of silence', () => {
    const node = newFollower();
    expect(timersOf(disconnect(node))).toEqual(['deadLeader=31']);
    const to = { id: LEADER, address: addressOf(LEADER) };
    expect(fire(node, 1032).list).toEqual([{ kind: 'dialLeader', term: 1, to }]);
    expect(node.leaderID).toBe(LEADER);
  });

  it('keeps the leader if it makes contact within 30 ms', () => {
    const node = newFollower();
    disconnect(node);
    contact(node, 1020);
    expect(fire(node, 1032).list).toEqual([]);
    refuseConnection(node);
    expect(node.leaderID).toBe(LEADER);
  });

  it('ignores other peers disconnecting and never dials an address outside the configuration', () => {
    expect(timersOf(disconnect(newFollower(), 'c'))).toEqual([]);
    expect(timersOf(disconnect(newNode()))).toEqual([]);
    expect(fire(newFollower({ servers: voters('a', 'c') }), 1032).list).toEqual([]);
  });

  it('waits for the heartbeat timeout if pre-vote is disabled', () => {
    expect(timersOf(disconnect(newFollower({ config: { preVote: false } })))).toEqual([]);
  });

  it('forgets a leader that refuses the connection', () => {
    const { log, lines } = recordingLogger();
    const node = newFollower({ logger: log });
    const out = refuseConnection(node);
    expect(node).toMatchObject({ role: RaftState.Follower, leaderID: '', leaderAddress: '' });
    expect(singleEffect(out, 'observe').data).toMatchObject({
      kind: 'LeaderObservation',
      leaderID: '',
    });
    expect(lines).toContain(
      'warn: leader has closed its connections and refuses new ones, ' +
        'not waiting for heartbeat timeout',
    );
  });

  it.each([1, 2])(
    'ignores refused connections for ten timeouts after a false alarm detected in term %d',
    (heardIn) => {
      const node = newFollower();
      refuseConnection(node);
      if (heardIn === 2) {
        // The leader was replaced, and does not know yet.
        step(
          node,
          { kind: 'requestVote', request: voteRequestFrom('c', { term: 2 }), requestID: 2 },
          1040,
        );
      }
      contact(node, 1100, 1);
      contact(node, 5000, 3);
      refuseConnection(node, 11_032);
      expect(node.leaderID).toBe(LEADER);
      refuseConnection(node, 11_033);
      expect(node.leaderID).toBe('');
    },
  );

  it('declares the leader dead at most once per term', () => {
    const node = newFollower();
    refuseConnection(node);
    contact(node, 1040);
    refuseConnection(node, 60_000);
    expect(node.leaderID).toBe(LEADER);
  });

  it('ignores a refused connection from an earlier term', () => {
    const node = newFollower();
    contact(node, 1010, 2);
    step(node, { kind: 'leaderRefuses', term: 1 }, 1050);
    expect(node.leaderID).toBe(LEADER);
  });
});

describe('a follower that has declared its leader dead', () => {
  it.each([
    ['a', 20],
    ['c', 70],
    ['d', 120],
  ])('staggers pre-vote requests so that %s waits %d ms', (id, delayMs) => {
    const node = newFollower({ id, servers: voters('a', 'b', 'c', 'd') });
    expect(timersOf(refuseConnection(node))).toEqual([`deadLeader=${delayMs}`]);
  });

  it('requests pre-votes without changing role or stopping the heartbeat timer', () => {
    const node = newFollower();
    const out = runUntilPreVote(node);
    expect(effectsOfKind(out, 'sendPreVote').map(({ to }) => to.id)).toEqual(['b', 'c']);
    expect(kindsOf(out)).toEqual(['sendPreVote', 'sendPreVote']);
    expect(timersOf(out)).toEqual([]);
    expect(node).toMatchObject({ role: RaftState.Follower, currentTerm: 1 });
  });

  it('starts an election once a majority grants pre-votes', () => {
    const node = newFollower();
    runUntilPreVote(node);
    const out = receivePreVoteReply(node, 'c', true);
    expect(node).toMatchObject({ role: RaftState.Candidate, currentTerm: 2 });
    expect(effectsOfKind(out, 'sendVote').map(({ to }) => to.id)).toEqual(['b', 'c']);
    expect(timersOf(out)).toEqual(['heartbeat=off', 'election=2000']);
  });

  it('remains a follower until the heartbeat timeout if its pre-vote is rejected', () => {
    const node = newFollower();
    runUntilPreVote(node);
    const out = receivePreVoteReply(node, 'c', false);
    expect([out.list, out.timers]).toEqual([[], []]);
    expect(node).toMatchObject({ role: RaftState.Follower, currentTerm: 1 });
    campaign(node, 2000);
    expect(node.role).toBe(RaftState.Candidate);
  });

  it('counts a failed request as a rejection, even if the peer lacks pre-vote support', () => {
    const node = newFollower();
    runUntilPreVote(node);
    const candidacy = node.deadLeader?.candidacy;
    if (!candidacy) throw new Error('expected a candidacy');
    const outcome = { error: new RaftError('ERR_PRE_VOTE_UNSUPPORTED', 'an old server') };
    step(node, { kind: 'preVoteReply', candidacy, from: 'c', outcome }, 1052);
    expect(node.role).toBe(RaftState.Follower);
  });

  it('cancels its own attempt after granting a pre-vote', () => {
    const node = newFollower({ id: 'c' });
    expect(isGranted(preVoteFor(node, 'a', 1020))).toMatchObject({ granted: false });
    refuseConnection(node);
    const out = preVoteFor(node, 'a', 1053);
    expect(isGranted(out)).toMatchObject({ granted: true });
    expect(timersOf(out)).toEqual(['deadLeader=off']);
  });

  it('breaks a tie between simultaneous pre-votes in favor of the lower ID', () => {
    const first = newFollower({ id: 'a' });
    const second = newFollower({ id: 'c' });
    for (const node of [first, second]) runUntilPreVote(node);
    const candidacy = second.deadLeader?.candidacy;
    expect(isGranted(preVoteFor(first, 'c', 1054))).toMatchObject({ granted: false });
    expect(isGranted(preVoteFor(second, 'a', 1054))).toMatchObject({ granted: true });
    receivePreVoteReply(first, 'c', true, 1055);
    expect(first.role).toBe(RaftState.Candidate);
    if (!candidacy) throw new Error('expected a candidacy');
    const outcome = { reply: new RequestPreVoteResponse({ term: 2, granted: true }) };
    step(second, { kind: 'preVoteReply', candidacy, from: 'a', outcome }, 1055);
    expect(second.role).toBe(RaftState.Follower);
  });

  it('grants pre-votes again once its own attempt has failed or expired', () => {
    const lost = newFollower();
    runUntilPreVote(lost);
    receivePreVoteReply(lost, 'b', false);
    receivePreVoteReply(lost, 'c', false);
    expect(isGranted(preVoteFor(lost, 'c', 1100))).toMatchObject({ granted: true });
    const ignored = newFollower();
    runUntilPreVote(ignored);
    expect(isGranted(preVoteFor(ignored, 'c', 1600))).toMatchObject({ granted: true });
  });

  it('still requests pre-votes after rejecting a server with a shorter log', () => {
    const node = newFollower({ id: 'c', log: [1, 1] });
    refuseConnection(node);
    const out = preVoteFor(node, 'a', 1053);
    expect(isGranted(out)).toMatchObject({ granted: false });
    expect(timersOf(out)).toEqual([]);
    expect(effectsOfKind(fire(node, 1103), 'sendPreVote')).toHaveLength(2);
  });

  it('abandons the pre-vote when the leader makes contact again', () => {
    const node = newFollower();
    refuseConnection(node);
    contact(node, 1040);
    expect(fire(node, 1053).list).toEqual([]);

    const late = newFollower();
    runUntilPreVote(late);
    contact(late, 1054);
    receivePreVoteReply(late, 'c', true, 1055);
    expect(late).toMatchObject({ role: RaftState.Follower, leaderID: LEADER });
  });

  it('ignores pre-vote replies delayed beyond the heartbeat timeout', () => {
    const node = newFollower();
    runUntilPreVote(node);
    receivePreVoteReply(node, 'c', true, 2033);
    expect(node.role).toBe(RaftState.Follower);
  });

  it('does not request pre-votes as a non-voter', () => {
    const servers = new Configuration([
      server('b'),
      server('c'),
      server('a', ServerSuffrage.Nonvoter),
    ]);
    const node = newFollower({ servers });
    // Another closed connection may have set the timer since.
    expect(timersOf(refuseConnection(node))).toEqual(['deadLeader=off']);
    expect(node.leaderID).toBe('');
  });
});
