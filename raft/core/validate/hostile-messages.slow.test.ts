import { describe, expect, it } from 'vitest';
import {
  appendRequestFrom,
  configurationEntry,
  elect,
  entries,
  headerOf,
  kindsOf,
  newNode,
  peerOf,
  singleEffect,
  step,
  stepPeerLoop,
  voters,
} from '../../../dev/fixtures/core.ts';
import { fc, runs } from '../../../dev/fixtures/fast-check.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { ZERO_TIME } from '../../../internal/time/timestamp.ts';
import { type Log, LogType } from '../../ports/log.ts';
import {
  AppendEntriesRequest,
  AppendEntriesResponse,
  InstallSnapshotRequest,
  RequestPreVoteRequest,
  RequestVoteRequest,
  RequestVoteResponse,
  TimeoutNowRequest,
} from '../../ports/messages.ts';
import type { MainInput } from '../shared/input.ts';
import { type NodeState, termOf } from '../shared/node-state.ts';

const MAX = Number.MAX_SAFE_INTEGER;
/** Mostly values near the node's own terms and indexes, with occasional extremes. */
const number = fc.oneof(
  { weight: 8, arbitrary: fc.integer({ min: 0, max: 12 }) },
  { weight: 1, arbitrary: fc.constantFrom(MAX, MAX - 1, 2 ** 52, 2 ** 32) },
);
const bytes = fc.option(fc.constantFrom(utf8('x'), utf8('b:1'), new Uint8Array()), { nil: null });
const sender = fc.constantFrom('b', 'c', 'z', 'a').map(headerOf);

/** Mostly well-formed entries, with occasional corruption. */
const logs = fc
  .record({
    first: number,
    terms: fc.array(number, { maxLength: 8 }),
    corruption: fc.nat(20),
    data: bytes,
  })
  .map(({ first, terms, corruption, data }) => {
    const sorted = corruption === 0 ? terms : [...terms].sort((a, b) => a - b);
    return sorted.map((term, i): Log => {
      const type = corruption === i ? LogType.LogConfiguration : LogType.LogCommand;
      return { index: first + i, term, type, data, extensions: null, appendedAt: ZERO_TIME };
    });
  });

const append = fc
  .record({
    rpcHeader: sender,
    term: number,
    prevLogTerm: number,
    entries: logs,
    leaderCommitIndex: number,
    leader: bytes,
    gap: fc.nat(8),
    prevLogEntry: number,
  })
  .map(({ gap, prevLogEntry, ...rest }) => {
    const first = rest.entries[0]?.index ?? 0;
    const previous = gap === 0 || first === 0 ? prevLogEntry : first - 1;
    return new AppendEntriesRequest({ ...rest, prevLogEntry: previous });
  });
const commonFields = { rpcHeader: sender, term: number, lastLogIndex: number, lastLogTerm: number };
const vote = fc
  .record({ ...commonFields, leadershipTransfer: fc.boolean(), candidate: bytes })
  .map((fields) => new RequestVoteRequest(fields));
const preVote = fc.record(commonFields).map((fields) => new RequestPreVoteRequest(fields));
const snapshot = fc
  .record({
    ...commonFields,
    size: number,
    configurationIndex: number,
    configuration: bytes,
    peers: bytes,
  })
  .map((fields) => new InstallSnapshotRequest({ ...fields, snapshotVersion: 1 }));
const timeoutNow = fc.record({ rpcHeader: sender }).map((fields) => new TimeoutNowRequest(fields));

const input: fc.Arbitrary<MainInput> = fc.oneof(
  {
    weight: 8,
    arbitrary: append.map((request) => ({ kind: 'appendEntries', request, requestID: 1 }) as const),
  },
  vote.map((request) => ({ kind: 'requestVote', request, requestID: 1 }) as const),
  preVote.map((request) => ({ kind: 'requestPreVote', request, requestID: 1 }) as const),
  snapshot.map((request) => ({ kind: 'installSnapshot', request, requestID: 1 }) as const),
  timeoutNow.map(
    (request) => ({ kind: 'timeoutNow', request, requestID: 1, receivedMs: 0 }) as const,
  ),
);

/** Node factories: with and without a snapshot, empty, and leader. */
const nodes: readonly (() => NodeState)[] = [
  () => newNode({ log: [1, 1, 2, 2, 3, 4], commitIndex: 4, currentTerm: 5 }),
  () => newNode({ log: [2, 2, 3, 4], first: 3, snapshot: { index: 4, term: 2 }, currentTerm: 4 }),
  () => newNode({ log: [], snapshot: { index: 5, term: 3 }, currentTerm: 3 }),
  () => newNode({ log: [], servers: voters(), currentTerm: 0 }),
  () => {
    const node = newNode({ log: [1, 2], commitIndex: 1 });
    elect(node);
    return node;
  },
];

function committed(node: NodeState, upTo: number): (number | undefined)[] {
  return Array.from({ length: upTo }, (_, i) => termOf(node, i + 1));
}

