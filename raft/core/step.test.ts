import { describe, expect, it } from 'vitest';
import {
  appendRequestFrom,
  command,
  commitWith,
  elect,
  kindsOf,
  leadershipOf,
  markAppended,
  newLeader,
  newNode,
  peerOf,
  recordingLogger,
  step,
  stepPeerLoop,
  timersOf,
  voteRequestFrom,
  voters,
} from '../../dev/fixtures/core.ts';
import { ConfigurationChangeCommand } from '../configuration.ts';
import { ErrRaftShutdown } from '../errors.ts';
import {
  InstallSnapshotRequest,
  RequestPreVoteRequest,
  TimeoutNowRequest,
} from '../ports/messages.ts';
import { RaftState } from '../state.ts';
import { applyCommitted } from './log/apply.ts';
import { Effects } from './shared/effect.ts';
import type { MainInput } from './shared/input.ts';

describe('a node', () => {
  it('starts as a follower with a heartbeat timer', () => {
    const { log, lines } = recordingLogger();
    const out = step(newNode({ logger: log }), { kind: 'start' });
    expect([out.list, timersOf(out)]).toEqual([[], ['heartbeat=1000']]);
    expect(lines).toEqual(['info: entering follower state']);
  });

  it('ignores a heartbeat timer that was set in another role', () => {
    const { node } = newLeader();
    const out = step(node, { kind: 'timer', timer: 'heartbeat' }, 9999);
    expect([out.list, out.timers]).toEqual([[], []]);
    expect(node.role).toBe(RaftState.Leader);
  });

  it('returns the committed configuration for a snapshot', () => {
    const node = newNode();
    const out = step(node, { kind: 'snapshotConfiguration', requestID: 4 });
    const value = { configuration: voters('a', 'b', 'c'), configurationIndex: 1, clusterID: '' };
    expect(out.list).toEqual([{ kind: 'settle', requestID: 4, value }]);
  });

  it('throws when an invariant is violated', () => {
    const node = newNode();
    node.lastApplied = 99;
    expect(() => step(node, { kind: 'start' })).toThrow(/applied index 99 must not exceed/);
  });
});

describe('committing entries', () => {
  it('hands each entry to the FSM only once', () => {
    const node = newNode({ log: [1, 1, 1] });
    const out = new Effects();
    applyCommitted(node, 2, out);
    applyCommitted(node, 2, out);
    expect(out.list).toEqual([{ kind: 'apply', upTo: 2 }]);
    expect(node.lastApplied).toBe(2);
  });

  it('ignores a notification that does not advance the commit index', () => {
    const { node, leadership } = newLeader();
    commitWith(node, 'b', 2);
    const again = step(node, { kind: 'commitAdvanced', leadership });
    expect(again.list).toEqual([]);
    expect(node.commitIndex).toBe(2);
  });

  it('ignores a commit notification after leadership is lost', () => {
    const { node, leadership } = newLeader();
    leadership.commitment.match('a', 2);
    leadership.commitment.match('b', 2);
    step(node, {
      kind: 'appendEntries',
      request: appendRequestFrom('b', { term: 9 }),
      requestID: 1,
    });
    expect(step(node, { kind: 'commitAdvanced', leadership }).list).toEqual([]);
    expect(node.commitIndex).toBe(0);
  });
});

describe('a newer term in a peer’s reply', () => {
  it('makes the leader step down only if it exceeds the current term', () => {
    const { node, leadership } = newLeader();
    expect(step(node, { kind: 'newerTerm', leadership, term: 2 }).list).toEqual([]);
    expect(node.role).toBe(RaftState.Leader);
    step(node, { kind: 'newerTerm', leadership, term: 3 });
    expect(node).toMatchObject({ role: RaftState.Follower, currentTerm: 3 });
  });
});

describe('a node that is shut down', () => {
  const error = ErrRaftShutdown;
  const change = {
    command: ConfigurationChangeCommand.RemoveServer,
    serverID: 'b',
    serverAddress: '',
    prevIndex: 0,
  };

  it.each<[MainInput]>([
    [{ kind: 'verify', requestID: 5 }],
    [{ kind: 'readIndex', requestID: 5 }],
    [{ kind: 'changeConfiguration', change, requestID: 5 }],
    [{ kind: 'bootstrap', configuration: voters('a'), requestID: 5 }],
    [{ kind: 'transfer', target: null, requestID: 5 }],
    [{ kind: 'snapshotConfiguration', requestID: 5 }],
  ])('rejects requests: %o', (input) => {
    const node = newNode();
    step(node, { kind: 'shutdown' });
    expect(step(node, input).list).toEqual([{ kind: 'fail', requestID: 5, error }]);
  });

  it.each<[MainInput]>([
    [{ kind: 'appendEntries', request: appendRequestFrom('b', { term: 9 }), requestID: 5 }],
    [{ kind: 'requestVote', request: voteRequestFrom('b', { term: 9 }), requestID: 5 }],
    [{ kind: 'requestPreVote', request: new RequestPreVoteRequest({ term: 9 }), requestID: 5 }],
    [{ kind: 'installSnapshot', request: new InstallSnapshotRequest({ term: 9 }), requestID: 5 }],
    [{ kind: 'timeoutNow', request: new TimeoutNowRequest(), requestID: 5, receivedMs: 0 }],
  ])('fails peer RPCs: %o', (input) => {
    const node = newNode();
    step(node, { kind: 'shutdown' });
    const out = step(node, input);
    expect(out.list).toEqual([{ kind: 'fail', requestID: 5, error }]);
    expect([node.role, node.currentTerm]).toEqual([RaftState.Shutdown, 1]);
  });

  it('rejects proposals and ignores leftover timers and results', () => {
    const { node, leadership } = newLeader();
    const peer = peerOf(node, 'b');
    step(node, { kind: 'shutdown' });
    const proposals = [command];
    expect(step(node, { kind: 'propose', proposals }).list).toEqual([
      { kind: 'reject', proposals, error },
    ]);
    for (const input of [
      { kind: 'timer', timer: 'heartbeat' },
      { kind: 'snapshotReceived', error: null },
      { kind: 'commitAdvanced', leadership },
    ] as const) {
      const out = step(node, input);
      expect([out.list, out.timers]).toEqual([[], []]);
    }
    const sendHeartbeat = { kind: 'peerTimer', peer, timer: 'nextHeartbeat' } as const;
    expect(stepPeerLoop(node, sendHeartbeat).list).toEqual([]);
  });
});

describe('stepPeer', () => {
  it('never changes term, vote, role or log', () => {
    const node = newNode();
    const { leadership } = elect(node);
    const own = ({ currentTerm, vote, role, commitIndex, lastApplied }: typeof node) => ({
      currentTerm,
      vote,
      role,
      commitIndex,
      lastApplied,
      runs: JSON.stringify(node.terms.runs),
    });
    const before = own(node);
    markAppended(node, 2);
    const peer = peerOf(node, 'b');
    const known = { leadership: leadershipOf(node), peer, epoch: peer.epoch };
    const out = stepPeerLoop(node, { kind: 'sendFailed', ...known, error: new Error('lost') });
    expect(kindsOf(out)).toEqual([]);
    leadership.commitment.match('b', 2);
    expect(own(node)).toEqual(before);
  });
});
