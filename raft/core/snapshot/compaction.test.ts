import { describe, expect, it } from 'vitest';
import {
  ackFrom,
  commitWith,
  effectsOfKind,
  leadershipOf,
  newLeader,
  newNode,
  peerOf,
  recordingLogger,
  step,
  stepPeerLoop,
} from '../../../dev/fixtures/core.ts';
import { InstallSnapshotResponse } from '../../ports/messages.ts';
import type { NodeState } from '../shared/node-state.ts';

/** Creates a node with entries 1 to 10 applied and `trailingLogs` set to 2. */
function node(options: Parameters<typeof newNode>[0] = {}): NodeState {
  return newNode({ log: [1, 1, 1, 1, 1, 2, 2, 2, 2, 2], commitIndex: 10, ...options });
}

function taken(on: NodeState, index: number, term: number, durableIndex = 10) {
  const snapshot = { index, term, durableIndex, retainableFrom: 1 };
  const { list } = step(on, { kind: 'snapshotTaken', requestID: 1, ...snapshot });
  expect(list.at(-1)).toEqual({ kind: 'settle', requestID: 1, value: undefined });
  return { list: list.slice(0, -1) };
}

describe('log compaction after a local snapshot', () => {
  it('deletes the entries that the snapshot covers', () => {
    const { log, lines } = recordingLogger();
    const on = node({ logger: log });
    expect(taken(on, 6, 2).list).toEqual([{ kind: 'compactLog', upTo: 6 }]);
    expect(on).toMatchObject({ snapshotIndex: 6, snapshotTerm: 2 });
    expect(on.terms.firstIndex).toBe(7);
    expect(lines).toEqual(['info: compacting logs']);
  });

  it('keeps trailingLogs entries for slow followers', () => {
    const on = node();
    expect(taken(on, 10, 2).list).toEqual([{ kind: 'compactLog', upTo: 8 }]);
    expect(on.terms.firstIndex).toBe(9);
  });

  it('keeps entries that are not durable yet', () => {
    expect(taken(node(), 10, 2, 7).list).toEqual([{ kind: 'compactLog', upTo: 5 }]);
  });

  it('deletes the whole log when trailingLogs is 0', () => {
    const on = node({ config: { trailingLogs: 0 } });
    expect(taken(on, 10, 2).list).toEqual([{ kind: 'compactLog', upTo: 10 }]);
    expect(on.terms.runs).toEqual([]);
    expect(taken(on, 10, 2).list).toEqual([]);
  });

  it('deletes nothing when the log is shorter than trailingLogs', () => {
    const { log, lines } = recordingLogger();
    const on = node({ logger: log, config: { trailingLogs: 100 } });
    expect(taken(on, 6, 2).list).toEqual([]);
    expect(on.snapshotIndex).toBe(6);
    expect(lines).toEqual(['info: no logs to truncate']);
  });

  describe('on a leader', () => {
    /** Creates a leader with entries 1 to 12 committed; b has all of them, c has up to `held`. */
    function leader(held: number) {
      const { node } = newLeader({ log: [1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1], commitIndex: 11 });
      commitWith(node, 'b', 12);
      ackFrom(node, 'c', held);
      peerOf(node, 'c').nextIndex = held + 1;
      const take = (retainableFrom = 1, ms = 0) => {
        const snapshot = { index: 12, term: 2, durableIndex: 12, retainableFrom };
        return effectsOfKind(
          step(node, { kind: 'snapshotTaken', requestID: 1, ...snapshot }, ms),
          'compactLog',
        );
      };
      return { node, take };
    }

    it('keeps the entries an active follower needs, plus the preceding entry', () => {
      expect(leader(12).take()).toMatchObject([{ upTo: 10 }]);
      expect(leader(5).take()).toMatchObject([{ upTo: 4 }]);
    });

    it('keeps no extra entries for an unresponsive follower', () => {
      expect(leader(5).take(1, 5000)).toMatchObject([{ upTo: 10 }]);
    });

    it('limits retained entries to the size of a snapshot', () => {
      expect(leader(5).take(8)).toMatchObject([{ upTo: 7 }]);
      expect(leader(5).take(100)).toMatchObject([{ upTo: 10 }]);
    });

    it('keeps the entries after an in-flight snapshot, however long the transfer takes', () => {
      const { node, take } = leader(5);
      Object.assign(peerOf(node, 'c'), { state: 'snapshot', snapshotIndex: 7 });
      expect(take(1, 1_000_000)).toMatchObject([{ upTo: 6 }]);
    });

    it('lets a follower installing the previous snapshot continue from the log', () => {
      const { node } = newLeader({ log: [1, 1], first: 6, snapshot: { index: 5, term: 1 } });
      const peer = peerOf(node, 'c');
      const receiving = { state: 'snapshot', snapshotIndex: 5, nextIndex: 1, sendIndex: 1 };
      Object.assign(peer, { ...receiving, sending: false });
      commitWith(node, 'b', 8);
      taken(node, 8, 2, 8);
      expect(node).toMatchObject({ snapshotIndex: 8, terms: { firstIndex: 6 } });
      const reply = new InstallSnapshotResponse({ term: 2, success: true });
      const sent = { peer, epoch: peer.epoch, round: 1, sentAtMs: 0, receivedAtMs: 0, index: 5 };
      const out = stepPeerLoop(node, { kind: 'snapshotReply', ...sent, outcome: { reply } });
      expect(effectsOfKind(out, 'sendAppend')).toMatchObject([
        { prevIndex: 5, prevTerm: 1, first: 6 },
      ]);
    });

    it('keeps the entries a joining voter needs', () => {
      const { node, take } = leader(12);
      const change = { command: 0, serverID: 'd', serverAddress: 'd:1', prevIndex: 0 } as const;
      step(node, { kind: 'changeConfiguration', change, requestID: 1 });
      const peer = leadershipOf(node).catchUps.get('d')?.peer;
      Object.assign(peer ?? {}, { state: 'snapshot', snapshotIndex: 7 });
      expect(take()).toMatchObject([{ upTo: 6 }]);
    });
  });

  // Go: hashicorp/raft#248
  it('ignores a snapshot that finishes after a newer one was installed', () => {
    const on = node({ log: [2, 2], first: 9, snapshot: { index: 8, term: 2 } });
    expect(taken(on, 6, 2).list).toEqual([]);
    expect(on).toMatchObject({ snapshotIndex: 8, snapshotTerm: 2 });
  });

  it('ignores a snapshot of a restored state that the leader has since replaced', () => {
    const on = node({ log: [3, 3], first: 9, snapshot: { index: 8, term: 3 } });
    expect(taken(on, 20, 2).list).toEqual([]);
    expect(on).toMatchObject({ snapshotIndex: 8, snapshotTerm: 3 });
  });
});
