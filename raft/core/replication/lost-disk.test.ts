import { describe, expect, it } from 'vitest';
import {
  ackFrom,
  appendReplied,
  checkLease,
  command,
  completeSend,
  effectsOfKind,
  headerOf,
  heartbeatReplied,
  kindsOf,
  markAppended,
  newLeader,
  peerOf,
  recordingLogger,
  runPosted,
  singleEffect,
  step,
  stepPeerLoop,
  voters,
} from '../../../dev/fixtures/core.ts';
import { appendHeader } from '../identity/emptied-voters.ts';
import { decodeLists } from '../identity/known-servers.ts';
import { Effects } from '../shared/effect.ts';
import { returnToProbe } from './replication.ts';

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

describe('readmission of an emptied voter', () => {
  const marked = { rpcHeader: { ...headerOf('b'), isNew: true }, lastLog: 0 };

  /** Creates a three-voter leader that has committed entry 2 with b, and has listed b. */
  function listed() {
    const { node, leadership } = newLeader({ known: { voters: [] } });
    const peer = peerOf(node, 'b');
    const heartbeat = () => {
      peer.heartbeatInFlight = false;
      const out = stepPeerLoop(node, { kind: 'peerTimer', peer, timer: 'nextHeartbeat' });
      return singleEffect(out, 'sendHeartbeat');
    };
    const early = heartbeat();
    markAppended(node, 2);
    ackFrom(node, 'b', 2);
    const listFor = (lastIndex = node.commitIndex) =>
      decodeLists(appendHeader(node, peer, node.commitIndex, lastIndex).knownServers).voters;
    return { node, leadership, peer, early, heartbeat, listFor };
  }

  it('lists the voter until the others have committed a new entry', () => {
    const { node, heartbeat, listFor } = listed();
    const noop = runPosted(node, heartbeatReplied(node, heartbeat(), marked));
    expect(singleEffect(noop, 'startAppend').entries).toMatchObject([{ index: 3 }]);
    markAppended(node, 3);
    // This reply was sent from the old disk, or is marked.
    ackFrom(node, 'b', 3);
    expect([node.commitIndex, listFor()]).toEqual([2, ['a', 'b']]);
    ackFrom(node, 'c', 3);
    expect([node.commitIndex, listFor()]).toEqual([3, ['a', 'c']]);
    expect(listFor(2)).toEqual(['a', 'b', 'c']);
    heartbeatReplied(node, heartbeat(), { lastLog: 3 });
    expect([listFor(), [...node.emptiedVoters]]).toEqual([['a', 'b', 'c'], []]);
  });

  it('requires another entry if the reply to the readmission may have been lost', () => {
    const { node, peer, heartbeat, listFor } = listed();
    runPosted(node, heartbeatReplied(node, heartbeat(), marked));
    markAppended(node, 3);
    ackFrom(node, 'c', 3);
    returnToProbe(peer, new Effects());
    expect(listFor()).toContain('b');
    const noop = runPosted(node, heartbeatReplied(node, heartbeat(), marked));
    expect(singleEffect(noop, 'startAppend').entries).toMatchObject([{ index: 4 }]);
  });

  it('repeats the list until the voter has accepted it, and again after a failure', () => {
    const { node, peer, listFor } = listed();
    expect([listFor(), listFor()]).toEqual([
      ['a', 'b'],
      ['a', 'b'],
    ]);
    const out = stepPeerLoop(node, { kind: 'peerTimer', peer, timer: 'commit' });
    appendReplied(node, singleEffect(out, 'sendAppend'), {});
    expect(listFor()).toEqual([]);
    returnToProbe(peer, new Effects());
    expect(listFor()).toEqual(['a', 'b']);
  });

  it('confirms no read and renews no lease with the voter', () => {
    const { node, leadership, heartbeat } = listed();
    step(node, { kind: 'verify', requestID: 1 });
    expect(kindsOf(heartbeatReplied(node, heartbeat(), marked, 10_000))).not.toContain('settle');
    checkLease(node, 10_000);
    expect(leadership.isResigning).toBe(true);
  });

  it('sees no loss in a marked reply to a request from before the voter caught up', () => {
    const { node, peer, early } = listed();
    expect(kindsOf(heartbeatReplied(node, early, marked))).not.toContain('post');
    expect([peer.mark.readmission, [...node.emptiedVoters]]).toEqual([null, []]);
  });
});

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
