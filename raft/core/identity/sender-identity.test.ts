import { describe, expect, it } from 'vitest';
import {
  addressOf,
  appendRequestFrom,
  campaign,
  candidacyOf,
  effectsOfKind,
  headerOf,
  kindsOf,
  leadershipOf,
  newLeader,
  newNode,
  peerOf,
  recordingLogger,
  step,
  stepPeerLoop,
  voteRequestFrom,
} from '../../../dev/fixtures/core.ts';
import { utf8 } from '../../../internal/bytes.ts';
import {
  AppendEntriesResponse,
  InstallSnapshotRequest,
  InstallSnapshotResponse,
  RequestPreVoteRequest,
  RequestPreVoteResponse,
  RequestVoteResponse,
  type RPCHeader,
  TimeoutNowRequest,
  TimeoutNowResponse,
} from '../../ports/messages.ts';
import { RaftState } from '../../state.ts';
import type { MainInput } from '../shared/input.ts';
import { isSameServer } from './sender-identity.ts';

/** The header sent by a legacy Go server, which has no ID. */
const legacyHeader: RPCHeader = { protocolVersion: 3, id: null, addr: utf8(addressOf('b')) };

describe('a request carrying the receiver’s own ID', () => {
  const rpcHeader = { ...headerOf('a'), addr: utf8('a-by-another-name:1') };
  const size = { lastLogIndex: 9, lastLogTerm: 9, size: 5 };
  const requests: MainInput[] = [
    {
      kind: 'appendEntries',
      request: appendRequestFrom('a', { rpcHeader, term: 9 } as object),
      requestID: 7,
    },
    {
      kind: 'requestVote',
      request: voteRequestFrom('a', { term: 9, lastLogTerm: 9 }),
      requestID: 7,
    },
    {
      kind: 'requestPreVote',
      request: new RequestPreVoteRequest({ rpcHeader, term: 9, lastLogTerm: 9 }),
      requestID: 7,
    },
    {
      kind: 'installSnapshot',
      request: new InstallSnapshotRequest({ rpcHeader, snapshotVersion: 1, term: 9, ...size }),
      requestID: 7,
    },
    {
      kind: 'timeoutNow',
      request: new TimeoutNowRequest({ rpcHeader }),
      requestID: 7,
      receivedMs: 0,
    },
  ];

  it.each(requests)('rejects $kind without changing state', (input) => {
    const { node, leadership } = newLeader();
    const out = step(node, input);
    expect(out.list).toEqual([
      {
        kind: 'fail',
        requestID: 7,
        error: expect.objectContaining({ code: 'ERR_DUPLICATE_SERVER_ID' }),
      },
    ]);
    expect([node.currentTerm, node.leadership, out.timers]).toEqual([2, leadership, []]);
  });

  it('logs the error at most once a minute', () => {
    const { log, lines } = recordingLogger();
    const { node } = newLeader({ logger: log });
    const before = lines.length;
    const input = requests[0] as MainInput;
    for (const ms of [0, 100, 59_999, 60_000]) step(node, input, ms);
    expect(lines.slice(before)).toHaveLength(2);
    expect(lines.at(-1)).toMatch(/^error: rejecting requests that carry our own ID/);
  });
});

