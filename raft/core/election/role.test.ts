import { describe, expect, it } from 'vitest';
import {
  at,
  campaign,
  candidacyOf,
  effectsOfKind,
  elect,
  kindsOf,
  newNode,
  recordingLogger,
  step,
  timersOf,
} from '../../../dev/fixtures/core.ts';
import { TimeoutNowRequest } from '../../ports/messages.ts';
import { RaftState } from '../../state.ts';
import { Effects } from '../shared/effect.ts';
import { checkInvariants, type NodeState } from '../shared/node-state.ts';
import { becomeCandidate, becomeFollower, becomeShutdown, setLeader } from './role.ts';

function effectsOf(change: (out: Effects) => void): Effects {
  const out = new Effects();
  change(out);
  return out;
}

function leader(): NodeState {
  const node = newNode();
  elect(node);
  return node;
}

describe('setLeader', () => {
  it('notifies observers only when the leader’s ID or address changes', () => {
    const node = newNode();
    expect(effectsOf((out) => setLeader(node, 'b:1', 'b', out)).list).toEqual([
      {
        kind: 'observe',
        data: { kind: 'LeaderObservation', leader: 'b:1', leaderAddr: 'b:1', leaderID: 'b' },
      },
    ]);
    expect(effectsOf((out) => setLeader(node, 'b:1', 'b', out)).list).toEqual([]);
    expect(effectsOf((out) => setLeader(node, 'b:1', 'other', out)).list).toHaveLength(1);
    expect(effectsOf((out) => setLeader(node, 'b:2', 'other', out)).list).toHaveLength(1);
  });
});

describe('becoming a follower', () => {
  it('only clears the known leader if already a follower', () => {
    const node = newNode();
    setLeader(node, 'b:1', 'b', new Effects());
    const out = effectsOf((effects) => becomeFollower(node, at(5), effects));
    expect(out.list).toMatchObject([{ data: { kind: 'LeaderObservation', leaderAddr: '' } }]);
    expect(out.timers).toEqual([]);
  });

  it('cancels the election and logs the transition', () => {
    const logged: unknown[] = [];
    const info = (fields: object, text: string) => void logged.push([text, fields]);
    const node = newNode({ logger: { ...recordingLogger().log, info } });
    campaign(node);
    const out = effectsOf((effects) => becomeFollower(node, at(5), effects));
    expect(timersOf(out)).toEqual(['election=off', 'heartbeat=1000']);
    const follower = 'Node at a:1 [Follower]';
    const keys = { follower, 'leader-address': '', 'leader-id': '' };
    expect(logged.at(-1)).toEqual(['entering follower state', keys]);
    expect(out.metrics).toContainEqual(expect.objectContaining({ metric: 'raft.state.follower' }));
    expect(() => checkInvariants(node)).not.toThrow();
  });

  it('tears down leader state and updates the last contact time', () => {
    const node = leader();
    const out = effectsOf((effects) => becomeFollower(node, at(5), effects));
    expect(kindsOf(out)).toEqual([
      'closePipeline',
      'closePipeline',
      'failInFlight',
      'leadership',
      'observe',
      'observe',
    ]);
    expect(effectsOfKind(out, 'observe').map(({ data }) => data.kind)).toEqual([
      'LeaderObservation',
      'RaftState',
    ]);
    expect(timersOf(out)).toEqual(['lease=off', 'heartbeat=1000']);
    expect(node).toMatchObject({ lastContactMs: 5, leadership: null, leaderAddress: '' });
  });
});

describe('becoming a candidate', () => {
  it('tears down leader state first', () => {
    const node = leader();
    const out = effectsOf((effects) => becomeCandidate(node, true, at(5), effects));
    expect(timersOf(out)).toEqual(['lease=off', 'heartbeat=off']);
    expect(node).toMatchObject({ leadership: null, candidateFromTransfer: true });
    expect(() => checkInvariants(node)).not.toThrow();
  });

  it('starts a new candidacy if already a candidate', () => {
    const node = newNode();
    campaign(node);
    const before = candidacyOf(node);
    const out = effectsOf((effects) => becomeCandidate(node, false, at(5), effects));
    expect(candidacyOf(node)).not.toBe(before);
    expect(out.list).toEqual([]);
  });
});

describe('shutting down', () => {
  it.each<[string, () => NodeState, string[]]>([
    ['a follower', () => newNode(), ['heartbeat=off']],
    [
      'a candidate',
      () => {
        const node = newNode();
        campaign(node);
        return node;
      },
      ['election=off', 'heartbeat=off'],
    ],
    ['a leader', leader, ['lease=off', 'heartbeat=off']],
  ])('cancels all timers on %s', (_what, make, timers) => {
    const node = make();
    const out = effectsOf((effects) => becomeShutdown(node, at(5), effects));
    expect(timersOf(out)).toEqual(timers);
    expect(out.list.at(-1)).toMatchObject({
      data: { kind: 'RaftState', state: RaftState.Shutdown },
    });
    expect(() => checkInvariants(node)).not.toThrow();
  });

  it('prevents any further role change', () => {
    const node = newNode();
    becomeShutdown(node, at(5), new Effects());
    const out = effectsOf((effects) => {
      becomeFollower(node, at(6), effects);
      becomeShutdown(node, at(6), effects);
    });
    expect([out.list, out.timers]).toEqual([[], []]);
    step(node, {
      kind: 'timeoutNow',
      request: new TimeoutNowRequest(),
      requestID: 1,
      receivedMs: 0,
    });
    expect(node.role).toBe(RaftState.Shutdown);
  });
});
