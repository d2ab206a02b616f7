import { describe, expect, it } from 'vitest';
import {
  ackFrom,
  appendRequestFrom,
  at,
  command,
  commitWith,
  effectsOfKind,
  elect,
  kindsOf,
  leadershipOf,
  newLeader,
  newNode,
  peerOf,
  recordingLogger,
  server,
  singleEffect,
  step,
  stepPeerLoop,
  timersOf,
  voteRequestFrom,
  voters,
} from '../../../dev/fixtures/core.ts';
import { Configuration, ConfigurationChangeCommand, ServerSuffrage } from '../../configuration.ts';
import { ErrLeadershipTransferInProgress, ErrNotLeader } from '../../errors.ts';
import { AppendEntriesResponse, TimeoutNowResponse } from '../../ports/messages.ts';
import type { Effects } from '../shared/effect.ts';
import type { NodeState } from '../shared/node-state.ts';
import { pickServer } from './leadership-transfer.ts';

const REQUEST_ID = 3;

function transfer(node: NodeState, id: string | null = 'b', requestID = REQUEST_ID): Effects {
  const target = id === null ? null : { id, address: `${id}:7` };
  return step(node, { kind: 'transfer', target, requestID });
}

/** Delivers a successful reply from `id` to the latest request. */
function receiveReply(node: NodeState, id = 'b'): Effects {
  const peer = peerOf(node, id);
  const { epoch, leadership, matchIndex: prevIndex } = peer;
  const { round } = leadership;
  const known = { term: leadership.term, lastLog: prevIndex };
  const reply = new AppendEntriesResponse({ ...known, success: true });
  const sent = {
    peer,
    epoch,
    prevIndex,
    count: 0,
    commitIndex: 0,
    round,
    sentAtMs: 0,
    receivedAtMs: 0,
  };
  return stepPeerLoop(node, { kind: 'appendReply', ...sent, outcome: { reply } });
}

/** Fails the latest request to `id`. */
function failRequest(node: NodeState, id: string): Effects {
  const peer = peerOf(node, id);
  const { epoch, matchIndex: prevIndex } = peer;
  const sent = { peer, epoch, prevIndex, count: 0, commitIndex: 0, round: 1 };
  const outcome = { error: new Error('unreachable') };
  return stepPeerLoop(node, {
    kind: 'appendReply',
    ...sent,
    sentAtMs: 0,
    receivedAtMs: 0,
    outcome,
  });
}

/** Starts a transfer to a server that has every entry; returns after TimeoutNow was sent. */
function runUntilTimeoutNow(node: NodeState, id: string | null = 'b'): Effects {
  transfer(node, id);
  return receiveReply(node);
}

/** A leader that has committed its no-op with b. */
function stableLeader(options: Parameters<typeof newNode>[0] = {}): NodeState {
  const { node } = newLeader(options);
  commitWith(node, 'b', 2);
  return node;
}

function failed(code: string, message: RegExp, requestID = REQUEST_ID) {
  const error = expect.objectContaining({ code, message: expect.stringMatching(message) });
  return { kind: 'fail', requestID, error };
}

describe('pickServer', () => {
  // Go: TestRaft_LeadershipTransferPickServer
  it.each([
    [{}, undefined],
    [{ a: 9 }, 'a'],
    [{ a: 9, b: 8 }, 'a'],
    [{ c: 9, b: 8, a: 8 }, 'c'],
    [{ a: 7, b: 11, c: 8 }, 'b'],
    [{ b: 8, a: 8 }, 'b'],
  ])(
    'given match indexes %o, picks %s: the highest, or the first in a tie',
    (matchIndexes, picked) => {
      const { node, leadership } = newLeader({
        id: 'z',
        servers: voters('z', ...Object.keys(matchIndexes)),
      });
      for (const [id, index] of Object.entries(matchIndexes)) peerOf(node, id).matchIndex = index;
      expect(pickServer(node, leadership, at(0))?.server.id).toBe(picked);
    },
  );

  it('skips a server whose last request failed, despite recent contact', () => {
    const node = stableLeader();
    failRequest(node, 'b');
    expect(pickServer(node, leadershipOf(node), at(0))?.server.id).toBe('c');
  });

  // Go: TestRaft_LeadershipTransferIgnoresNonvoters, hashicorp/raft#398
  it('skips nonvoters', () => {
    const servers = new Configuration([server('a'), server('b', ServerSuffrage.Nonvoter)]);
    const { node } = newLeader({ servers });
    expect(transfer(node, null).list).toEqual([
      failed('ERR_NO_TRANSFER_TARGET', /^cannot find peer$/),
    ]);
  });

  it('skips a server with no replicated entries even if its next index is high', () => {
    const node = stableLeader();
    const fields = { serverID: 'd', serverAddress: 'd:1', prevIndex: 0, skipsChecks: true };
    const change = { command: ConfigurationChangeCommand.AddVoter, ...fields };
    step(node, { kind: 'changeConfiguration', change, requestID: 1 });
    expect(peerOf(node, 'd').nextIndex).toBe(4);
    transfer(node, null);
    expect(leadershipOf(node).transfer?.id).toBe('b');
    step(node, { kind: 'timer', timer: 'transfer' });
    expect(effectsOfKind(transfer(node, 'd'), 'sendTimeoutNow')).toEqual([]);
    expect(leadershipOf(node).transfer?.phase).toBe('catching-up');
  });
});

