import { describe, expect, it } from 'vitest';
import { newLeader, only, peerOf, stepOfPeer } from '../../../dev/fixtures/core.ts';
import { AppendEntriesResponse } from '../../ports/messages.ts';

describe('the pause after a snapshot request that timed out', () => {
  function leader() {
    const { node } = newLeader({ log: [1, 1], first: 6, snapshot: { index: 5, term: 1 } });
    const peer = peerOf(node, 'c');
    const sent = { peer, round: 1, sentAtMs: 0 };
    const timeOut = (): void => {
      Object.assign(peer, { state: 'snapshot', snapshotIndex: 5, nextIndex: 1, sending: false });
      const outcome = { error: new Error('i/o timeout') };
      stepOfPeer(node, { kind: 'snapshotReply', ...sent, epoch: peer.epoch, index: 5, outcome });
    };
    const report = (lastLog: number) => {
      const outcome = { reply: new AppendEntriesResponse({ term: 2, lastLog, success: true }) };
      return only(stepOfPeer(node, { kind: 'heartbeatReply', ...sent, outcome }), 'sendAppend');
    };
    return { peer, timeOut, report };
  }

  it('ends when a heartbeat shows the snapshot, which does not count as a match yet', () => {
    const { peer, timeOut, report } = leader();
    timeOut();
    expect(report(2)).toEqual([]);
    expect(report(5)).toMatchObject([{ prevIndex: 5, first: 6 }]);
    expect(peer).toMatchObject({ failures: 0, matchIndex: 0 });
  });

  it('ends when the snapshot has replaced a longer log', () => {
    const { timeOut, report } = leader();
    report(7);
    timeOut();
    expect(report(5)).toMatchObject([{ prevIndex: 5, first: 6 }]);
  });

  it('goes on if the log of the follower was that long before', () => {
    const { timeOut, report } = leader();
    report(7);
    timeOut();
    expect(report(7)).toEqual([]);
  });
});
