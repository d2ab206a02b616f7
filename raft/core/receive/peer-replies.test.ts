import { describe, expect, it } from 'vitest';
import {
  appendReplied,
  command,
  effectsOfKind,
  elect,
  headerOf,
  completeSend as markSent,
  newLeader,
  newNode,
  peerOf,
  runPosted,
  server,
  singleEffect,
  step,
  stepPeerLoop,
} from '../../../dev/fixtures/core.ts';
import { change, establishedLeader } from '../../../dev/fixtures/new-server.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { Configuration, hasVote, ServerSuffrage } from '../../configuration.ts';
import { AppendEntriesResponse, InstallSnapshotResponse } from '../../ports/messages.ts';
import type { Effects } from '../shared/effect.ts';
import { type NodeState, setClusterID } from '../shared/node-state.ts';

it('advances the match index only for the acknowledged request, not others in flight', () => {
  const node = newNode();
  const { out } = elect(node);
  const peer = peerOf(node, 'b');
  const send = (effects: typeof out) => {
    const request = effectsOfKind(effects, 'sendAppend').find((effect) => effect.peer === peer);
    if (request === undefined) return expect.fail('no request');
    markSent(node, request);
    return request;
  };
  const propose = () => step(node, { kind: 'propose', proposals: [command] });
  appendReplied(node, send(out), {});
  const one = send(propose());
  const two = send(propose());
  appendReplied(node, one, {});
  expect([peer.matchIndex, two.last]).toEqual([3, 4]);
});

it('backs off after sending a snapshot that the follower already had', () => {
  const { node } = newLeader({ log: [1, 1], first: 6, snapshot: { index: 5, term: 1 } });
  const peer = peerOf(node, 'c');
  const pausesAfterSnapshot = (): boolean => {
    Object.assign(peer, { state: 'snapshot', snapshotIndex: 5, nextIndex: 1, sending: false });
    const outcome = { reply: new InstallSnapshotResponse({ term: 2, success: true }) };
    const sent = { peer, epoch: peer.epoch, round: 1, index: 5, sentAtMs: 0, receivedAtMs: 0 };
    stepPeerLoop(node, { kind: 'snapshotReply', ...sent, outcome });
    return peer.backingOff;
  };
  expect([pausesAfterSnapshot(), pausesAfterSnapshot()]).toEqual([false, true]);
});

describe('log repair', () => {
  const CLUSTER_ID = '0123456789abcdef';
  const WITH_ID = { ...headerOf('b'), clusterID: utf8(CLUSTER_ID) };

  /** Elects a leader that has these ranges of entries, and returns its first request to b. */
  function leaderWith(...ranges: (readonly [first: number, last: number])[]) {
    const node = newNode({ log: [], snapshot: { index: 90, term: 1 } });
    for (const [first, last] of ranges) node.terms.append(first, last, 1);
    setClusterID(node, CLUSTER_ID);
    const requests = effectsOfKind(elect(node).out, 'sendAppend');
    let request = requests.find(({ peer }) => peer.server.id === 'b');

    /** Replies, by default with a conflict. Returns the next request's previous index. */
    const reply = (fields: Partial<AppendEntriesResponse> = {}): number | 'snapshot' => {
      if (request === undefined) return expect.fail('no request');
      markSent(node, request);
      const conflict = { rpcHeader: WITH_ID, success: false, noRetryBackoff: true, lastLog: 100 };
      const out = appendReplied(node, request, { ...conflict, ...fields });
      if (request.peer.state === 'snapshot') return 'snapshot';
      const retry = { kind: 'peerTimer', peer: request.peer, timer: 'retry' } as const;
      request = singleEffect(
        request.peer.backingOff ? stepPeerLoop(node, retry) : out,
        'sendAppend',
      );
      return request.prevIndex;
    };
    const replyTimes = (count: number, fields?: Partial<AppendEntriesResponse>) =>
      Array.from({ length: count }, () => reply(fields));
    return { reply, replyTimes };
  }

  it('doubles the step after each conflict', () => {
    expect(leaderWith([1, 100]).replyTimes(6)).toEqual([99, 97, 93, 85, 69, 37]);
  });

  it('steps back one entry at a time for a follower without the cluster ID', () => {
    const { replyTimes } = leaderWith([1, 100]);
    expect(replyTimes(3, { rpcHeader: headerOf('b') })).toEqual([99, 98, 97]);
  });

  it('tries its oldest entry before it sends a snapshot', () => {
    expect(leaderWith([80, 100]).replyTimes(6)).toEqual([99, 97, 93, 85, 80, 'snapshot']);
  });

  it('does not skip into or over a gap in its log', () => {
    const { replyTimes } = leaderWith([1, 86], [91, 100]);
    expect(replyTimes(6)).toEqual([99, 97, 93, 91, 90, 'snapshot']);
  });

  it('does not skip after a rejection that is not a conflict', () => {
    const { reply, replyTimes } = leaderWith([1, 100]);
    expect(replyTimes(3, { noRetryBackoff: false })).toEqual([99, 98, 97]);
    expect(reply({ lastLog: 50 })).toBe(50);
    expect(replyTimes(2, { lastLog: 50 })).toEqual([49, 47]);
  });

  it('starts with a single step again after an accepted request', () => {
    const { reply, replyTimes } = leaderWith([1, 100]);
    expect(replyTimes(5).at(-1)).toBe(69);
    expect(reply({ success: true })).toBe(73);
    expect(reply()).toBe(72);
  });
});