describe('a leadership transfer', () => {
  it('sends TimeoutNow to a server that has every entry, at the given address', () => {
    const node = stableLeader();
    expect(timersOf(transfer(node))).toEqual(['transfer=2000']);
    const out = receiveReply(node);
    const { transfer: current } = leadershipOf(node);
    const timeoutNow = { kind: 'sendTimeoutNow', transfer: current, id: 'b', address: 'b:7' };
    expect(out.list.at(-1)).toEqual(timeoutNow);
    expect(current).toMatchObject({ phase: 'timeout-now-sent', requestID: REQUEST_ID });
  });

  it('withholds TimeoutNow until the target replies to a new request', () => {
    const node = stableLeader();
    const { round } = leadershipOf(node);
    expect(effectsOfKind(transfer(node), 'sendTimeoutNow')).toEqual([]);
    leadershipOf(node).round = round; // simulate a reply to an earlier request
    expect(effectsOfKind(receiveReply(node), 'sendTimeoutNow')).toEqual([]);
    expect(leadershipOf(node).transfer?.phase).toBe('catching-up');
  });

  it('replicates all entries to the target before sending TimeoutNow', () => {
    const node = stableLeader();
    step(node, { kind: 'propose', proposals: [command, command] });
    expect(effectsOfKind(transfer(node), 'sendTimeoutNow')).toEqual([]);
    expect(leadershipOf(node).transfer?.phase).toBe('catching-up');
    expect(effectsOfKind(ackFrom(node, 'c', 4), 'sendTimeoutNow')).toEqual([]);
    expect(effectsOfKind(ackFrom(node, 'b', 3), 'sendTimeoutNow')).toEqual([]);
    expect(effectsOfKind(receiveReply(node), 'sendTimeoutNow')).toEqual([]);
    ackFrom(node, 'b', 4);
    expect(effectsOfKind(receiveReply(node), 'sendTimeoutNow')).toHaveLength(1);
    expect(effectsOfKind(receiveReply(node), 'sendTimeoutNow')).toEqual([]);
  });

  it('picks a target if none is specified', () => {
    const node = stableLeader();
    expect(singleEffect(runUntilTimeoutNow(node, null), 'sendTimeoutNow')).toMatchObject({
      id: 'b',
      address: 'b:1',
    });
  });

  // Go: TestRaft_LeadershipTransferLeaderRejectsClientRequests, hashicorp/raft#581
  it('rejects writes while in progress but still serves verifyLeader', () => {
    const node = stableLeader();
    transfer(node);
    const error = ErrLeadershipTransferInProgress;
    const proposals = [command];
    const refused = step(node, { kind: 'propose', proposals });
    expect(refused.list).toEqual([{ kind: 'reject', proposals, error }]);
    expect(transfer(node, 'c', 9).list).toEqual([{ kind: 'fail', requestID: 9, error }]);
    expect(transfer(node, null, 9).list).toEqual([{ kind: 'fail', requestID: 9, error }]);
    expect(effectsOfKind(step(node, { kind: 'verify', requestID: 9 }), 'fail')).toEqual([]);
  });

  // Go: TestRaft_LeadershipTransferToInvalidID
  it.each([
    ['to an unknown server', 'abc', 'ERR_UNKNOWN_PEER', /cannot find replication state for abc/],
    ['to itself', 'a', 'ERR_UNKNOWN_PEER', /cannot find replication state for a/],
    ['to a nonvoter', 'n', 'ERR_INVALID_TRANSFER_TARGET', /to n: it is not a voter/],
  ])('rejects a transfer %s', (_what, id, code, message) => {
    const servers = [...voters('a', 'b').servers, server('n', ServerSuffrage.Nonvoter)];
    const node = stableLeader({ servers: new Configuration(servers) });
    expect(transfer(node, id).list).toEqual([failed(code, message)]);
    expect(leadershipOf(node).transfer).toBeNull();
  });

  // Go: TestRaft_LeadershipTransferWithOneNode
  it('fails when there is no other voter', () => {
    const { node } = newLeader({ servers: voters('a') });
    expect(transfer(node, null).list).toEqual([
      failed('ERR_NO_TRANSFER_TARGET', /cannot find peer/),
    ]);
  });

  // Go: hashicorp/raft#413
  it('fails on a non-leader', () => {
    const error = ErrNotLeader;
    expect(transfer(newNode()).list).toEqual([{ kind: 'fail', requestID: REQUEST_ID, error }]);
  });
});

