import { describe, expect, it } from 'vitest';
import {
  applyMany,
  firstOf,
  longerTimeouts,
  standaloneTransport,
  startWithLeader,
} from '../../../dev/fixtures/behavior.ts';
import {
  appendReplied,
  command,
  completeSend,
  effectsOfKind,
  elect,
  headerOf,
  newLeader,
  newNode,
  peerOf,
  singleEffect,
  step,
  stepPeerLoop,
  voters,
} from '../../../dev/fixtures/core.ts';
import { Gate, TestCluster } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { encodeConfiguration } from '../../configuration-codec.ts';
import type { EffectOf, Effects } from '../../core/shared/effect.ts';
import type { MainInput } from '../../core/shared/input.ts';
import {
  AppendEntriesRequest,
  InstallSnapshotRequest,
  RequestPreVoteRequest,
  RequestVoteRequest,
  TimeoutNowRequest,
} from '../../ports/messages.ts';
import { RaftState } from '../../state.ts';

describe('a partitioned follower', () => {
  // Go: TestRaft_BehindFollower
  it('catches up on 100 commands without a leader change', async () => {
    const { nodes, leader, others } = await startWithLeader(3);
    const [behind, other] = firstOf(others, 2);
    nodes.isolate(behind);
    await applyMany(nodes, leader, 100);
    expect(behind.raft.lastContact()).not.toBeNull();
    await nodes.waitForConvergence(100, [leader, other]);
    expect(behind.applied).toEqual([]);
    nodes.connect();
    await nodes.waitForConvergence(100);
    expect(await nodes.leader()).toBe(leader);
    await nodes.close();
  });

  it('has separate failure counts for heartbeats and entries', () => {
    const { node } = newLeader();
    const peer = peerOf(node, 'b');
    const error = new Error('unreachable');
    const known = { peer, round: 1, sentAtMs: 0, receivedAtMs: 0, outcome: { error } };
    stepPeerLoop(node, { kind: 'heartbeatReply', ...known });
    expect([peer.heartbeatFailures, peer.failures]).toEqual([1, 0]);
    const sent = { epoch: peer.epoch, prevIndex: 1, count: 1, commitIndex: 0 };
    stepPeerLoop(node, { kind: 'appendReply', ...known, ...sent });
    stepPeerLoop(node, { kind: 'sendFailed', peer, epoch: peer.epoch, error });
    expect([peer.heartbeatFailures, peer.failures]).toEqual([1, 2]);
  });
});

describe('a leader with a gap in its log', () => {
  /** Creates a leader with entries 1, 2, 10 and 11; a user restore left the gap. */
  function withGap() {
    const node = newNode({ log: [1, 1], currentTerm: 1 });
    node.terms.append(10, 11, 1);
    node.snapshotIndex = 9;
    node.snapshotTerm = 1;
    node.commitIndex = 9;
    node.lastApplied = 9;
    const { out } = elect(node);
    const peer = peerOf(node, 'b');
    const first = effectsOfKind(out, 'sendAppend').find((effect) => effect.peer === peer);
    if (first === undefined) throw new Error('expected a request to b');
    stepPeerLoop(node, { kind: 'appendSent', peer, epoch: 0, count: 1 });
    stepPeerLoop(node, { kind: 'senderReady', peer, epoch: 0 });
    return { node, first };
  }

  it.each([
    ['before the gap', 1],
    ['at the start of the gap', 2],
    ['inside the gap', 5],
  ])('sends the snapshot to a follower whose log ends %s', (_, lastLog) => {
    const { node, first } = withGap();
    const rejection = { success: false, lastLog, noRetryBackoff: true };
    let out = appendReplied(node, first, rejection);
    const next = effectsOfKind(out, 'sendAppend')[0];
    if (next !== undefined) {
      // Entries before the gap are sent from the log first.
      expect([next.first, node.terms.termAt(next.first)]).toEqual([lastLog + 1, 1]);
      const { peer, epoch } = next;
      out = stepPeerLoop(node, { kind: 'entriesUnavailable', peer, epoch });
    }
    expect(effectsOfKind(out, 'sendSnapshot')).toHaveLength(1);
  });

  it('sends entries to a follower whose log already covers the gap', () => {
    const { node, first } = withGap();
    const out = appendReplied(node, first, { success: false, lastLog: 9, noRetryBackoff: true });
    expect(singleEffect(out, 'sendAppend')).toMatchObject({ prevIndex: 9, prevTerm: 1, first: 10 });
  });
});

