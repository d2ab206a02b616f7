import { describe, expect, it } from 'vitest';
import {
  appendReplied,
  command,
  commitWith,
  completeSend,
  effectsOfKind,
  elect,
  heartbeatReplied,
  kindsOf,
  markAppended,
  newLeader,
  newNode,
  peerOf,
  runPosted,
  server,
  step,
  voters,
} from '../../../dev/fixtures/core.ts';
import { Configuration, ConfigurationChangeCommand, ServerSuffrage } from '../../configuration.ts';
import { ErrLeadershipLost, ErrNotLeader } from '../../errors.ts';
import type { EffectOf, Effects } from '../shared/effect.ts';
import type { NodeState } from '../shared/node-state.ts';
import { PendingReads } from '../shared/state-parts.ts';

/** Creates a leader with commit index 2 and no heartbeats in flight. */
function idle(servers = voters('a', 'b', 'c')): NodeState {
  const node = newNode({ servers });
  const { out } = elect(node);
  for (const sendHeartbeat of effectsOfKind(out, 'sendHeartbeat'))
    heartbeatReplied(node, sendHeartbeat);
  commitWith(node, servers.servers[1]?.id ?? '', 2);
  if (node.commitIndex < 2) commitWith(node, servers.servers[2]?.id ?? '', 2);
  return node;
}

function heartbeatTo(out: Effects, id: string): EffectOf<'sendHeartbeat'> {
  const found = effectsOfKind(out, 'sendHeartbeat').find(({ peer }) => peer.server.id === id);
  if (found === undefined) throw new Error(`expected a heartbeat to ${id}`);
  return found;
}

const verify = { kind: 'verify', requestID: 7 } as const;
const settled = (value: unknown, requestID = 7) => ({ kind: 'settle', requestID, value });

describe('verifyLeader', () => {
  it('sends heartbeats to all voters and resolves once a majority replies', () => {
    const node = idle();
    const out = step(node, verify);
    expect(effectsOfKind(out, 'sendHeartbeat').map(({ peer }) => peer.server.id)).toEqual([
      'b',
      'c',
    ]);
    expect(kindsOf(out)).toEqual(['sendHeartbeat', 'sendHeartbeat']);
    expect(heartbeatReplied(node, heartbeatTo(out, 'c')).list).toEqual([settled(undefined)]);
    expect(heartbeatReplied(node, heartbeatTo(out, 'b')).list).toEqual([]);
  });

  // Go: TestRaft_VerifyLeader_Single
  it('resolves immediately when the leader is the only voter', () => {
    const { node } = newLeader({ servers: voters('a') });
    expect(step(node, verify).list).toEqual([settled(undefined)]);
  });

  it('is rejected by a node that is not the leader', () => {
    const error = ErrNotLeader;
    expect(step(newNode(), verify).list).toEqual([{ kind: 'fail', requestID: 7, error }]);
    const read = { kind: 'readIndex', requestID: 8 } as const;
    expect(step(newNode(), read).list).toEqual([{ kind: 'fail', requestID: 8, error }]);
  });

  it('ignores replies to heartbeats sent before the call', () => {
    const node = newNode();
    const { out: greeting } = elect(node);
    const out = step(node, verify);
    expect(out.list).toEqual([]);
    const next = heartbeatReplied(node, heartbeatTo(greeting, 'b'));
    expect(kindsOf(next)).toEqual(['sendHeartbeat']);
    expect(heartbeatReplied(node, heartbeatTo(next, 'b')).list).toEqual([settled(undefined)]);
  });

  it('does not count non-voters', () => {
    const others = [server('b'), server('c'), server('n', ServerSuffrage.Nonvoter)];
    const node = idle(new Configuration([server('a'), ...others]));
    const out = step(node, verify);
    expect(effectsOfKind(out, 'sendHeartbeat').map(({ peer }) => peer.server.id)).toEqual([
      'b',
      'c',
    ]);
    const n = peerOf(node, 'n');
    const round = n.leadership.round + 5;
    const sendHeartbeat = { ...heartbeatTo(out, 'b'), peer: n, round };
    expect(effectsOfKind(heartbeatReplied(node, sendHeartbeat), 'settle')).toEqual([]);
    expect(heartbeatReplied(node, heartbeatTo(out, 'b')).list).toEqual([settled(undefined)]);
  });

  it('does not count rejected heartbeats', () => {
    const node = idle();
    const out = step(node, verify);
    expect(heartbeatReplied(node, heartbeatTo(out, 'b'), { success: false }).list).toEqual([]);
    expect(heartbeatReplied(node, heartbeatTo(out, 'c')).list).toEqual([settled(undefined)]);
  });

  it('resolves only the calls made before the confirmed round', () => {
    const node = idle(voters('a', 'b', 'c', 'd', 'e'));
    const first = step(node, verify);
    step(node, { kind: 'verify', requestID: 8 });
    heartbeatReplied(node, heartbeatTo(first, 'b'));
    const out = heartbeatReplied(node, heartbeatTo(first, 'c'));
    expect(effectsOfKind(out, 'settle')).toEqual([settled(undefined, 7)]);
    const again = heartbeatReplied(node, heartbeatTo(out, 'c'));
    expect(effectsOfKind(again, 'settle')).toEqual([]);
  });

  it('counts replication replies as confirmation', () => {
    const node = idle();
    step(node, verify);
    const out = step(node, { kind: 'propose', proposals: [command] });
    const request = effectsOfKind(out, 'sendAppend').find(({ peer }) => peer.server.id === 'b');
    if (request === undefined) throw new Error('expected a request to b');
    completeSend(node, request);
    expect(effectsOfKind(appendReplied(node, request, {}), 'settle')).toEqual([settled(undefined)]);
  });

  it('requires a majority of the other servers when the leader is no longer a voter', () => {
    const node = idle(voters('a', 'b', 'c', 'd'));
    node.configurations.latest = voters('b', 'c', 'd');
    const out = step(node, verify);
    expect(effectsOfKind(heartbeatReplied(node, heartbeatTo(out, 'b')), 'settle')).toEqual([]);
    expect(heartbeatReplied(node, heartbeatTo(out, 'c')).list).toEqual([settled(undefined)]);
  });

  it('re-evaluates the quorum after a membership change', () => {
    const node = newNode({ servers: voters('a', 'b') });
    elect(node);
    commitWith(node, 'b', 2);
    expect(step(node, verify).list).toEqual([]);
    const { RemoveServer: command } = ConfigurationChangeCommand;
    const change = { command, serverID: 'b', serverAddress: '', prevIndex: 0 };
    const out = step(node, { kind: 'changeConfiguration', change, requestID: 8 });
    expect(effectsOfKind(out, 'settle')).toEqual([settled(undefined)]);
  });

  it('fails when leadership is lost', () => {
    const node = idle();
    const out = step(node, verify);
    const newer = heartbeatReplied(node, heartbeatTo(out, 'b'), { term: 9, success: false });
    const error = ErrLeadershipLost;
    expect(effectsOfKind(runPosted(node, newer), 'fail')).toEqual([
      { kind: 'fail', requestID: 7, error },
    ]);
  });
});

