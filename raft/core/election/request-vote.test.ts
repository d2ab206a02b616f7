import { describe, expect, it } from 'vitest';
import {
  campaign,
  effectsOfKind,
  elect,
  headerOf,
  kindsOf,
  newNode,
  recordingLogger,
  server,
  singleEffect,
  step,
  voteFor,
  voteRequestFrom,
  voters,
} from '../../../dev/fixtures/core.ts';
import { fc, runs } from '../../../dev/fixtures/fast-check.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { Configuration, ServerSuffrage } from '../../configuration.ts';
import { RequestVoteRequest, RequestVoteResponse } from '../../ports/messages.ts';
import { RaftState } from '../../state.ts';
import type { Effects } from '../shared/effect.ts';
import type { NodeState } from '../shared/node-state.ts';

const REQUEST_ID = 7;

function requestVote(node: NodeState, request: RequestVoteRequest, ms = 0): Effects {
  return step(node, { kind: 'requestVote', request, requestID: REQUEST_ID }, ms);
}

/** A follower in term 2 that knows no leader; its last entry is 3 of term 2. */
function voter(options: Parameters<typeof newNode>[0] = {}): NodeState {
  return newNode({ log: [1, 1, 2], ...options });
}

const upToDate = { lastLogIndex: 3, lastLogTerm: 2 };
const granted = { granted: true, peers: null };
const refused = { granted: false, peers: null };

/** Returns whether the step granted the vote. */
function wasGranted(out: Effects): boolean {
  const { reply } = singleEffect(out, 'reply');
  if (!(reply instanceof RequestVoteResponse)) throw new Error('expected a vote');
  return reply.granted;
}

describe('granting a vote', () => {
  it('persists the vote together with the term before replying', () => {
    const node = voter();
    const request = voteRequestFrom('b', { term: 5, ...upToDate });
    const out = requestVote(node, request, 40);
    expect(out.list).toMatchObject([
      { kind: 'observe', data: { kind: 'RequestVoteRequest', request } },
      { kind: 'persistHardState', term: 5, vote: voteFor('b', 5) },
      { kind: 'reply', requestID: REQUEST_ID, reply: { ...granted, term: 5 } },
    ]);
    expect(node).toMatchObject({ currentTerm: 5, vote: voteFor('b', 5), lastContactMs: 40 });
  });

  it('persists the vote when the term is unchanged', () => {
    const out = requestVote(voter(), voteRequestFrom('b', { term: 2, ...upToDate }));
    expect(singleEffect(out, 'persistHardState')).toMatchObject({ term: 2, vote: voteFor('b', 2) });
    expect(kindsOf(out)).toEqual(['observe', 'persistHardState', 'reply']);
  });

  it('falls back to the legacy candidate field if the header has no address', () => {
    const node = voter();
    requestVote(node, new RequestVoteRequest({ term: 5, candidate: utf8('old:1'), ...upToDate }));
    expect(node.vote).toEqual({ term: 5, candidate: utf8('old:1'), id: '' });
    const nameless = voter();
    requestVote(nameless, new RequestVoteRequest({ term: 5, ...upToDate }));
    expect(nameless.vote).toEqual({ term: 5, candidate: new Uint8Array(), id: '' });
  });

  it('steps down as leader before persisting the new term', () => {
    const node = newNode();
    elect(node);
    const request = { term: 9, lastLogIndex: 9, lastLogTerm: 9, leadershipTransfer: true };
    const kinds = kindsOf(requestVote(node, voteRequestFrom('b', request)));
    expect(kinds.indexOf('failInFlight')).toBeLessThan(kinds.indexOf('persistHardState'));
    expect(kinds.at(-1)).toBe('reply');
    expect(node).toMatchObject({ role: RaftState.Follower, vote: voteFor('b', 9) });
  });

  it('includes legacy peers in the reply with protocol version 1', () => {
    const out = requestVote(
      voter({ config: { protocolVersion: 1 } }),
      voteRequestFrom('b', { term: 5 }),
    );
    const { reply } = singleEffect(out, 'reply');
    expect(reply).toMatchObject({
      peers: new Uint8Array([
        0x93,
        0xa3,
        ...utf8('a:1'),
        0xa3,
        ...utf8('b:1'),
        0xa3,
        ...utf8('c:1'),
      ]),
    });
  });
});

