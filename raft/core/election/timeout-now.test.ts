import { describe, expect, it } from 'vitest';
import {
  appendRequestFrom,
  effectsOfKind,
  headerOf,
  kindsOf,
  newLeader,
  newNode,
  receiveTimeoutNow,
  server,
  singleEffect,
  step,
  timersOf,
  voteFor,
} from '../../../dev/fixtures/core.ts';
import { Configuration, ServerSuffrage } from '../../configuration.ts';
import { type RPCHeader, TimeoutNowRequest } from '../../ports/messages.ts';
import { RaftState } from '../../state.ts';
import type { NodeState } from '../shared/node-state.ts';

describe('a server that receives TimeoutNow', () => {
  it('skips pre-vote and requests votes with the leadershipTransfer flag', () => {
    const node = newNode();
    const out = receiveTimeoutNow(node);
    expect(kindsOf(out)).toEqual([
      'reply',
      'observe',
      'observe',
      'persistHardState',
      'observe',
      'sendVote',
      'sendVote',
    ]);
    expect(singleEffect(out, 'persistHardState')).toMatchObject({ term: 2, vote: voteFor('a', 2) });
    expect(effectsOfKind(out, 'sendVote')[0]?.request.leadershipTransfer).toBe(true);
    expect(timersOf(out)).toEqual(['heartbeat=off', 'election=2000']);
  });

  it('steps down if another server wins the term (§5.2)', () => {
    const node = newNode();
    receiveTimeoutNow(node);
    step(node, {
      kind: 'appendEntries',
      request: appendRequestFrom('b', { term: 2 }),
      requestID: 2,
    });
    expect(node).toMatchObject({ role: RaftState.Follower, candidateFromTransfer: false });
  });

  // Go: hashicorp/raft#487
  it('rejects AppendEntries from the old leader and remains a candidate', () => {
    const node = newNode();
    receiveTimeoutNow(node);
    const out = step(node, {
      kind: 'appendEntries',
      request: appendRequestFrom('b', { term: 1 }),
      requestID: 2,
    });
    expect(singleEffect(out, 'reply').reply).toMatchObject({ success: false, term: 2 });
    expect(node.role).toBe(RaftState.Candidate);
  });

  it('rejects the request as a leader or non-voter', () => {
    const { node } = newLeader();
    expect(kindsOf(receiveTimeoutNow(node))).toEqual(['fail']);
    expect(node.role).toBe(RaftState.Leader);
    const nonvoter = new Configuration([server('b'), server('a', ServerSuffrage.Nonvoter)]);
    expect(kindsOf(receiveTimeoutNow(newNode({ servers: nonvoter })))).toEqual(['fail']);
  });

  function deliverTimeoutNow(node: NodeState, rpcHeader: RPCHeader, ms: number, receivedMs = ms) {
    const request = new TimeoutNowRequest({ rpcHeader });
    return kindsOf(step(node, { kind: 'timeoutNow', request, requestID: 1, receivedMs }, ms));
  }

  /** Returns a follower whose last contact with leader b was at `ms`. */
  function follower(ms = 0, node = newNode()) {
    step(
      node,
      { kind: 'appendEntries', request: appendRequestFrom('b', { term: 1 }), requestID: 2 },
      ms,
    );
    return node;
  }

  it('rejects the request from a different leader or after a gap in leader contact', () => {
    expect(deliverTimeoutNow(follower(), headerOf('c'), 10)).toEqual(['fail']);
    expect(deliverTimeoutNow(follower(), headerOf('b'), 1000)).toEqual(['fail']);
    const resumed = follower(5000, follower());
    expect(deliverTimeoutNow(resumed, headerOf('b'), 5001)).toEqual(['fail']);
    expect(deliverTimeoutNow(resumed, headerOf('b'), 5900)).toEqual(['fail']);
    expect(deliverTimeoutNow(follower(), headerOf('b'), 10)).toContain('persistHardState');
  });

  it('rejects a request that waited for longer than an election timeout', () => {
    const inContact = () =>
      [0, 800, 1600, 2000].reduce((node, ms) => follower(ms, node), newNode());
    expect(deliverTimeoutNow(inContact(), headerOf('b'), 2010, 9)).toEqual(['fail']);
    expect(deliverTimeoutNow(inContact(), headerOf('b'), 2010, 10)).toContain('persistHardState');
  });

  it('accepts the request from a new leader, however long the election took', () => {
    const node = follower(5000, follower());
    step(
      node,
      { kind: 'appendEntries', request: appendRequestFrom('c', { term: 2 }), requestID: 3 },
      9000,
    );
    expect(deliverTimeoutNow(node, headerOf('c'), 9001)).toContain('persistHardState');
  });

  it('rejects the request unless it is following the sender', () => {
    const legacyHeader = { protocolVersion: 3, id: null, addr: null };
    expect(deliverTimeoutNow(newNode(), headerOf('b'), 10)).toEqual(['fail']);
    expect(deliverTimeoutNow(newNode(), legacyHeader, 10)).toEqual(['fail']);
    expect(deliverTimeoutNow(follower(), { ...headerOf('c'), addr: null }, 10)).toEqual(['fail']);
    expect(deliverTimeoutNow(follower(), legacyHeader, 10)).toContain('persistHardState');
  });
});