describe('leadership transfer completion', () => {
  const error = new Error('unreachable');
  const done = { reply: new TimeoutNowResponse() };

  it('succeeds when the leader is deposed, even by a server other than the target', () => {
    const node = stableLeader();
    transfer(node);
    const request = { term: 3, lastLogIndex: 2, lastLogTerm: 2, leadershipTransfer: true };
    const out = step(node, {
      kind: 'requestVote',
      request: voteRequestFrom('c', request),
      requestID: 9,
    });
    expect(effectsOfKind(out, 'settle')).toEqual([
      { kind: 'settle', requestID: REQUEST_ID, value: undefined },
    ]);
    expect(timersOf(out)).toContain('transfer=off');
  });

  // Go: hashicorp/raft#493
  it('fails on timeout, after which the leader accepts writes again', () => {
    const { log, lines } = recordingLogger();
    const node = stableLeader({ logger: log });
    transfer(node);
    const out = step(node, { kind: 'timer', timer: 'transfer' });
    const text = /^leadership transfer timeout$/;
    expect(out.list).toEqual([failed('ERR_LEADERSHIP_TRANSFER_TIMEOUT', text)]);
    expect(lines.at(-1)).toBe('debug: leadership transfer timeout');
    expect(kindsOf(step(node, { kind: 'propose', proposals: [command] }))).toContain('startAppend');
    expect(step(node, { kind: 'timer', timer: 'transfer' }).list).toEqual([]);
  });

  // Go: TestRaft_LeadershipTransferToInvalidAddress, hashicorp/raft#493
  it('fails when the target is unreachable', () => {
    const node = stableLeader();
    const { transfer: current } = singleEffect(runUntilTimeoutNow(node), 'sendTimeoutNow');
    const out = step(node, { kind: 'timeoutNowReply', transfer: current, outcome: { error } });
    const text = /^failed to make TimeoutNow RPC to b: unreachable$/;
    expect(out.list).toEqual([failed('ERR_LEADERSHIP_TRANSFER_FAILED', text)]);
    expect(timersOf(out)).toEqual(['transfer=off']);
  });

  it('tries each voter once before failing when no target was specified', () => {
    const node = stableLeader();
    const { transfer: first } = singleEffect(runUntilTimeoutNow(node, null), 'sendTimeoutNow');
    const refused = step(node, { kind: 'timeoutNowReply', transfer: first, outcome: { error } });
    expect([first.id, effectsOfKind(refused, 'fail')]).toEqual(['b', []]);
    const second = leadershipOf(node).transfer;
    expect(second).toMatchObject({ id: 'c', phase: 'catching-up', requestID: REQUEST_ID });
    const [lost] = effectsOfKind(failRequest(node, 'c'), 'post');
    if (lost === undefined) throw new Error('the failure was not reported');
    expect(lost.input).toEqual({ kind: 'transferFailed', transfer: second });
    const out = step(node, lost.input);
    expect(out.list).toEqual([failed('ERR_NO_TRANSFER_TARGET', /^cannot find peer$/)]);
    expect(step(node, lost.input).list).toEqual([]);
  });

  it('continues after a single failed request to an explicit target', () => {
    const node = stableLeader();
    transfer(node);
    expect(effectsOfKind(failRequest(node, 'b'), 'post')).toEqual([]);
    expect(leadershipOf(node).transfer?.id).toBe('b');
  });

  it('restarts the timeout once TimeoutNow is acknowledged', () => {
    const node = stableLeader();
    const { transfer: current } = singleEffect(runUntilTimeoutNow(node), 'sendTimeoutNow');
    const out = step(node, { kind: 'timeoutNowReply', transfer: current, outcome: done });
    expect([out.list, timersOf(out)]).toEqual([[], ['transfer=2000']]);
    expect(leadershipOf(node).transfer).toBe(current);
  });

  it('ignores a late reply from a previous transfer', () => {
    const node = stableLeader();
    const { transfer: first } = singleEffect(runUntilTimeoutNow(node), 'sendTimeoutNow');
    step(node, { kind: 'timer', timer: 'transfer' });
    transfer(node, 'c', 9);
    for (const outcome of [{ error }, done]) {
      const out = step(node, { kind: 'timeoutNowReply', transfer: first, outcome });
      expect([out.list, out.timers]).toEqual([[], []]);
    }
    expect(leadershipOf(node).transfer?.requestID).toBe(9);
  });

  // Go: hashicorp/raft#696
  it('does not carry a transfer over to a later term as leader', () => {
    const node = stableLeader();
    const { transfer: first } = singleEffect(runUntilTimeoutNow(node), 'sendTimeoutNow');
    const newer = appendRequestFrom('b', { term: node.currentTerm + 1 });
    step(node, { kind: 'appendEntries', request: newer, requestID: 1 });
    const late = { kind: 'timeoutNowReply', transfer: first, outcome: { error } } as const;
    expect(step(node, late).list).toEqual([]);
    elect(node, 99_999);
    expect(leadershipOf(node).transfer).toBeNull();
    expect(kindsOf(step(node, { kind: 'propose', proposals: [command] }))).toContain('startAppend');
  });
});
