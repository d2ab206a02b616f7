import { describe, expect, it } from 'vitest';
import {
  appendRequestFrom,
  campaign,
  configurationEntry,
  elect,
  entries,
  entry,
  kindsOf,
  newNode,
  receiveTimeoutNow,
  recordingLogger,
  singleEffect,
  step,
  voters,
} from '../../../dev/fixtures/core.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { AppendEntriesRequest } from '../../ports/messages.ts';
import { RaftState } from '../../state.ts';
import type { Effects } from '../shared/effect.ts';
import type { NodeState } from '../shared/node-state.ts';
import { TermIndex } from '../shared/term-index.ts';

const REQUEST_ID = 7;

function receive(node: NodeState, request: AppendEntriesRequest, ms = 0): Effects {
  return step(node, { kind: 'appendEntries', request, requestID: REQUEST_ID }, ms);
}

/** Returns the term of each entry in the node's log. */
function termsOf(node: NodeState): (number | undefined)[] {
  const { firstIndex, lastIndex } = node.terms;
  if (lastIndex === 0) return [];
  return Array.from({ length: lastIndex - firstIndex + 1 }, (_, i) =>
    node.terms.termAt(firstIndex + i),
  );
}

/** A follower in term 3 that knows its leader b: [1 1 2 2 2], committed up to 2. */
function follower(options: Parameters<typeof newNode>[0] = {}): NodeState {
  const node = newNode({ log: [1, 1, 2, 2, 2], currentTerm: 3, commitIndex: 2, ...options });
  node.leaderAddress = 'b:1';
  node.leaderID = 'b';
  return node;
}

const accepted = { success: true, noRetryBackoff: false, term: 3, lastLog: 5 };
const refused = { success: false, noRetryBackoff: true, term: 3, lastLog: 5 };

function request(fields: Parameters<typeof appendRequestFrom>[1]): AppendEntriesRequest {
  return appendRequestFrom('b', { term: 3, ...fields });
}

describe('AppendEntries term handling', () => {
  it('rejects a stale term and keeps the current leader', () => {
    const node = follower();
    const out = receive(node, appendRequestFrom('c', { term: 2, entries: entries(1, 1) }), 50);
    const reply = { success: false, noRetryBackoff: false, term: 3, lastLog: 5 };
    expect(out.list).toMatchObject([{ kind: 'reply', requestID: REQUEST_ID, reply }]);
    expect(node.leaderID).toBe('b');
    expect(node.lastContactMs).toBeUndefined();
  });

  it('persists a newer term before appending or replying', () => {
    const node = follower();
    const added = entries(6, 4);
    const ask = { term: 4, prevLogEntry: 5, prevLogTerm: 2, entries: added, leaderCommitIndex: 6 };
    const out = receive(node, appendRequestFrom('c', ask));
    expect(out.list).toMatchObject([
      { kind: 'observe', data: { kind: 'LeaderObservation', leaderID: '' } },
      { kind: 'persistHardState', term: 4, vote: null },
      { kind: 'observe', data: { kind: 'LeaderObservation', leaderID: 'c', leaderAddr: 'c:1' } },
      { kind: 'append', entries: added },
      { kind: 'awaitDurable', index: 6 },
      { kind: 'apply', upTo: 6 },
      { kind: 'reply', requestID: REQUEST_ID, reply: { ...accepted, term: 4 } },
    ]);
  });

  it('makes a candidate in the same term step down without a write', () => {
    const node = newNode({ config: { preVote: false } });
    campaign(node);
    expect(node.role).toBe(RaftState.Candidate);
    const out = receive(node, appendRequestFrom('b', { term: node.currentTerm }));
    expect(kindsOf(out)).toEqual(['observe', 'observe', 'awaitDurable', 'reply']);
    expect(out.list[0]).toMatchObject({ data: { kind: 'RaftState', state: RaftState.Follower } });
    expect(node.candidacy).toBeNull();
  });

  it('makes a leader step down on a newer term', () => {
    const node = newNode();
    elect(node);
    const out = receive(node, appendRequestFrom('b', { term: 9 }));
    expect(node.role).toBe(RaftState.Follower);
    expect(kindsOf(out)).toContain('failInFlight');
    expect(singleEffect(out, 'persistHardState')).toMatchObject({ term: 9 });
  });

  it('makes a leadership transfer candidate step down on a newer term', () => {
    const node = newNode();
    receiveTimeoutNow(node);
    receive(node, appendRequestFrom('b', { term: node.currentTerm + 1 }));
    expect(node.role).toBe(RaftState.Follower);
  });
});

