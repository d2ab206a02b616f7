import { describe, expect, it } from 'vitest';
import {
  appended,
  appendReplied,
  command,
  heartbeatReplied,
  heldBy,
  newLeader,
  only,
  peerOf,
  recordingLogger,
  sent,
  step,
  stepOfPeer,
  theOnly,
  voters,
} from '../../../dev/fixtures/core.ts';

/** A leader of five; b has acknowledged entry 2, and the next heartbeat is on its way to it. */
function leader() {
  const { log, lines } = recordingLogger();
  const { node, leadership } = newLeader({ servers: voters('a', 'b', 'c', 'd', 'e'), logger: log });
  const peer = peerOf(node, 'b');
  peer.heartbeatInFlight = false;
  const before = theOnly(
    stepOfPeer(node, { kind: 'peerTimer', peer, timer: 'nextHeartbeat' }),
    'sendHeartbeat',
  );
  appended(node, 2);
  heldBy(node, 'b', 2);
  peer.heartbeatInFlight = false;
  const after = theOnly(
    stepOfPeer(node, { kind: 'peerTimer', peer, timer: 'nextHeartbeat' }),
    'sendHeartbeat',
  );
  return { node, leadership, peer, lines, before, after };
}

describe('a follower whose log ends before what it has acknowledged', () => {
  it('has lost its disk: its entries no longer count, and are sent again', () => {
    const { node, leadership, peer, lines, after } = leader();
    const out = heartbeatReplied(node, after, { lastLog: 0 });
    expect(leadership.commitment.matchIndexOf('b')).toBe(0);
    expect(only(out, 'sendAppend')).toMatchObject([{ peer, prevIndex: 0, first: 1 }]);
    expect(lines.at(-1)).toMatch(/^error: a server has lost entries that it had acknowledged/);
    heldBy(node, 'c', 2);
    expect(node.commitIndex).toBe(0);
    heldBy(node, 'd', 2);
    expect(node.commitIndex).toBe(2);
  });

  it('is also detected by log requests', () => {
    const { node, leadership } = leader();
    const out = step(node, { kind: 'propose', proposals: [command] });
    const [send] = only(out, 'sendAppend').filter(({ peer }) => peer.server.id === 'b');
    if (send === undefined) throw new Error('expected entries for b');
    sent(node, send);
    appendReplied(node, send, { success: false, lastLog: 1, noRetryBackoff: true });
    expect(leadership.commitment.matchIndexOf('b')).toBe(0);
  });

  it('is not assumed for a reply to an earlier request', () => {
    const { node, leadership, before } = leader();
    heartbeatReplied(node, before, { lastLog: 1 });
    expect(leadership.commitment.matchIndexOf('b')).toBe(2);
  });
});