describe('readIndex', () => {
  const read = { kind: 'readIndex', requestID: 7 } as const;

  it('returns the commit index at call time after a heartbeat round', () => {
    const node = idle();
    const out = step(node, read);
    expect(kindsOf(out)).toEqual(['sendHeartbeat', 'sendHeartbeat']);
    step(node, { kind: 'propose', proposals: [command] });
    commitWith(node, 'c', 3);
    expect(node.commitIndex).toBe(3);
    expect(heartbeatReplied(node, heartbeatTo(out, 'b')).list).toEqual([settled(2)]);
  });

  it('waits for a current-term entry to commit, then for a new heartbeat round', () => {
    const node = newNode({ log: [1, 1], commitIndex: 2 });
    const { out: greeting } = elect(node);
    for (const sendHeartbeat of effectsOfKind(greeting, 'sendHeartbeat'))
      heartbeatReplied(node, sendHeartbeat);
    expect(step(node, read).list).toEqual([]);
    const out = commitWith(node, 'b', 3);
    expect(kindsOf(out)).toContain('sendHeartbeat');
    expect(effectsOfKind(out, 'settle')).toEqual([]);
    expect(heartbeatReplied(node, heartbeatTo(out, 'b')).list).toEqual([settled(3)]);
  });

  it('waits for a current-term entry to commit even with a single voter', () => {
    const { node } = newLeader({ servers: voters('a') });
    expect(step(node, read).list).toEqual([]);
    const out = runPosted(node, markAppended(node, 2));
    expect(effectsOfKind(out, 'settle')).toEqual([settled(2)]);
    expect(step(node, read).list).toEqual([settled(2)]);
  });
});

describe('PendingReads', () => {
  it('returns both in-flight and deferred requests when abandoned', () => {
    const reads = new PendingReads();
    reads.add({ requestID: 1, round: 4, readIndex: undefined });
    reads.defer(2);
    expect(reads.isEmpty).toBe(false);
    expect(reads.abandon()).toEqual([1, 2]);
    expect(reads.abandon()).toEqual([]);
    expect(reads.isEmpty).toBe(true);
  });
});
