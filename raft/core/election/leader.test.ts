import { describe, expect, it } from 'vitest';
import {
  at,
  command,
  effectsOfKind,
  elect,
  kindsOf,
  leadershipOf,
  newLeader,
  newNode,
  peerOf,
  peerTimersOf,
  server,
  singleEffect,
  step,
  stepPeerLoop,
  timersOf,
  voteRequestFrom,
  voters,
} from '../../../dev/fixtures/core.ts';
import { Configuration, ConfigurationChangeCommand, ServerSuffrage } from '../../configuration.ts';
import { ErrLeadershipLost } from '../../errors.ts';
import { LogType } from '../../ports/log.ts';
import { RaftState } from '../../state.ts';
import { Effects } from '../shared/effect.ts';
import { endLeadership } from './leader.ts';
import { becomeFollower } from './role.ts';

describe('a new leader', () => {
  it('notifies observers, replicates, and appends a no-op', () => {
    const servers = [server('a'), server('b'), server('n', ServerSuffrage.Nonvoter)];
    const node = newNode({ servers: new Configuration(servers), log: [1, 1] });
    const { out, leadership } = elect(node);
    const noop = { index: 3, term: 2, type: LogType.LogNoop, extensions: null };
    const b = peerOf(node, 'b');
    const n = peerOf(node, 'n');
    const append = { epoch: 0, prevIndex: 2, prevTerm: 1, first: 3, last: 3, commitIndex: 0 };
    expect(out.list.slice(2)).toMatchObject([
      { kind: 'leadership', isLeader: true },
      { kind: 'observe', data: { kind: 'PeerObservation', removed: false, peer: servers[1] } },
      { kind: 'sendHeartbeat', peer: b, round: 1 },
      { kind: 'observe', data: { kind: 'PeerObservation', removed: false, peer: servers[2] } },
      { kind: 'sendHeartbeat', peer: n, round: 2 },
      { kind: 'startAppend', leadership, entries: [noop], proposals: [{ type: noop.type }] },
      { kind: 'sendAppend', peer: b, round: 3, pipelined: false, ...append },
      { kind: 'sendAppend', peer: n, round: 4, pipelined: false, ...append },
    ]);
    expect(timersOf(out)).toEqual(['election=off', 'lease=500']);
    expect(peerTimersOf(out, b)).toEqual(['commit=50']);
  });

  it('commits nothing before an entry of its own term', () => {
    const node = newNode({ log: [1, 1, 1] });
    const { leadership } = elect(node);
    expect(leadership.commitment.startIndex).toBe(4);
    expect(leadership.commitment.match('a', 3)).toBe(false);
    expect(leadership.commitment.match('b', 3)).toBe(false);
  });

  it('appends after the snapshot index when its log is empty', () => {
    const node = newNode({ log: [], snapshot: { index: 7, term: 1 } });
    const { out } = elect(node);
    expect(singleEffect(out, 'startAppend').entries[0]?.index).toBe(8);
    const first = effectsOfKind(out, 'sendAppend')[0];
    expect(first).toMatchObject({ prevIndex: 7, prevTerm: 1, first: 8, last: 8 });
  });

  it('gives the voters a full lease timeout to reply', () => {
    const { node } = newLeader();
    expect(peerOf(node, 'b').lastContactMs).toBe(0);
  });
});

describe('a leader that steps down', () => {
  it('fails all waiting requests in order, and then notifies observers', () => {
    const { node, leadership } = newLeader({ commitIndex: 1 });
    step(node, { kind: 'propose', proposals: [command] });
    step(node, { kind: 'verify', requestID: 11 });
    step(node, { kind: 'readIndex', requestID: 12 });
    step(node, { kind: 'transfer', target: { id: 'b', address: 'b:1' }, requestID: 13 });
    const peers = [peerOf(node, 'b'), peerOf(node, 'c')];
    const out = new Effects();
    becomeFollower(node, at(70), out);
    const error = ErrLeadershipLost;
    expect(out.list.slice(0, 7)).toEqual([
      { kind: 'closePipeline', peer: peers[0] },
      { kind: 'closePipeline', peer: peers[1] },
      { kind: 'failInFlight', after: 1, error },
      { kind: 'fail', requestID: 11, error },
      { kind: 'fail', requestID: 12, error },
      { kind: 'settle', requestID: 13, value: undefined },
      { kind: 'leadership', isLeader: false },
    ]);
    expect(timersOf(out)).toEqual(['lease=off', 'transfer=off', 'heartbeat=1000']);
    expect(node).toMatchObject({ leadership: null, lastContactMs: 70 });
    expect(stepPeerLoop(node, { kind: 'appended', leadership, index: 9 }).list).toEqual([]);
  });

  it('stops replication to removed servers too', () => {
    const { node } = newLeader({ commitIndex: 1 });
    const b = peerOf(node, 'b');
    node.commitIndex = 2;
    step(node, {
      kind: 'changeConfiguration',
      requestID: 1,
      change: {
        command: ConfigurationChangeCommand.RemoveServer,
        serverID: 'b',
        serverAddress: '',
        prevIndex: 0,
      },
    });
    const newer = { term: 9, lastLogIndex: 9, lastLogTerm: 9, leadershipTransfer: true };
    const out = step(node, {
      kind: 'requestVote',
      request: voteRequestFrom('c', newer),
      requestID: 2,
    });
    expect(effectsOfKind(out, 'closePipeline').map(({ peer }) => peer)).toContain(b);
  });

  it('does nothing if the node is not leader', () => {
    const out = new Effects();
    endLeadership(newNode(), at(0), out);
    expect([out.list, out.timers]).toEqual([[], []]);
  });
});

describe('a re-elected leader', () => {
  it('ignores inputs from its previous term as leader', () => {
    const node = newNode({ servers: voters('a', 'b') });
    const { leadership: first } = elect(node);
    becomeFollower(node, at(0), new Effects());
    const { leadership: second } = elect(node, 5000);
    expect(leadershipOf(node)).toBe(second);
    expect(second).not.toBe(first);
    stepPeerLoop(node, { kind: 'appended', leadership: first, index: 99 });
    expect(second.commitment.matchIndexOf('a')).toBe(0);
    const late = step(node, { kind: 'newerTerm', leadership: first, term: 99 });
    expect(kindsOf(late)).toEqual([]);
    expect(kindsOf(step(node, { kind: 'commitAdvanced', leadership: first }))).toEqual([]);
    expect(node.role).toBe(RaftState.Leader);
  });
});
