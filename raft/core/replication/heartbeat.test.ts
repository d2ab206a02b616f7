import { describe, expect, it } from 'vitest';
import {
  effectsOfKind,
  elect,
  headerOf,
  heartbeatReplied,
  newNode,
  peerOf,
  peerTimersOf,
  recordingLogger,
  runPosted,
  singleEffect,
  stepPeerLoop,
} from '../../../dev/fixtures/core.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { isHeartbeat } from '../../ports/messages.ts';
import { RaftState } from '../../state.ts';
import type { EffectOf, Effects } from '../shared/effect.ts';
import type { NodeState } from '../shared/node-state.ts';
import type { Progress } from '../shared/state-parts.ts';

interface HeartbeatFixture {
  readonly node: NodeState;
  readonly peer: Progress;
  /** The heartbeat to b that is in flight. */
  readonly sent: EffectOf<'sendHeartbeat'>;
  readonly lines: string[];
}

function heartbeatInFlight(): HeartbeatFixture {
  const { log, lines } = recordingLogger();
  const node = newNode({ logger: log });
  const { out } = elect(node);
  const peer = peerOf(node, 'b');
  const sent = effectsOfKind(out, 'sendHeartbeat').find((effect) => effect.peer === peer);
  if (sent === undefined) throw new Error('expected a heartbeat to b');
  lines.length = 0;
  return { node, peer, sent, lines };
}

function fire({ node, peer }: HeartbeatFixture): Effects {
  return stepPeerLoop(node, {
    kind: 'peerTimer',
    peer,
    timer: 'nextHeartbeat',
  });
}

function fail({ node, peer, sent }: HeartbeatFixture): Effects {
  const { round } = sent;
  const outcome = { error: new Error('unreachable') };
  const input = {
    kind: 'heartbeatReply',
    peer,
    round,
    sentAtMs: 0,
    receivedAtMs: 0,
    outcome,
  } as const;
  return stepPeerLoop(node, input);
}

describe('heartbeats', () => {
  it('sends one immediately after election, with no entries or commit index, §5.2', () => {
    const { sent } = heartbeatInFlight();
    expect(sent.request).toMatchObject({
      rpcHeader: headerOf('a'),
      leader: utf8('a:1'),
      term: 2,
      prevLogEntry: 0,
      prevLogTerm: 0,
      entries: null,
      leaderCommitIndex: 0,
    });
    expect(isHeartbeat(sent.request)).toBe(true);
  });

  it('schedules the next a tenth of the heartbeat timeout after the reply', () => {
    const b = heartbeatInFlight();
    const out = heartbeatReplied(b.node, b.sent, {}, 30);
    expect(out.list).toEqual([]);
    expect(peerTimersOf(out, b.peer)).toEqual(['nextHeartbeat=100']);
    expect(b.peer).toMatchObject({ lastContactMs: 30, confirmedRound: b.sent.round });
    const next = singleEffect(fire(b), 'sendHeartbeat');
    expect(next).toMatchObject({ peer: b.peer, round: 5 });
  });

  it('coalesces heartbeats that become due while one is in flight', () => {
    const b = heartbeatInFlight();
    expect([...fire(b).list, ...fire(b).list]).toEqual([]);
    const out = heartbeatReplied(b.node, b.sent);
    expect(singleEffect(out, 'sendHeartbeat').peer).toBe(b.peer);
    expect(peerTimersOf(out, b.peer)).toEqual([]);
    expect(
      peerTimersOf(heartbeatReplied(b.node, singleEffect(out, 'sendHeartbeat')), b.peer),
    ).toHaveLength(1);
  });

  it('counts a rejection as contact but not as leadership confirmation', () => {
    const b = heartbeatInFlight();
    const out = heartbeatReplied(b.node, b.sent, { success: false }, 30);
    expect(b.peer).toMatchObject({ lastContactMs: 30, confirmedRound: 0 });
    expect(peerTimersOf(out, b.peer)).toEqual(['nextHeartbeat=100']);
  });

  it('never moves the last contact time backward', () => {
    const b = heartbeatInFlight();
    b.peer.lastContactMs = 50;
    heartbeatReplied(b.node, b.sent, {}, 30);
    expect(b.peer.lastContactMs).toBe(50);
  });

  it('steps down via the main loop when a reply has a newer term', () => {
    const b = heartbeatInFlight();
    const out = heartbeatReplied(b.node, b.sent, { term: 8, success: false });
    expect(out.list).toMatchObject([
      { kind: 'post', input: { kind: 'newerTerm', leadership: b.peer.leadership, term: 8 } },
    ]);
    expect(b.node.role).toBe(RaftState.Leader);
    const done = runPosted(b.node, out);
    expect(singleEffect(done, 'persistHardState')).toMatchObject({ term: 8, vote: null });
    expect(b.node).toMatchObject({ role: RaftState.Follower, currentTerm: 8 });
    expect(b.lines).toContain('warn: new leader elected, stepping down');
  });
});

describe('heartbeat failures', () => {
  it('reports each failure and backs off up to half the heartbeat timeout', () => {
    const b = heartbeatInFlight();
    const pauses: string[] = [];
    for (let failures = 0; failures < 10; failures += 1) {
      const out = fail(b);
      expect(out.list).toEqual([
        {
          kind: 'observe',
          data: { kind: 'FailedHeartbeatObservation', peerID: 'b', lastContactMs: 0 },
        },
      ]);
      pauses.push(...peerTimersOf(out, b.peer));
      fire(b);
    }
    const delays = [10, 10, 10, 20, 40, 80, 160, 320, 500, 500];
    expect(pauses).toEqual(delays.map((delayMs) => `nextHeartbeat=${delayMs}`));
    expect(b.lines.at(-1)).toBe('error: failed to heartbeat to');
  });

  it('reports recovery once', () => {
    const b = heartbeatInFlight();
    fail(b);
    const again = singleEffect(fire(b), 'sendHeartbeat');
    const resumed = { kind: 'ResumedHeartbeatObservation', peerID: 'b' };
    const out = heartbeatReplied(b.node, again);
    expect(out.list).toEqual([{ kind: 'observe', data: resumed }]);
    const next = singleEffect(fire(b), 'sendHeartbeat');
    expect(heartbeatReplied(b.node, next).list).toEqual([]);
  });

  it('delays a pending heartbeat until the backoff expires', () => {
    const b = heartbeatInFlight();
    fire(b);
    const out = fail(b);
    expect(effectsOfKind(out, 'sendHeartbeat')).toEqual([]);
    expect(effectsOfKind(fire(b), 'sendHeartbeat')).toHaveLength(1);
    expect(b.peer.heartbeatPending).toBe(false);
  });
});
