import { describe, expect, it } from 'vitest';
import {
  appendRequestFrom,
  checkLease,
  commitWith,
  effectsOfKind,
  elect,
  headerOf,
  heartbeatReplied,
  leadershipOf,
  newNode,
  peerOf,
  singleEffect,
  step,
  stepPeerLoop,
} from '../../../dev/fixtures/core.ts';
import { ErrLeadershipLost } from '../../errors.ts';
import { AppendEntriesResponse, RequestPreVoteRequest } from '../../ports/messages.ts';
import { RaftState } from '../../state.ts';
import type { EffectOf, Effects } from '../shared/effect.ts';
import type { CoreConfig, NodeState } from '../shared/node-state.ts';

const RESTORE_ID = 7;
const VERIFY_ID = 8;
const NOOP_INDEX = 52;

/** Creates a term 2 leader that is copying a backup and has no heartbeats in flight. */
function copyingLeader(): NodeState {
  const node = newNode();
  for (const sent of effectsOfKind(elect(node).out, 'sendHeartbeat')) heartbeatReplied(node, sent);
  commitWith(node, 'b', 2);
  step(node, { kind: 'restore', meta: { version: 1, index: 50, size: 1 }, requestID: RESTORE_ID });
  return node;
}

function verify(node: NodeState, restoreID = RESTORE_ID): Effects {
  const leadership = leadershipOf(node);
  return stepPeerLoop(node, { kind: 'verifyRestore', leadership, restoreID, requestID: VERIFY_ID });
}

function firstHeartbeat(out: Effects): EffectOf<'sendHeartbeat'> {
  return effectsOfKind(out, 'sendHeartbeat')[0] ?? expect.fail('no heartbeat was sent');
}

/** Sends and acknowledges one heartbeat, and returns its flag. */
function nextFlag(node: NodeState): boolean | undefined {
  const peer = peerOf(node, 'b');
  const out = stepPeerLoop(node, { kind: 'peerTimer', peer, timer: 'nextHeartbeat' });
  const sent = firstHeartbeat(out);
  heartbeatReplied(node, sent);
  return sent.request.restoring;
}

function written(node: NodeState, error: Error | null = null): void {
  step(node, { kind: 'restoreWritten', requestID: RESTORE_ID, error });
}

/** Creates a leader that stored a backup at time 0 and has heard nothing since. */
function restoredLeader(): NodeState {
  const node = copyingLeader();
  written(node);
  step(node, { kind: 'restoreStored', error: null });
  return node;
}

function leadsAt(node: NodeState, nowMs: number): boolean {
  checkLease(node, nowMs);
  return node.role === RaftState.Leader;
}

describe('a leader that restores a backup', () => {
  it('flags its heartbeats from the first quorum check until the snapshot is stored', () => {
    const node = copyingLeader();
    expect(nextFlag(node)).toBeUndefined();
    const sent = firstHeartbeat(verify(node));
    expect(sent.request.restoring).toBe(true);
    expect(singleEffect(heartbeatReplied(node, sent), 'settle').requestID).toBe(VERIFY_ID);
    written(node);
    expect(nextFlag(node)).toBe(true);
    step(node, { kind: 'restoreStored', error: null });
    expect(nextFlag(node)).toBeUndefined();
  });

  it('stops flagging its heartbeats when the restore is abandoned', () => {
    const node = copyingLeader();
    heartbeatReplied(node, firstHeartbeat(verify(node)));
    written(node, new Error('on purpose'));
    expect(nextFlag(node)).toBeUndefined();
  });

  it('does not count a response to entries, which carry no flag', () => {
    const node = copyingLeader();
    const { peer, round } = firstHeartbeat(verify(node));
    const reply = new AppendEntriesResponse({ term: 2, lastLog: 2, success: true });
    const sent = { peer, round, epoch: peer.epoch, prevIndex: 2, count: 0, commitIndex: 2 };
    const result = { sentAtMs: 0, receivedAtMs: 0, outcome: { reply } };
    stepPeerLoop(node, { kind: 'appendSent', peer, epoch: peer.epoch, count: 0 });
    const out = stepPeerLoop(node, { kind: 'appendReply', ...sent, ...result });
    expect(effectsOfKind(out, 'settle')).toEqual([]);
  });

  it('fails the quorum check on a newer term, without waiting for the main loop', () => {
    const node = copyingLeader();
    written(node);
    const out = heartbeatReplied(node, firstHeartbeat(verify(node)), { term: 3, success: false });
    const failure = { requestID: VERIFY_ID, error: ErrLeadershipLost };
    expect(singleEffect(out, 'fail')).toMatchObject(failure);
  });

  it('rejects the quorum check of an earlier restore', () => {
    const node = copyingLeader();
    expect(singleEffect(verify(node, RESTORE_ID - 1), 'fail').error).toBe(ErrLeadershipLost);
    expect(nextFlag(node)).toBeUndefined();
  });

  it('skips lease checks for at most the grace period', () => {
    const node = restoredLeader();
    expect([leadsAt(node, 59_999), leadsAt(node, 60_000)]).toEqual([true, false]);
  });

  it('resumes lease checks one lease after the no-op commits', () => {
    const node = restoredLeader();
    const leadership = leadershipOf(node);
    for (const id of ['a', 'b']) leadership.commitment.match(id, NOOP_INDEX);
    step(node, { kind: 'commitAdvanced', leadership }, 4000);
    expect([leadsAt(node, 4499), leadsAt(node, 4500)]).toEqual([true, false]);
  });

  it('still needs a quorum for reads during the grace period', () => {
    const node = restoredLeader();
    for (const kind of ['verify', 'readIndex'] as const) {
      expect(effectsOfKind(step(node, { kind, requestID: 9 }), 'settle')).toEqual([]);
    }
  });
});