describe('AppendEntries sender', () => {
  it('falls back to the legacy leader field when the header is empty', () => {
    const node = newNode();
    receive(node, new AppendEntriesRequest({ term: 1, leader: utf8('old:1') }));
    expect(node).toMatchObject({ leaderAddress: 'old:1', leaderID: '' });
  });

  it('accepts a request without a sender ID', () => {
    const node = newNode();
    const out = receive(node, new AppendEntriesRequest({ term: 1 }));
    expect(node.leaderAddress).toBe('');
    expect(singleEffect(out, 'reply').reply).toMatchObject({ success: true });
  });

  it('notifies observers only when the leader changes', () => {
    const node = newNode();
    expect(kindsOf(receive(node, appendRequestFrom('b', { term: 1 })))).toContain('observe');
    expect(kindsOf(receive(node, appendRequestFrom('b', { term: 1 })))).not.toContain('observe');
  });
});

describe('AppendEntries consistency check', () => {
  const snapshot = { index: 3, term: 2 };

  it.each([
    ['accepts previous index 0', 0, 0, true],
    ['accepts a matching entry in the middle of the log', 4, 2, true],
    ['accepts a matching last entry', 5, 2, true],
    ['rejects a term mismatch in the middle of the log', 4, 1, false],
    ['rejects a term mismatch at the last entry', 5, 3, false],
    ['rejects an index past the end of the log', 6, 2, false],
  ])('%s', (_what, prevLogEntry, prevLogTerm, success) => {
    const node = follower();
    const out = receive(node, request({ prevLogEntry, prevLogTerm }), 80);
    const reply = success ? accepted : refused;
    const waits = [{ kind: 'awaitDurable', index: prevLogEntry }];
    expect(out.list).toMatchObject([...(success ? waits : []), { kind: 'reply', reply }]);
    expect(node.lastContactMs).toBe(success ? 80 : undefined);
  });

  it.each([
    ['accepts an index covered by the snapshot', [2, 2], 4, 1, 1, true],
    ['accepts the snapshot index with an empty log', [], 1, 3, 2, true],
    ['accepts the snapshot index with a non-empty log', [2, 2], 4, 3, 2, true],
    ['rejects a snapshot term mismatch with an empty log', [], 1, 3, 1, false],
    ['rejects a snapshot term mismatch with a non-empty log', [2, 2], 4, 3, 1, false],
    ['accepts a matching entry after the snapshot', [2, 2], 4, 4, 2, true],
    ['rejects an index past the snapshot with an empty log', [], 1, 4, 2, false],
  ])('%s', (_what, log, first, prevLogEntry, prevLogTerm, success) => {
    const node = follower({ log, first, snapshot });
    const out = receive(node, request({ prevLogEntry, prevLogTerm }));
    const reply = singleEffect(out, 'reply').reply;
    expect(reply).toMatchObject({ success, lastLog: log.length === 0 ? 3 : 5 });
  });

  it('logs a mismatched or missing previous entry', () => {
    const { log, lines } = recordingLogger();
    const node = follower({ logger: log });
    receive(node, request({ prevLogEntry: 5, prevLogTerm: 1 }));
    receive(node, request({ prevLogEntry: 9, prevLogTerm: 1 }));
    expect(lines).toEqual([
      'warn: previous log term mis-match',
      'warn: failed to get previous log',
    ]);
  });
});

