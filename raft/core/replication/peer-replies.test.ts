import { describe, expect, it } from 'vitest';
import {
  appendReplied,
  command,
  effectsOfKind,
  elect,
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
import { Configuration, hasVote, ServerSuffrage } from '../../configuration.ts';
import { AppendEntriesResponse, InstallSnapshotResponse } from '../../ports/messages.ts';
import type { Effects } from '../effect.ts';
import type { NodeState } from '../node-state.ts';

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