describe('a pipeline that gets a rejection while another send is pending', () => {
  // Go: hashicorp/raft#612, hashicorp/raft#611
  it('is closed, and the follower still gets every entry', () => {
    const node = newNode();
    const { out: initialEffects } = elect(node);
    const peer = peerOf(node, 'b');
    const toPeer = (out: Effects): EffectOf<'sendAppend'> => {
      const found = effectsOfKind(out, 'sendAppend').find((effect) => effect.peer === peer);
      if (found === undefined) throw new Error('expected a request to b');
      return found;
    };
    const first = toPeer(initialEffects);
    completeSend(node, first);
    appendReplied(node, first, {});
    expect(peer.state).toBe('pipeline');

    const ahead = toPeer(step(node, { kind: 'propose', proposals: [command] }));
    completeSend(node, ahead);
    const stuck = toPeer(step(node, { kind: 'propose', proposals: [command] }));
    const rejection = { success: false, lastLog: 1, noRetryBackoff: true };
    const out = appendReplied(node, ahead, rejection);
    expect(out.list.map(({ kind }) => kind)).toEqual(['closePipeline', 'sendAppend']);
    expect(toPeer(out)).toMatchObject({ first: 2, last: 4, pipelined: false });
    // The send still pending in the closed pipeline is ignored when it completes.
    expect(completeSend(node, stuck).list).toEqual([]);
    expect(peer).toMatchObject({ sending: true, inFlight: 0, sendIndex: 2 });
  });
});

describe('an RPC response', () => {
  const last = { lastLogIndex: 9, lastLogTerm: 9 };
  const rpcHeader = headerOf('b');

  it.each<[string, MainInput, object]>([
    [
      'AppendEntries',
      { kind: 'appendEntries', request: new AppendEntriesRequest({ rpcHeader }), requestID: 7 },
      headerOf('a'),
    ],
    [
      'RequestVote',
      {
        kind: 'requestVote',
        request: new RequestVoteRequest({ rpcHeader, ...last }),
        requestID: 7,
      },
      headerOf('a'),
    ],
    [
      'RequestPreVote',
      { kind: 'requestPreVote', request: new RequestPreVoteRequest({ rpcHeader }), requestID: 7 },
      headerOf('a'),
    ],
    [
      'InstallSnapshot',
      {
        kind: 'installSnapshot',
        request: new InstallSnapshotRequest({
          rpcHeader,
          snapshotVersion: 1,
          term: 4,
          lastLogIndex: 9,
          lastLogTerm: 1,
          configuration: encodeConfiguration(voters('a', 'b')),
        }),
        requestID: 7,
      },
      headerOf('a'),
    ],
    [
      'TimeoutNow',
      {
        kind: 'timeoutNow',
        request: new TimeoutNowRequest({ rpcHeader }),
        requestID: 7,
        receivedMs: 0,
      },
      headerOf('a'),
    ],
  ])('to %s identifies the responder in its header', (_, input, header) => {
    const node = newNode({ currentTerm: 5 });
    const heartbeat = new AppendEntriesRequest({ rpcHeader, term: 5 });
    step(node, { kind: 'appendEntries', request: heartbeat, requestID: 6 });
    const { reply } = singleEffect(step(node, input), 'reply');
    expect(reply.rpcHeader).toEqual({ ...header, needsClusterID: true });
  });
});

describe('a follower that installs a snapshot', () => {
  it('keeps responding to heartbeats', async () => {
    const nodes = new TestCluster();
    const { time } = nodes;
    const raft = await nodes.add({ config: longerTimeouts }).start();
    const trans = standaloneTransport(nodes);
    const rpcHeader = headerOf('b');
    const beat = () =>
      time.result(
        trans.appendEntries('a', 'a:1', new AppendEntriesRequest({ rpcHeader, term: 3 })),
        5,
      );
    await beat();
    const gate = new Gate();
    const state = utf8('["x"]');
    async function* slow() {
      await gate.pass();
      yield state;
    }
    const install = new InstallSnapshotRequest({
      rpcHeader,
      snapshotVersion: 1,
      term: 3,
      lastLogIndex: 9,
      lastLogTerm: 3,
      configuration: encodeConfiguration(voters('a', 'b', 'c')),
      configurationIndex: 1,
      size: state.length,
    });
    const installed = trans.installSnapshot('a', 'a:1', install, slow());
    for (let i = 0; i < 20; i += 1) {
      await time.pass(50);
      expect(await beat()).toMatchObject({ success: true, term: 3 });
    }
    expect([raft.state(), raft.lastIndex()]).toEqual([RaftState.Follower, 0]);
    gate.open();
    expect(await time.result(installed)).toMatchObject({ success: true });
    expect([raft.lastIndex(), raft.appliedIndex()]).toEqual([9, 9]);
    await nodes.close();
  });
});