describe('AppendEntries log updates', () => {
  const all = [1, 1, 2, 2, 2];

  it.each<[string, Parameters<typeof appendRequestFrom>[1], number[], object[]]>([
    [
      'appends new entries',
      { prevLogEntry: 5, prevLogTerm: 2, entries: entries(6, 3, 3) },
      [...all, 3, 3],
      [
        { kind: 'append', entries: entries(6, 3, 3) },
        { kind: 'awaitDurable', index: 7 },
      ],
    ],
    [
      'only waits for durability when all entries are duplicates',
      { prevLogEntry: 2, prevLogTerm: 1, entries: entries(3, 2, 2) },
      all,
      [{ kind: 'awaitDurable', index: 4 }],
    ],
    [
      'skips duplicates and appends the rest',
      { prevLogEntry: 3, prevLogTerm: 2, entries: entries(4, 2, 2, 3) },
      [...all, 3],
      [
        { kind: 'append', entries: entries(6, 3) },
        { kind: 'awaitDurable', index: 6 },
      ],
    ],
    [
      'replaces conflicting entries',
      { prevLogEntry: 2, prevLogTerm: 1, entries: entries(3, 3) },
      [1, 1, 3],
      [
        { kind: 'replaceTail', from: 3, upTo: 5, entries: entries(3, 3) },
        { kind: 'awaitDurable', index: 3 },
      ],
    ],
    [
      'truncates only from the first conflict',
      { prevLogEntry: 2, prevLogTerm: 1, entries: entries(3, 2, 3, 3) },
      [1, 1, 2, 3, 3],
      [
        { kind: 'replaceTail', from: 4, upTo: 5, entries: entries(4, 3, 3) },
        { kind: 'awaitDurable', index: 5 },
      ],
    ],
    [
      'leaves the log unchanged for an empty request',
      { prevLogEntry: 5, prevLogTerm: 2, entries: [] },
      all,
      [{ kind: 'awaitDurable', index: 5 }],
    ],
  ])('%s', (_what, fields, terms, effects) => {
    const node = follower();
    const out = receive(node, request(fields));
    expect(out.list).toMatchObject([...effects, { kind: 'reply', reply: accepted }]);
    expect(termsOf(node)).toEqual(terms);
  });

  it('skips entries covered by the snapshot', () => {
    const node = follower({ log: [], snapshot: { index: 3, term: 2 } });
    const out = receive(node, request({ entries: entries(1, 1, 1, 2, 2, 3) }));
    expect(singleEffect(out, 'append').entries).toEqual(entries(4, 2, 3));
    expect(node.terms.runs).toEqual([
      { first: 4, last: 4, term: 2 },
      { first: 5, last: 5, term: 3 },
    ]);
  });

  it('keeps the log empty when the snapshot covers all entries', () => {
    const node = follower({ log: [], snapshot: { index: 3, term: 2 } });
    const out = receive(node, request({ entries: entries(1, 1, 1) }));
    expect(out.list).toMatchObject([
      { kind: 'awaitDurable', index: 0 },
      { kind: 'reply', reply: { success: true, lastLog: 3 } },
    ]);
  });

  it('allows truncation immediately after the commit index', () => {
    const node = follower({ commitIndex: 3 });
    const out = receive(node, request({ prevLogEntry: 3, prevLogTerm: 2, entries: entries(4, 3) }));
    expect(kindsOf(out)).toEqual(['replaceTail', 'awaitDurable', 'reply']);
  });

  it('logs a warning on truncation', () => {
    const { log, lines } = recordingLogger();
    receive(
      follower({ logger: log }),
      request({ prevLogEntry: 2, entries: entries(3, 3), prevLogTerm: 1 }),
    );
    expect(lines).toEqual(['warn: clearing log suffix']);
  });
});