describe('arbitrary malicious requests', () => {
  it('never crash a node or change a committed entry', async () => {
    const run = (make: () => NodeState, inputs: readonly MainInput[]) => {
      const node = make();
      const { commitIndex, snapshotIndex } = node;
      const before = committed(node, commitIndex);
      for (const one of inputs) {
        // A step that throws stops the node.
        step(node, one);
        // Abort an accepted snapshot, because no data will follow.
        if (node.installation === null) continue;
        step(node, { kind: 'snapshotReceived', error: new Error('no bytes') });
      }
      expect(committed(node, commitIndex)).toEqual(before);
      expect(node.commitIndex).toBeGreaterThanOrEqual(commitIndex);
      expect(node.snapshotIndex).toBe(snapshotIndex);
    };
    const some = fc.array(input, { minLength: 1, maxLength: 6 });
    await fc.assert(fc.property(fc.constantFrom(...nodes), some, run), runs(2000));
  });

  it('do not raise the term so far that no election is possible', async () => {
    const run = (make: () => NodeState, inputs: readonly MainInput[]) => {
      const node = make();
      for (const one of inputs) step(node, one);
      expect(node.currentTerm).toBeLessThan(2 ** 40);
    };
    const some = fc.array(input, { minLength: 1, maxLength: 6 });
    const joined = fc.constantFrom(...nodes.filter((make) => make().terms.lastIndex > 0));
    await fc.assert(fc.property(joined, some, run), runs(1000));
  });
});

describe('implausibly high terms', () => {
  const far = 5 + 100_000_000;

  it.each([
    [far, 'reply'],
    [far + 1, 'fail'],
    [MAX, 'fail'],
  ])('handles a request with term %i by emitting a "%s" effect', (term, kind) => {
    const node = newNode({ log: [1, 1], currentTerm: 5 });
    const out = step(node, {
      kind: 'appendEntries',
      request: appendRequestFrom('b', { term }),
      requestID: 1,
    });
    expect(kindsOf(out)).toContain(kind);
    expect(node.currentTerm).toBe(kind === 'reply' ? term : 5);
  });

  it('fails the RPC instead of stepping down when a reply has an implausible term', () => {
    const node = newNode({ log: [1] });
    const { out } = elect(node);
    const [sendHeartbeat] = out.list.filter((effect) => effect.kind === 'sendHeartbeat');
    if (sendHeartbeat?.kind !== 'sendHeartbeat') throw new Error('expected a heartbeat');
    const outcome = { reply: new AppendEntriesResponse({ term: MAX }) };
    const peer = peerOf(node, 'b');
    const response = {
      kind: 'heartbeatReply',
      peer,
      round: sendHeartbeat.round,
    } as const;
    expect(
      kindsOf(stepPeerLoop(node, { ...response, sentAtMs: 0, receivedAtMs: 0, outcome })),
    ).toEqual(['observe']);
  });

  it('remains a candidate when a vote reply has an implausible term', () => {
    const node = newNode({ log: [1], config: { preVote: false } });
    step(node, { kind: 'timer', timer: 'heartbeat' });
    const { candidacy } = node;
    if (candidacy === null) throw new Error('expected a candidate');
    const outcome = { reply: new RequestVoteResponse({ term: MAX }) };
    step(node, { kind: 'voteReply', candidacy, from: 'b', outcome });
    expect([node.currentTerm, node.candidacy]).toEqual([2, candidacy]);
  });

  it('accepts any term on an empty server, so that it can join', () => {
    const node = newNode({ log: [], servers: voters(), currentTerm: 0 });
    const request = appendRequestFrom('b', { term: far + 1, entries: entries(1, 1) });
    const out = step(node, { kind: 'appendEntries', request, requestID: 1 });
    expect(singleEffect(out, 'reply').reply).toMatchObject({ success: true });
  });
});

describe('malformed AppendEntries', () => {
  const node = () => newNode({ log: [1, 1, 2], commitIndex: 2, currentTerm: 2 });

  it.each([
    [
      'has a non-zero prevLogTerm at index 0',
      { prevLogTerm: 1 },
      /prevLogTerm 1 for prevLogEntry 0/,
    ],
    ['has a prevLogTerm above its term', { prevLogEntry: 3, prevLogTerm: 9 }, /prevLogTerm 9/],
    [
      'has a configuration without voters',
      { prevLogEntry: 3, prevLogTerm: 2, entries: [configurationEntry(4, 2, voters())] },
      /need at least one voter/,
    ],
  ])('rejects a request that %s, leaving state unchanged', (_what, fields, text) => {
    const target = node();
    const request = appendRequestFrom('b', { term: 3, ...fields });
    const out = step(target, { kind: 'appendEntries', request, requestID: 1 });
    expect(kindsOf(out)).toEqual(['fail']);
    expect(singleEffect(out, 'fail').error.message).toMatch(text);
    expect([target.currentTerm, target.leaderID]).toEqual([2, '']);
  });
});
