import { describe, expect, it } from 'vitest';
import {
  commitWith,
  heldBy,
  leadershipOf,
  newLeader,
  newNode,
  only,
  peerOf,
  recordingLogger,
  step,
  stepOfPeer,
} from '../../../dev/fixtures/core.ts';
import { InstallSnapshotResponse } from '../../ports/messages.ts';
import type { NodeState } from '../node-state.ts';

/** A node with entries 1 to 10, all applied, that keeps the last two behind a snapshot. */
function node(options: Parameters<typeof newNode>[0] = {}): NodeState {
  return newNode({ log: [1, 1, 1, 1, 1, 2, 2, 2, 2, 2], commitIndex: 10, ...options });
}

function taken(on: NodeState, index: number, term: number, durableIndex = 10) {
  return step(on, { kind: 'snapshotTaken', index, term, durableIndex, retainableFrom: 1 });
}

describe('a local snapshot', () => {
  it('deletes the entries that it covers (S148)', () => {
    const { log, lines } = recordingLogger();
    const on = node({ logger: log });
    expect(taken(on, 6, 2).list).toEqual([{ kind: 'compactLog', upTo: 6 }]);
    expect(on).toMatchObject({ snapshotIndex: 6, snapshotTerm: 2 });
    expect(on.terms.firstIndex).toBe(7);
    expect(lines).toEqual(['info: compacting logs']);
  });

  it('keeps the last entries for slow followers (S148)', () => {
    const on = node();
    expect(taken(on, 10, 2).list).toEqual([{ kind: 'compactLog', upTo: 8 }]);
    expect(on.terms.firstIndex).toBe(9);
  });

  it('keeps entries that are not durable yet', () => {
    expect(taken(node(), 10, 2, 7).list).toEqual([{ kind: 'compactLog', upTo: 5 }]);
  });

  it('may delete the whole log (S148)', () => {
    const on = node({ config: { trailingLogs: 0 } });
    expect(taken(on, 10, 2).list).toEqual([{ kind: 'compactLog', upTo: 10 }]);
    expect(on.terms.runs).toEqual([]);
    expect(taken(on, 10, 2).list).toEqual([]);
  });

  it('of a short log deletes nothing (S148)', () => {
    const { log, lines } = recordingLogger();
    const on = node({ logger: log, config: { trailingLogs: 100 } });
    expect(taken(on, 6, 2).list).toEqual([]);
    expect(on.snapshotIndex).toBe(6);
    expect(lines).toEqual(['info: no logs to truncate']);
  });

  describe('of a leader', () => {
    /** Leads with entries 1 to 12, all committed; b holds all, c holds `held`. */
    function leader(held: number) {
      const { node } = newLeader({ log: [1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1], commitIndex: 11 });
      commitWith(node, 'b', 12);
      heldBy(node, 'c', held);
      peerOf(node, 'c').nextIndex = held + 1;
      const take = (retainableFrom = 1, ms = 0) => {
        const snapshot = { index: 12, term: 2, durableIndex: 12, retainableFrom };
        return only(step(node, { kind: 'snapshotTaken', ...snapshot }, ms), 'compactLog');
      };
      return { node, take };
    }

    it('keeps what an active follower lacks, and the entry before', () => {
      expect(leader(12).take()).toMatchObject([{ upTo: 10 }]);
      expect(leader(5).take()).toMatchObject([{ upTo: 4 }]);
    });

    it('keeps nothing for a silent follower', () => {
      expect(leader(5).take(1, 5000)).toMatchObject([{ upTo: 10 }]);
    });

    it('keeps no more than the size of a snapshot', () => {
      expect(leader(5).take(8)).toMatchObject([{ upTo: 7 }]);
      expect(leader(5).take(100)).toMatchObject([{ upTo: 10 }]);
    });

    it('keeps the entries after a snapshot in transfer, even a long one', () => {
      const { node, take } = leader(5);
      Object.assign(peerOf(node, 'c'), { state: 'snapshot', snapshotIndex: 7 });
      expect(take(1, 1_000_000)).toMatchObject([{ upTo: 6 }]);
    });

    it('leaves a follower that gets the snapshot before it able to go on behind that one', () => {
      const { node } = newLeader({ log: [1, 1], first: 6, snapshot: { index: 5, term: 1 } });
      const peer = peerOf(node, 'c');
      const receiving = { state: 'snapshot', snapshotIndex: 5, nextIndex: 1, sendIndex: 1 };
      Object.assign(peer, { ...receiving, sending: false });
      commitWith(node, 'b', 8);
      taken(node, 8, 2, 8);
      expect(node).toMatchObject({ snapshotIndex: 8, terms: { firstIndex: 6 } });
      const reply = new InstallSnapshotResponse({ term: 2, success: true });
      const sent = { peer, epoch: peer.epoch, round: 1, sentAtMs: 0, index: 5 };
      const out = stepOfPeer(node, { kind: 'snapshotReply', ...sent, outcome: { reply } });
      expect(only(out, 'sendAppend')).toMatchObject([{ prevIndex: 5, prevTerm: 1, first: 6 }]);
    });

    it('keeps what a new voter needs', () => {
      const { node, take } = leader(12);
      const change = { command: 0, serverID: 'd', serverAddress: 'd:1', prevIndex: 0 } as const;
      step(node, { kind: 'changeConfiguration', change, requestID: 1 });
      const peer = leadershipOf(node).catchUps.get('d')?.peer;
      Object.assign(peer ?? {}, { state: 'snapshot', snapshotIndex: 7 });
      expect(take()).toMatchObject([{ upTo: 6 }]);
    });
  });

  it('that is done after a newer one was installed changes nothing (#248)', () => {
    const on = node({ log: [2, 2], first: 9, snapshot: { index: 8, term: 2 } });
    expect(taken(on, 6, 2).list).toEqual([]);
    expect(on).toMatchObject({ snapshotIndex: 8, snapshotTerm: 2 });
  });

  it('of a restore changes nothing when the leader has replaced that meanwhile', () => {
    const on = node({ log: [3, 3], first: 9, snapshot: { index: 8, term: 3 } });
    expect(taken(on, 20, 2).list).toEqual([]);
    expect(on).toMatchObject({ snapshotIndex: 8, snapshotTerm: 3 });
  });
});