describe('AppendEntries with a configuration entry', () => {
  const four = voters('a', 'b', 'c', 'd');

  it('activates the configuration on append and commits it with its entry', () => {
    const node = follower();
    const fields = { prevLogEntry: 5, prevLogTerm: 2, entries: [configurationEntry(6, 3, four)] };
    receive(node, request(fields));
    expect(node.configurations).toMatchObject({ committedIndex: 1, latestIndex: 6, latest: four });
    receive(node, request({ prevLogEntry: 6, prevLogTerm: 3, leaderCommitIndex: 6 }));
    expect(node.configurations).toMatchObject({ committedIndex: 6, committed: four });
  });

  it('reverts the configuration when its entry is truncated', () => {
    const node = follower();
    const fields = { prevLogEntry: 5, prevLogTerm: 2, entries: [configurationEntry(6, 3, four)] };
    receive(node, request(fields));
    const cut = { term: 4, prevLogEntry: 5, prevLogTerm: 2, entries: entries(6, 4) };
    receive(node, appendRequestFrom('c', cut));
    expect(node.configurations).toMatchObject({ latestIndex: 1, latest: voters('a', 'b', 'c') });
  });

  it('keeps the configuration when only later entries are truncated', () => {
    const node = follower();
    const added = [configurationEntry(6, 3, four), entry(7, 3)];
    receive(node, request({ prevLogEntry: 5, prevLogTerm: 2, entries: added }));
    receive(
      node,
      appendRequestFrom('c', { term: 4, prevLogEntry: 6, prevLogTerm: 3, entries: entries(7, 4) }),
    );
    expect(node.configurations).toMatchObject({ latestIndex: 6, latest: four });
  });
});

describe('AppendEntries commit index', () => {
  it.each([
    [
      'advances to the leader’s commit index',
      { prevLogEntry: 5, prevLogTerm: 2, leaderCommitIndex: 4 },
      4,
    ],
    [
      'is capped at the previous index of an empty request',
      { prevLogEntry: 3, prevLogTerm: 2, leaderCommitIndex: 9 },
      3,
    ],
    [
      'is capped at the request’s last entry even if the local log is longer',
      { prevLogEntry: 2, prevLogTerm: 1, entries: entries(3, 2), leaderCommitIndex: 9 },
      3,
    ],
    ['never decreases', { prevLogEntry: 5, prevLogTerm: 2, leaderCommitIndex: 1 }, 2],
    ['is unchanged by a heartbeat', {}, 2],
  ])('%s', (_what, fields, commitIndex) => {
    const node = follower();
    const out = receive(node, request(fields));
    expect(node).toMatchObject({ commitIndex, lastApplied: commitIndex });
    const applied = out.list.filter(({ kind }) => kind === 'apply');
    expect(applied).toEqual(commitIndex > 2 ? [{ kind: 'apply', upTo: commitIndex }] : []);
  });

  it('applies entries only after they are durable', () => {
    const fields = {
      prevLogEntry: 5,
      prevLogTerm: 2,
      entries: entries(6, 3),
      leaderCommitIndex: 6,
    };
    const out = receive(follower(), request(fields));
    expect(kindsOf(out)).toEqual(['append', 'awaitDurable', 'apply', 'reply']);
  });
});

// Go: hashicorp/raft#697
it('ignores the stale entries that Go left before a gap and a snapshot', () => {
  const terms = new TermIndex([
    { first: 1, last: 3, term: 1 },
    { first: 6, last: 6, term: 2 },
  ]);
  const node = Object.assign(follower({ snapshot: { index: 5, term: 2 } }), { terms });
  const sent = [2, 2, 2, 3].map((term, at) => entry(3 + at, term));
  const out = receive(node, request({ prevLogEntry: 2, prevLogTerm: 1, entries: sent }));
  expect(singleEffect(out, 'reply').reply).toMatchObject({ success: true });
  expect(singleEffect(out, 'replaceTail').from).toBe(6);
});