describe('rejecting a vote request', () => {
  const servers = new Configuration([
    server('a'),
    server('b'),
    server('n', ServerSuffrage.Nonvoter),
  ]);

  // Go: hashicorp/raft#524
  it.each([
    [
      'rejects a non-member but adopts its term',
      'z',
      { term: 9, ...upToDate },
      'node is not in configuration',
      9,
    ],
    ['rejects a stale term', 'b', { term: 1, ...upToDate }, null, 2],
    [
      'rejects a non-voter but adopts its term',
      'n',
      { term: 9, ...upToDate },
      'node is not a voter',
      9,
    ],
    [
      'rejects a candidate whose last term is older',
      'b',
      { term: 9, lastLogIndex: 9, lastLogTerm: 1 },
      'our last term is greater',
      9,
    ],
    [
      'rejects a candidate whose log is shorter',
      'b',
      { term: 9, lastLogIndex: 2, lastLogTerm: 2 },
      'our last index is greater',
      9,
    ],
  ])('%s', (_what, from, fields, reason, term) => {
    const { log, lines } = recordingLogger();
    const node = voter({ servers, logger: log });
    const out = requestVote(node, voteRequestFrom(from, fields), 40);
    expect(singleEffect(out, 'reply').reply).toMatchObject({ ...refused, term });
    expect(effectsOfKind(out, 'persistHardState')).toEqual(
      term === 2 ? [] : [{ kind: 'persistHardState', term, vote: null }],
    );
    expect(node).toMatchObject({ vote: null, currentTerm: term });
    expect(node.lastContactMs).toBeUndefined();
    const warnings = lines.filter((line) => line.startsWith('warn'));
    expect(warnings).toEqual(
      reason === null ? [] : [`warn: rejecting vote request since ${reason}`],
    );
  });

  // Go: TestRaft_VotingGrant_WhenLeaderAvailable
  it('rejects a candidate while another leader is known', () => {
    const { log, lines } = recordingLogger();
    const node = voter({ logger: log });
    node.leaderAddress = 'b:1';
    const request = { term: 12, ...upToDate };
    expect(wasGranted(requestVote(node, voteRequestFrom('c', request)))).toBe(false);
    expect(lines).toEqual(['warn: rejecting vote request since we have a leader']);
    expect(node.currentTerm).toBe(2);
    expect(wasGranted(requestVote(node, voteRequestFrom('b', request)))).toBe(true);
  });

  it('recognizes the current leader by ID rather than address', () => {
    const by = (id: string, addr: string) => {
      const rpcHeader = { protocolVersion: 3, id: utf8(id), addr: utf8(addr) };
      return new RequestVoteRequest({ rpcHeader, term: 12, ...upToDate });
    };
    const node = voter();
    node.leaderAddress = 'b:1';
    node.leaderID = 'b';
    expect(wasGranted(requestVote(node, by('z', 'b:1')))).toBe(false);
    expect(wasGranted(requestVote(node, by('c', 'b:1')))).toBe(false);
    expect(wasGranted(requestVote(node, by('b', 'b:2')))).toBe(true);
  });

  // Go: TestRaft_VotingGrant_WhenLeaderAvailable
  it('grants the vote despite a known leader during a leadership transfer', () => {
    const node = voter();
    node.leaderAddress = 'b:1';
    const request = { term: 12, ...upToDate, leadershipTransfer: true };
    expect(wasGranted(requestVote(node, voteRequestFrom('c', request)))).toBe(true);
  });

  it('rejects a candidate while this server is leader', () => {
    const node = newNode();
    elect(node);
    expect(
      wasGranted(
        requestVote(node, voteRequestFrom('b', { term: 9, lastLogIndex: 9, lastLogTerm: 9 })),
      ),
    ).toBe(false);
    expect(node.role).toBe(RaftState.Leader);
  });
});

describe('a second vote request in the same term', () => {
  it('is granted to the same candidate without a write', () => {
    const { log, lines } = recordingLogger();
    const node = voter({ vote: voteFor('b', 2), logger: log });
    const out = requestVote(node, voteRequestFrom('b', { term: 2, ...upToDate }), 40);
    expect(out.list).toMatchObject([{ kind: 'observe' }, { kind: 'reply', reply: granted }]);
    expect(node.lastContactMs).toBeUndefined();
    expect(lines).toEqual([
      'info: duplicate requestVote for same term',
      'warn: duplicate requestVote from',
    ]);
  });

  it('is rejected if the same candidate’s log has regressed', () => {
    const node = voter({ vote: voteFor('b', 2) });
    expect(wasGranted(requestVote(node, voteRequestFrom('b', { term: 2 })))).toBe(false);
  });

  it('is granted to the same candidate at a new address', () => {
    const node = voter({ vote: voteFor('b', 2) });
    const rpcHeader = { ...headerOf('b'), addr: utf8('moved:1') };
    expect(
      wasGranted(requestVote(node, new RequestVoteRequest({ rpcHeader, term: 2, ...upToDate }))),
    ).toBe(true);
  });

  it('is rejected for a different server at the candidate’s address', () => {
    const node = voter({ vote: voteFor('b', 2) });
    const rpcHeader = { ...headerOf('b'), id: utf8('c') };
    const request = new RequestVoteRequest({ rpcHeader, term: 2, ...upToDate });
    expect(wasGranted(requestVote(node, request))).toBe(false);
    const restarted = voter({ vote: { ...voteFor('b', 2), id: '' } });
    expect(wasGranted(requestVote(restarted, request))).toBe(false);
  });

  it('is rejected for a different candidate', () => {
    const node = voter({ vote: voteFor('b', 2) });
    const out = requestVote(node, voteRequestFrom('c', { term: 2, ...upToDate }));
    expect(out.list).toMatchObject([{ kind: 'observe' }, { kind: 'reply', reply: refused }]);
    expect(node.vote).toEqual(voteFor('b', 2));
  });

  it('is rejected by a candidate, which voted for itself', () => {
    const node = newNode({ config: { preVote: false } });
    campaign(node);
    expect(
      wasGranted(
        requestVote(node, voteRequestFrom('b', { term: 2, lastLogIndex: 9, lastLogTerm: 9 })),
      ),
    ).toBe(false);
  });
});

