import { describe, expect, it } from 'vitest';
import {
  appendRequestFrom,
  entries,
  entry,
  kindsOf,
  newNode,
  singleEffect,
  step,
} from '../../../dev/fixtures/core.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { type Log, LogType } from '../../ports/log.ts';
import type { AppendEntriesRequest } from '../../ports/messages.ts';
import type { Effects } from '../shared/effect.ts';
import type { NodeState } from '../shared/node-state.ts';

const REQUEST_ID = 7;
const all = [1, 1, 2, 2, 2];

function receive(node: NodeState, request: AppendEntriesRequest): Effects {
  return step(node, { kind: 'appendEntries', request, requestID: REQUEST_ID });
}

function termsOf(node: NodeState): (number | undefined)[] {
  return all.map((_, i) => node.terms.termAt(i + 1));
}

/** A follower in term 3 that knows its leader b: [1 1 2 2 2], committed up to 2. */
function follower(options: Parameters<typeof newNode>[0] = {}): NodeState {
  const node = newNode({ log: all, currentTerm: 3, commitIndex: 2, ...options });
  node.leaderAddress = 'b:1';
  node.leaderID = 'b';
  return node;
}

function request(fields: Parameters<typeof appendRequestFrom>[1]): AppendEntriesRequest {
  return appendRequestFrom('b', { term: 3, ...fields });
}

describe('entries that conflict with committed ones', () => {
  it('are rejected with an error, and nothing changes', () => {
    const node = follower({ commitIndex: 4 });
    const out = receive(node, request({ prevLogEntry: 3, prevLogTerm: 2, entries: entries(4, 3) }));
    expect(out.list).toMatchObject([{ kind: 'fail', error: { code: 'ERR_COMMITTED_CONFLICT' } }]);
    expect(termsOf(node)).toEqual(all);
  });

  it.each([
    ['whose last entry is still in the log', [1, 1, 5], 1],
    ['and the log is empty', [], 1],
  ])('are rejected when they conflict with a snapshot %s', (_what, log, first) => {
    const node = follower({ log, first, snapshot: { index: 3, term: 5 }, currentTerm: 6 });
    const out = receive(node, appendRequestFrom('b', { term: 6, entries: entries(1, 1, 1, 1, 1) }));
    expect(out.list).toMatchObject([{ kind: 'fail', error: { code: 'ERR_COMMITTED_CONFLICT' } }]);
    expect(node.terms.lastIndex).toBe(log.length);
  });

  it('are skipped if the snapshot covers them, as their terms are unknown', () => {
    const snapshot = { index: 3, term: 5 };
    const node = follower({ log: [5, 5], first: 4, snapshot, currentTerm: 6 });
    const out = receive(node, appendRequestFrom('b', { term: 6, entries: entries(1, 1, 1) }));
    expect(kindsOf(out)).toEqual(['awaitDurable', 'reply']);
    expect(singleEffect(out, 'reply').reply).toMatchObject({ success: true });
    expect(node.terms.lastIndex).toBe(5);
  });
});

describe('a malformed AppendEntries', () => {
  const legacy: Log = { ...entry(6, 3), type: LogType.LogAddPeerDeprecated, data: utf8('x') };

  it.each<[string, Log[], RegExp]>([
    [
      'with a gap',
      [entry(6, 3), entry(8, 3)],
      /expected entry 7 with a term from 3 to 3, got entry 8/,
    ],
    ['whose entries do not follow prevLogEntry', [entry(7, 3)], /expected entry 6/],
    ['with decreasing terms', [entry(6, 3), entry(7, 2)], /with a term from 3 to 3, got .* term 2/],
    [
      'with an entry term below prevLogTerm',
      [entry(6, 1)],
      /with a term from 2 to 3, got .* term 1/,
    ],
    ['with an entry from a future term', [entry(6, 4)], /with a term from 2 to 3, got .* term 4/],
    [
      'with an undecodable configuration',
      [{ ...entry(6, 3), type: LogType.LogConfiguration, data: utf8('x') }],
      /failed to decode configuration/,
    ],
    ['with an empty configuration', [{ ...legacy, data: null }], /failed to decode peers/],
    ['with undecodable legacy peers', [legacy], /failed to decode peers/],
  ])('fails a request %s without changing state', (_what, wrong, message) => {
    const node = follower({ currentTerm: 2 });
    const out = receive(node, request({ prevLogEntry: 5, prevLogTerm: 2, entries: wrong }));
    const error = expect.objectContaining({ message: expect.stringMatching(message) });
    expect(out.list).toEqual([{ kind: 'fail', requestID: REQUEST_ID, error }]);
    expect(node).toMatchObject({ currentTerm: 2, leaderID: 'b' });
    expect(termsOf(node)).toEqual([1, 1, 2, 2, 2]);
  });

  it('gets a normal reply instead of an error if its term is stale', () => {
    const wrong = appendRequestFrom('b', { term: 2, entries: [entry(9, 9)] });
    expect(kindsOf(receive(follower(), wrong))).toEqual(['reply']);
  });
});
