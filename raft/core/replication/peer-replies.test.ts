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
  step,
  stepPeerLoop,
} from '../../../dev/fixtures/core.ts';
import { AppendEntriesResponse, InstallSnapshotResponse } from '../../ports/messages.ts';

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
