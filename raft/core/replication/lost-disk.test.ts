import { describe, expect, it } from 'vitest';
import {
  ackFrom,
  appendReplied,
  command,
  completeSend,
  effectsOfKind,
  heartbeatReplied,
  markAppended,
  newLeader,
  peerOf,
  recordingLogger,
  singleEffect,
  step,
  stepPeerLoop,
  voters,
} from '../../../dev/fixtures/core.ts';

/** Creates a five-voter leader, with heartbeats sent before and after b acknowledges entry 2. */
function leader() {
  const { log, lines } = recordingLogger();
  const { node, leadership } = newLeader({ servers: voters('a', 'b', 'c', 'd', 'e'), logger: log });
  const peer = peerOf(node, 'b');
  peer.heartbeatInFlight = false;
  const before = singleEffect(
    stepPeerLoop(node, { kind: 'peerTimer', peer, timer: 'nextHeartbeat' }),
    'sendHeartbeat',
  );
  markAppended(node, 2);
  ackFrom(node, 'b', 2);
  peer.heartbeatInFlight = false;
  const after = singleEffect(
    stepPeerLoop(node, { kind: 'peerTimer', peer, timer: 'nextHeartbeat' }),
    'sendHeartbeat',
  );
  return { node, leadership, peer, lines, before, after };
}

describe('follower data loss detection', () => {
  it('resets the match index and resends entries when a heartbeat reply reports a shorter log', () => {
    const { node, leadership, peer, lines, after } = leader();
    const out = heartbeatReplied(node, after, { lastLog: 0 });
    expect(leadership.commitment.matchIndexOf('b')).toBe(0);
    expect(effectsOfKind(out, 'sendAppend')).toMatchObject([{ peer, prevIndex: 0, first: 1 }]);
    expect(lines.at(-1)).toMatch(/^error: a follower has lost acknowledged entries/);
    ackFrom(node, 'c', 2);
    expect(node.commitIndex).toBe(0);
    ackFrom(node, 'd', 2);
    expect(node.commitIndex).toBe(2);
  });

  it('detects the loss from an AppendEntries rejection', () => {
    const { node, leadership } = leader();
    const out = step(node, { kind: 'propose', proposals: [command] });
    const [send] = effectsOfKind(out, 'sendAppend').filter(({ peer }) => peer.server.id === 'b');
    if (send === undefined) throw new Error('expected entries for b');
    completeSend(node, send);
    appendReplied(node, send, { success: false, lastLog: 1, noRetryBackoff: true });
    expect(leadership.commitment.matchIndexOf('b')).toBe(0);
  });

  it('ignores a reply to a request sent before the acknowledgment', () => {
    const { node, leadership, before } = leader();
    heartbeatReplied(node, before, { lastLog: 1 });
    expect(leadership.commitment.matchIndexOf('b')).toBe(2);
  });
});