function receive(node: NodeState, from: string, fields: Parameters<typeof appendRequestFrom>[1]) {
  step(node, { kind: 'appendEntries', request: appendRequestFrom(from, fields), requestID: 1 });
}

/** Creates a follower whose leader b announced a restore in term 2, at time 0. */
function flaggedFollower(config: Partial<CoreConfig> = {}): NodeState {
  const node = newNode({ config });
  receive(node, 'b', { term: 2, restoring: true });
  return node;
}

function preVote(node: NodeState, from: string, term: number): Effects {
  const fields = { rpcHeader: headerOf(from), term, lastLogIndex: 1, lastLogTerm: 1 };
  const request = new RequestPreVoteRequest(fields);
  return step(node, { kind: 'requestPreVote', request, requestID: 2 });
}

function campaignsAt(node: NodeState, nowMs: number): boolean {
  step(node, { kind: 'timer', timer: 'heartbeat' }, nowMs);
  return node.role === RaftState.Candidate;
}

type Event = readonly [string, (node: NodeState) => unknown];

describe('a follower of a leader that restores a backup', () => {
  it('postpones elections for its own grace period', () => {
    const node = flaggedFollower({ restoreGraceMs: 5000 });
    expect(campaignsAt(node, 4999)).toBe(false);
    expect(singleEffect(preVote(node, 'c', 3), 'reply').reply).toMatchObject({ granted: false });
    expect(campaignsAt(node, 5000)).toBe(true);
  });

  it('ignores the flag if pre-vote is disabled', () => {
    expect(campaignsAt(flaggedFollower({ preVote: false }), 1000)).toBe(true);
  });

  it.each([
    ['a heartbeat from an earlier term', 'c', { term: 1 }],
    ['a request that is not a heartbeat', 'b', { term: 2, prevLogEntry: 1, prevLogTerm: 1 }],
  ])('ignores the flag on %s', (_, from, fields) => {
    const node = newNode();
    receive(node, 'b', { term: 2 });
    receive(node, from, { ...fields, restoring: true });
    expect(campaignsAt(node, 1000)).toBe(true);
  });

  const previous = { prevLogEntry: 1, prevLogTerm: 1 };

  it.each<Event>([
    ['a heartbeat without the flag', (node) => receive(node, 'b', { term: 2 })],
    ['entries from a new leader', (node) => receive(node, 'c', { term: 3, ...previous })],
    ['entries from its next term', (node) => receive(node, 'b', { term: 3, ...previous })],
    ['a detected crash', (node) => step(node, { kind: 'leaderRefuses', term: 2 }, 100)],
    ['the leader’s own pre-vote', (node) => preVote(node, 'b', 3)],
  ])('stops waiting after %s', (_, happen) => {
    const node = flaggedFollower();
    happen(node);
    expect(campaignsAt(node, 1000)).toBe(true);
  });

  it.each<Event>([
    ['entries from the leader', (node) => receive(node, 'b', { term: 2, ...previous })],
    ['a heartbeat from an earlier term', (node) => receive(node, 'c', { term: 1 })],
    ['another follower’s pre-vote', (node) => preVote(node, 'c', 3)],
    ['a delayed pre-vote from the leader’s election', (node) => preVote(node, 'b', 2)],
  ])('keeps waiting after %s', (_, happen) => {
    const node = flaggedFollower();
    happen(node);
    expect(campaignsAt(node, 1000)).toBe(false);
  });
});