describe('an idle leader that lost the reply to a snapshot of its whole log', () => {
  /** Returns the effects of the follower's reply to the next, empty request. */
  function probe(node: NodeState): Effects {
    const peer = peerOf(node, 'c');
    Object.assign(peer, { state: 'snapshot', snapshotIndex: 2, nextIndex: 1, sending: false });
    const sent = { peer, epoch: peer.epoch, round: 1, index: 2, sentAtMs: 0, receivedAtMs: 0 };
    const outcome = { error: new Error('i/o timeout') };
    stepPeerLoop(node, { kind: 'snapshotReply', ...sent, outcome });
    const retry = stepPeerLoop(node, { kind: 'peerTimer', peer, timer: 'retry' });
    const request = singleEffect(retry, 'sendAppend');
    expect(request).toMatchObject({ prevIndex: 2, first: 3, last: 2 });
    markSent(node, request);
    return appendReplied(node, request, { lastLog: 2 });
  }

  it('transfers leadership to that follower', () => {
    const node = establishedLeader();
    step(node, { kind: 'transfer', target: server('c'), requestID: 5 });
    expect(singleEffect(probe(node), 'sendTimeoutNow').id).toBe('c');
  });

  it('promotes that follower', () => {
    const servers = [server('a'), server('b'), server('c', ServerSuffrage.Nonvoter)];
    const node = establishedLeader(new Configuration(servers));
    change(node, 'c');
    runPosted(node, probe(node));
    expect(hasVote(node.configurations.latest, 'c')).toBe(true);
  });

  it('repeats the former members, which the snapshot does not list', () => {
    const node = establishedLeader();
    node.formerMembers.add({ id: 'd', address: 'd:1', removedAt: 1, held: null });
    const { entries } = singleEffect(runPosted(node, probe(node)), 'startAppend');
    expect(entries).toMatchObject([{ data: node.formerMembers.encode() }]);
  });
});

describe('backoff after an InstallSnapshot timeout', () => {
  function leader() {
    const { node } = newLeader({ log: [1, 1], first: 6, snapshot: { index: 5, term: 1 } });
    const peer = peerOf(node, 'c');
    const sent = { peer, round: 1, sentAtMs: 0, receivedAtMs: 0 };
    const timeOut = (): void => {
      Object.assign(peer, { state: 'snapshot', snapshotIndex: 5, nextIndex: 1, sending: false });
      const outcome = { error: new Error('i/o timeout') };
      stepPeerLoop(node, { kind: 'snapshotReply', ...sent, epoch: peer.epoch, index: 5, outcome });
    };
    const report = (lastLog: number) => {
      const outcome = { reply: new AppendEntriesResponse({ term: 2, lastLog, success: true }) };
      return effectsOfKind(
        stepPeerLoop(node, { kind: 'heartbeatReply', ...sent, outcome }),
        'sendAppend',
      );
    };
    return { peer, timeOut, report };
  }

  it('resumes without advancing the match index when a heartbeat reply reports the snapshot', () => {
    const { peer, timeOut, report } = leader();
    timeOut();
    expect(report(2)).toEqual([]);
    expect(report(5)).toMatchObject([{ prevIndex: 5, first: 6 }]);
    expect(peer).toMatchObject({ failures: 0, matchIndex: 0 });
  });

  it('resumes when the snapshot has replaced a longer log', () => {
    const { timeOut, report } = leader();
    report(7);
    timeOut();
    expect(report(5)).toMatchObject([{ prevIndex: 5, first: 6 }]);
  });

  it('keeps backing off if the follower’s last index is unchanged', () => {
    const { timeOut, report } = leader();
    report(7);
    timeOut();
    expect(report(7)).toEqual([]);
  });
});