describe('a reply from the wrong server', () => {
  const rpcHeader = headerOf('c');

  it('does not count as a vote or pre-vote, or update the term', () => {
    const node = newNode({ config: { preVote: false } });
    campaign(node);
    const reply = new RequestVoteResponse({ rpcHeader, term: 99, granted: true });
    const candidacy = candidacyOf(node);
    step(node, { kind: 'voteReply', candidacy, from: 'b', outcome: { reply } });
    expect([node.role, node.currentTerm]).toEqual([RaftState.Candidate, 2]);

    const asking = newNode();
    campaign(asking);
    const pre = new RequestPreVoteResponse({ rpcHeader, term: 99, granted: true });
    const outcome = { reply: pre };
    step(asking, { kind: 'preVoteReply', candidacy: candidacyOf(asking), from: 'b', outcome });
    expect([candidacyOf(asking).phase, asking.currentTerm]).toEqual(['pre-vote', 1]);
  });

  it('does not count as an acknowledgment, contact or read confirmation', () => {
    const { node } = newLeader();
    const peer = peerOf(node, 'b');
    step(node, { kind: 'verify', requestID: 5 });
    const sent = { peer, epoch: peer.epoch, round: 99, sentAtMs: 400, receivedAtMs: 400 };
    const reply = new AppendEntriesResponse({ rpcHeader, term: 99, success: true, lastLog: 2 });
    const heartbeatEffects = stepPeerLoop(node, {
      kind: 'heartbeatReply',
      ...sent,
      outcome: { reply },
    });
    const entries = { ...sent, prevIndex: 1, count: 1, commitIndex: 0 };
    const appended = stepPeerLoop(node, { kind: 'appendReply', ...entries, outcome: { reply } });
    peer.state = 'snapshot';
    const installed = new InstallSnapshotResponse({ rpcHeader, term: 99, success: true });
    const snapshot = { ...sent, epoch: peer.epoch, index: 2, outcome: { reply: installed } };
    const restored = stepPeerLoop(node, { kind: 'snapshotReply', ...snapshot });
    expect(
      [heartbeatEffects, appended, restored].flatMap((out) => effectsOfKind(out, 'post')),
    ).toEqual([]);
    expect(
      [heartbeatEffects, appended, restored].flatMap((out) => effectsOfKind(out, 'settle')),
    ).toEqual([]);
    expect([peer.matchIndex, peer.lastContactMs, peer.confirmedRound]).toEqual([0, 0, 0]);
  });

  it('fails a leadership transfer', () => {
    const { node, leadership } = newLeader();
    peerOf(node, 'b').matchIndex = 2;
    step(node, { kind: 'transfer', target: { id: 'b', address: addressOf('b') }, requestID: 4 });
    const { transfer } = leadership;
    if (transfer === null) throw new Error('expected a transfer');
    const outcome = { reply: new TimeoutNowResponse({ rpcHeader }) };
    const out = step(node, { kind: 'timeoutNowReply', transfer, outcome });
    expect(kindsOf(out)).toEqual(['fail']);
    expect(leadershipOf(node)).toBe(leadership);
  });

  it.each([
    ['c', 'reply from a different member'],
    ['b.example', 'under the expected ID only with the original data directory'],
  ])('logs an error with a remedy when the sender is %s', (id, remedy) => {
    const { log, lines } = recordingLogger();
    const { node } = newLeader({ logger: log });
    const sent = { peer: peerOf(node, 'b'), round: 99, sentAtMs: 0, receivedAtMs: 0 };
    const reply = new AppendEntriesResponse({ rpcHeader: headerOf(id), term: 2, success: true });
    stepPeerLoop(node, { kind: 'heartbeatReply', ...sent, outcome: { reply } });
    expect(lines.some((line) => line.startsWith('error: ') && line.includes(remedy))).toBe(true);
  });

  it('is accepted if it has no ID, as with legacy Go servers', () => {
    const node = newNode({ config: { preVote: false } });
    campaign(node);
    const reply = new RequestVoteResponse({ rpcHeader: legacyHeader, term: 2, granted: true });
    const candidacy = candidacyOf(node);
    step(node, { kind: 'voteReply', candidacy, from: 'b', outcome: { reply } });
    expect(node.role).toBe(RaftState.Leader);
  });
});

describe('resource limits for untrusted senders', () => {
  it('rejects an oversized server ID', () => {
    const { node } = newLeader();
    const long = { ...headerOf('b'), id: new Uint8Array(513) };
    const request = appendRequestFrom('b', { rpcHeader: long, term: 9 } as object);
    const [response] = effectsOfKind(
      step(node, { kind: 'appendEntries', request, requestID: 7 }),
      'fail',
    );
    expect(response?.error).toMatchObject({ code: 'ERR_MALFORMED_REQUEST' });
  });

  it('truncates foreign cluster IDs in errors and logs only once', () => {
    const { log, lines } = recordingLogger();
    const node = newNode({ logger: log });
    node.clusterID = '0123456789abcdef';
    for (const letter of ['x', 'y', 'z']) {
      const rpcHeader = { ...headerOf('b'), clusterID: utf8(letter.repeat(10_000)) };
      const request = appendRequestFrom('b', { rpcHeader, term: 9 } as object);
      const [response] = effectsOfKind(
        step(node, { kind: 'appendEntries', request, requestID: 7 }),
        'fail',
      );
      expect(response?.error.message.length).toBeLessThan(500);
    }
    expect(lines).toEqual(['error: rejecting messages from another cluster']);
  });
});

it.each([
  ['elsewhere:1', addressOf('b')],
  [addressOf('c'), addressOf('c')],
])(
  'retries a moved member only at a configured address (seen at %s, dials %s)',
  (from, contacted) => {
    const node = newNode();
    const b = { id: 'b', address: addressOf('b') };
    const rpcHeader = { ...headerOf('b'), addr: utf8(from) };
    const request = new RequestPreVoteRequest({ rpcHeader, term: 9 });
    step(node, { kind: 'requestPreVote', request, requestID: 7 });
    node.addresses.recordFailure(b);
    expect(node.addresses.of(b)).toBe(contacted);
  },
);

describe('isSameServer', () => {
  const b = { id: 'b', address: 'host:1' };

  it('compares IDs regardless of addresses', () => {
    expect(isSameServer(b, { id: 'b', address: 'elsewhere:1' })).toBe(true);
    expect(isSameServer(b, { id: 'c', address: 'host:1' })).toBe(false);
  });

  it('falls back to addresses when an ID is missing', () => {
    expect(isSameServer(b, { id: '', address: 'host:1' })).toBe(true);
    expect(isSameServer(b, { id: '', address: 'elsewhere:1' })).toBe(false);
    expect(isSameServer({ id: '', address: '' }, { id: '', address: '' })).toBe(false);
  });
});