describe('a node without a configuration', () => {
  it('votes for any candidate', () => {
    const node = newNode({ servers: new Configuration(), log: [] });
    expect(wasGranted(requestVote(node, voteRequestFrom('z', { term: 1 })))).toBe(true);
  });
});

describe('a candidate missing from the local configuration (thesis §4.1)', () => {
  it.each([
    ['gets the vote if its log is longer', 4, 2, true],
    ['gets the vote if its last term is newer', 1, 3, true],
    ['is rejected if the logs are equal', 3, 2, false],
    ['is rejected if its last term is older', 9, 1, false],
  ])('%s', (_what, lastLogIndex, lastLogTerm, granted) => {
    const node = voter();
    const out = requestVote(node, voteRequestFrom('z', { term: 9, lastLogIndex, lastLogTerm }));
    expect(wasGranted(out)).toBe(granted);
    expect(node.currentTerm).toBe(9);
  });

  it('cannot raise the term while a leader is known', () => {
    const asking = { term: 9, lastLogIndex: 1, lastLogTerm: 1, leadershipTransfer: true };
    const follower = voter();
    follower.leaderAddress = 'b:1';
    const leader = newNode();
    elect(leader);
    const { currentTerm } = leader;
    for (const node of [follower, leader]) {
      const term = node.currentTerm;
      const out = requestVote(node, voteRequestFrom('z', asking));
      expect(singleEffect(out, 'reply').reply).toMatchObject({ ...refused, term });
      expect(effectsOfKind(out, 'persistHardState')).toEqual([]);
    }
    expect(leader).toMatchObject({ role: RaftState.Leader, currentTerm });
  });

  it('advances the receiver’s term, so that the next election uses a higher one', () => {
    const node = voter({ config: { preVote: false } });
    requestVote(node, voteRequestFrom('z', { term: 9, ...upToDate }));
    campaign(node);
    expect(node.currentTerm).toBe(10);
  });
});

describe('log up-to-date check', () => {
  it.each([
    [3, 2, true],
    [4, 2, true],
    [1, 3, true],
    [2, 2, false],
    [9, 1, false],
  ])(
    'compares index %i, term %i with local index 3, term 2 (granted: %s)',
    (lastLogIndex, lastLogTerm, wins) => {
      const request = voteRequestFrom('b', { term: 3, lastLogIndex, lastLogTerm });
      expect(wasGranted(requestVote(voter(), request))).toBe(wins);
      const compacted = newNode({ log: [], snapshot: { index: 3, term: 2 } });
      expect(wasGranted(requestVote(compacted, request))).toBe(wins);
    },
  );
});

describe('arbitrary sequences of vote requests', () => {
  it('votes at most once per term and persists the vote before replying', async () => {
    const request = fc.record({
      from: fc.constantFrom('b', 'c', 'd', 'z'),
      term: fc.nat({ max: 6 }),
      lastLogIndex: fc.nat({ max: 4 }),
      lastLogTerm: fc.nat({ max: 3 }),
      leadershipTransfer: fc.boolean(),
      nameless: fc.boolean(),
    });
    type Request = typeof request extends fc.Arbitrary<infer T> ? T : never;
    const vote = (requests: readonly Request[]) => {
      const node = voter({ servers: voters('a', 'b', 'c', 'd') });
      const winners = new Map<number, string>();
      let lastTerm = node.currentTerm;
      for (const { from, nameless, ...fields } of requests) {
        const header = headerOf(from);
        const rpcHeader = nameless ? { ...header, id: null } : header;
        const out = requestVote(node, new RequestVoteRequest({ rpcHeader, ...fields }));
        expect(node.currentTerm).toBeGreaterThanOrEqual(lastTerm);
        lastTerm = node.currentTerm;
        if (!wasGranted(out)) continue;
        expect(fields.term).toBe(node.currentTerm);
        expect(winners.get(fields.term) ?? from).toBe(from);
        if (!winners.has(fields.term)) {
          const saved = out.list.findIndex(({ kind }) => kind === 'persistHardState');
          expect(out.list[saved]).toMatchObject({
            term: fields.term,
            vote: { ...voteFor(from, fields.term), id: nameless ? '' : from },
          });
          expect(saved).toBeLessThan(out.list.findIndex(({ kind }) => kind === 'reply'));
        }
        winners.set(fields.term, from);
      }
    };
    await fc.assert(fc.property(fc.array(request, { maxLength: 12 }), vote), runs(300));
  });
});
