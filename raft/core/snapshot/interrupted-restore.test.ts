import { describe, expect, it } from 'vitest';
import {
  appendBy,
  commitWith,
  elect,
  entries,
  headerOf,
  kindsOf,
  type NodeOptions,
  newNode,
  only,
  peerOf,
  step,
  stepOfPeer,
  theOnly,
  voters,
} from '../../../dev/fixtures/core.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { encodeConfiguration } from '../../configuration-codec.ts';
import { InstallSnapshotRequest, InstallSnapshotResponse } from '../../ports/messages.ts';
import type { Effects } from '../effect.ts';
import type { NodeState } from '../node-state.ts';

/** Server c, whose snapshot ends at entry 51 of term 2. */
function follower(options: NodeOptions = {}): NodeState {
  return newNode({
    id: 'c',
    log: [],
    snapshot: { index: 51, term: 2 },
    currentTerm: 3,
    ...options,
  });
}

function append(node: NodeState, fields: Parameters<typeof appendBy>[1] = {}): Effects {
  const request = appendBy('a', { term: 3, ...fields });
  return step(node, { kind: 'appendEntries', request, requestID: 9 });
}

/** The error of a follower for a leader of term 3, which has entry 3 of that term. */
function errorOf(node: NodeState): Error {
  const out = append(node, { prevLogEntry: 2, prevLogTerm: 2, entries: entries(3, 3) });
  return theOnly(out, 'fail').error;
}

/** The leader of term 3, whose no-op is entry 3. */
function leader(): NodeState {
  const node = newNode({ log: [1, 2], currentTerm: 2 });
  elect(node);
  return node;
}

/** The leader gets an error of c as a transport delivers it: without its code. */
function receive(node: NodeState, { message }: Error): Effects {
  const peer = peerOf(node, 'c');
  const outcome = { error: new RaftError('ERR_REMOTE', message) };
  const sent = { prevIndex: 2, count: 1, commitIndex: 0, round: 1, sentAtMs: 0 };
  return stepOfPeer(node, { kind: 'appendReply', peer, epoch: peer.epoch, ...sent, outcome });
}

function snapshotAt(node: NodeState, index: number, term: number): void {
  step(node, { kind: 'snapshotTaken', index, term, durableIndex: 3, retainableFrom: 1 });
}

describe('a follower with an interrupted restore', () => {
  it('makes the leader take a snapshot, and gets it at the next attempt', () => {
    const node = leader();
    commitWith(node, 'b', 3);
    expect(kindsOf(receive(node, errorOf(follower())))).toEqual(['takeSnapshot']);
    expect(peerOf(node, 'c').backingOff).toBe(true);
    snapshotAt(node, 3, 3);
    expect(kindsOf(receive(node, errorOf(follower())))).toEqual(['sendSnapshot']);
  });

  it('gets no snapshot of the term of the restore: it may lack acknowledged entries', () => {
    const node = leader();
    commitWith(node, 'b', 3);
    snapshotAt(node, 2, 2);
    expect(kindsOf(receive(node, errorOf(follower())))).toEqual(['takeSnapshot']);
  });

  it('causes no snapshot before an entry of a newer term is committed', () => {
    expect(kindsOf(receive(leader(), errorOf(follower())))).toEqual([]);
  });

  it('is noticed if the leader has an entry of an older term at the index of the restore', () => {
    const out = append(follower(), {
      prevLogEntry: 50,
      prevLogTerm: 1,
      entries: entries(51, 1, 3),
    });
    expect(theOnly(out, 'fail').error).toMatchObject({ code: 'ERR_SNAPSHOT_CONTRADICTED' });
  });

  it('gets nothing from a leader that wanted to reach another server', () => {
    const node = leader();
    commitWith(node, 'b', 3);
    snapshotAt(node, 3, 3);
    expect(kindsOf(receive(node, errorOf(follower({ id: 'x' }))))).toEqual([]);
  });

  it('gets a snapshot that did not help again only after a pause', () => {
    const node = leader();
    commitWith(node, 'b', 3);
    snapshotAt(node, 3, 3);
    const pausesAfterSnapshot = (): boolean => {
      const { peer, epoch, round } = theOnly(receive(node, errorOf(follower())), 'sendSnapshot');
      const outcome = { reply: new InstallSnapshotResponse({ term: 3, success: true }) };
      const sent = { peer, epoch, round, index: 3, sentAtMs: 0 };
      stepOfPeer(node, { kind: 'snapshotReply', ...sent, outcome });
      return peer.backingOff;
    };
    expect([pausesAfterSnapshot(), pausesAfterSnapshot()]).toEqual([false, true]);
  });

  it('answers heartbeats again while the snapshot arrives', () => {
    const node = follower();
    append(node);
    errorOf(node);
    expect(only(append(node), 'fail')).toHaveLength(1);
    const request = new InstallSnapshotRequest({
      rpcHeader: headerOf('a'),
      snapshotVersion: 1,
      term: 3,
      lastLogIndex: 3,
      lastLogTerm: 3,
      configuration: encodeConfiguration(voters('a', 'b', 'c')),
      configurationIndex: 1,
    });
    theOnly(step(node, { kind: 'installSnapshot', request, requestID: 8 }), 'receiveSnapshot');
    expect(theOnly(append(node), 'reply').reply).toMatchObject({ success: true });
  });
});

it('a follower saves once that a leader has committed its snapshot', () => {
  const node = follower();
  const saved = (leaderCommitIndex: number) =>
    only(
      append(node, { prevLogEntry: 51, prevLogTerm: 2, leaderCommitIndex }),
      'persistConfirmedSnapshot',
    );
  expect([saved(50), saved(51), saved(51)]).toMatchObject([[], [{ index: 51 }], []]);
});

it('a server saves that its snapshot is committed when it deletes the last entry of it', () => {
  const node = leader();
  commitWith(node, 'b', 3);
  node.config.trailingLogs = 0;
  const taken = { index: 3, term: 3, durableIndex: 3, retainableFrom: 4 };
  const out = step(node, { kind: 'snapshotTaken', ...taken });
  expect(kindsOf(out)).toEqual(['persistConfirmedSnapshot', 'compactLog']);
});

describe('a follower whose snapshot is committed does not ask for another', () => {
  it.each<[string, () => NodeState]>([
    ['its log has the last entry of the snapshot', () => follower({ first: 50, log: [2, 2] })],
    ['it has saved that', () => Object.assign(follower(), { confirmedSnapshot: 51 })],
    [
      'a later entry is committed',
      () => Object.assign(follower({ first: 52, log: [2] }), { commitIndex: 52, lastApplied: 52 }),
    ],
  ])('if %s', (_, make) => {
    const error = errorOf(make());
    expect(error).toMatchObject({ code: 'ERR_COMMITTED_CONFLICT' });
    const node = leader();
    commitWith(node, 'b', 3);
    expect(kindsOf(receive(node, error))).toEqual([]);
  });
});
