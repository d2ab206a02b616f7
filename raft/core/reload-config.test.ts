import { describe, expect, it } from 'vitest';
import {
  at,
  campaign,
  effectsOfKind,
  elect,
  heartbeatReplied,
  newLeader,
  newNode,
  peerOf,
  peerTimersOf,
  singleEffect,
  step,
  timersOf,
} from '../../dev/fixtures/core.ts';
import { RaftState } from '../state.ts';
import { setLeader } from './election/role.ts';
import { Effects } from './shared/effect.ts';
import type { ReloadedConfig } from './shared/input.ts';
import type { NodeState } from './shared/node-state.ts';

function reload(node: NodeState, changes: Partial<ReloadedConfig>): Effects {
  const { heartbeatTimeoutMs, electionTimeoutMs, trailingLogs } = node.config;
  const config = { heartbeatTimeoutMs, electionTimeoutMs, trailingLogs, ...changes };
  return step(node, { kind: 'reloadConfig', ...config });
}

const shorter = { heartbeatTimeoutMs: 100 };
const longer = { heartbeatTimeoutMs: 1500 };

describe('reloading a shorter heartbeat timeout', () => {
  // Go: TestRaft_runFollower_ReloadTimeoutConfigs
  it('makes a follower check for a leader timeout immediately', () => {
    const node = newNode();
    step(node, { kind: 'start' });
    setLeader(node, 'b:1', 'b', new Effects());
    node.lastContactMs = 0;
    expect(timersOf(reload(node, shorter))).toEqual(['heartbeat=0']);
    step(node, { kind: 'timer', timer: 'heartbeat' }, 99);
    expect(node).toMatchObject({ role: RaftState.Follower, leaderID: 'b' });
    campaign(node, 100);
    expect(node.role).toBe(RaftState.Candidate);
  });

  it('makes a leader send heartbeats immediately, then at the new interval', () => {
    const { node, leadership } = newLeader();
    for (const { id } of node.configurations.latest.servers) {
      if (id !== 'a') peerOf(node, id).heartbeatInFlight = false;
    }
    const beats = effectsOfKind(reload(node, shorter), 'sendHeartbeat');
    expect(beats.map(({ peer }) => peer.server.id)).toEqual(['b', 'c']);
    const [first] = beats;
    if (first === undefined) throw new Error('no heartbeat');
    expect(peerTimersOf(heartbeatReplied(node, first), first.peer)).toContain('nextHeartbeat=10');
    expect(leadership.peers.size).toBe(2);
  });

  it('restarts a candidate’s timer only if the election timeout also changed', () => {
    const node = newNode();
    campaign(node);
    expect(timersOf(reload(node, shorter))).toEqual([]);
    const out = reload(node, { heartbeatTimeoutMs: 50, electionTimeoutMs: 300 });
    expect(timersOf(out)).toEqual(['election=300']);
  });

  it('restarts a candidate’s timer if an earlier reload changed the election timeout', () => {
    const node = newNode({ config: { electionTimeoutMs: 9000 } });
    campaign(node);
    expect(timersOf(reload(node, { electionTimeoutMs: 300 }))).toEqual([]);
    expect(timersOf(reload(node, shorter))).toEqual(['election=300']);
    expect(timersOf(reload(node, { heartbeatTimeoutMs: 50 }))).toEqual([]);
  });

  it('has no effect after shutdown', () => {
    const node = newNode();
    step(node, { kind: 'shutdown' });
    const out = reload(node, shorter);
    expect([out.list, out.timers]).toEqual([[], []]);
  });
});

describe('reloading other config values', () => {
  it.each<[string, (node: NodeState) => unknown]>([
    ['follower', (node) => step(node, { kind: 'start' })],
    ['candidate', (node) => campaign(node)],
    ['leader', (node) => elect(node)],
  ])('leaves a %s’s running timers unchanged', (_role, become) => {
    const node = newNode();
    become(node);
    const out = reload(node, { ...longer, electionTimeoutMs: 9000, trailingLogs: 7 });
    expect([out.list, out.timers]).toEqual([[], []]);
    expect(node.config).toMatchObject({ ...longer, electionTimeoutMs: 9000, trailingLogs: 7 });
  });

  it('applies a longer heartbeat timeout when the timer next fires', () => {
    const node = newNode();
    step(node, { kind: 'start' });
    node.lastContactMs = 0;
    reload(node, longer);
    expect(timersOf(step(node, { kind: 'timer', timer: 'heartbeat' }, 1499))).toEqual([
      'heartbeat=1',
    ]);
    expect(node.role).toBe(RaftState.Follower);
  });

  it('applies trailingLogs at the next compaction', () => {
    const node = newNode({ log: [1, 1, 1, 1, 1, 1], commitIndex: 6 });
    reload(node, { trailingLogs: 1 });
    const taken = {
      kind: 'snapshotTaken',
      requestID: 1,
      index: 6,
      term: 1,
      durableIndex: 6,
      retainableFrom: 1,
    } as const;
    expect(singleEffect(step(node, taken, at(0).ms), 'compactLog').upTo).toBe(5);
  });
});
