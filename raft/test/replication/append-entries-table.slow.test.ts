import { describe, expect, it } from 'vitest';
import { standaloneTransport } from '../../../dev/fixtures/behavior.ts';
import {
  appendRequestFrom,
  campaign,
  elect,
  entries,
  headerOf,
  newNode,
  receiveTimeoutNow,
  step,
} from '../../../dev/fixtures/core.ts';
import { ExtendedHookedStore } from '../../../dev/fixtures/hooked-store.ts';
import { logOf, TestCluster } from '../../../dev/fixtures/runtime.ts';
import type { Effects } from '../../core/shared/effect.ts';
import { type NodeState, termOf } from '../../core/shared/node-state.ts';
import { AppendEntriesRequest, AppendEntriesResponse } from '../../ports/messages.ts';
import { RaftState } from '../../state.ts';

// Covers the AppendEntries cases that the hashicorp/raft source lists as untested.
//
//     index   1  2  3 | 4  5  6  7
//     term    1  2  2 | 2  3  3  3
//
// The snapshot ends at 3, the commit index is 5, the term is 5.

const TERM = 5;
const SNAPSHOT = { index: 3, term: 2 };
const LOG = [2, 3, 3, 3];
const COMMIT = 5;

const roles = {
  follower: () => node(TERM),
  'pre-vote candidate': () => {
    const candidate = node(TERM);
    campaign(candidate);
    return candidate;
  },
  'candidate after TimeoutNow': () => {
    const candidate = node(TERM - 1);
    receiveTimeoutNow(candidate);
    return candidate;
  },
  leader: () => {
    const leader = node(TERM - 1);
    elect(leader);
    return leader;
  },
} as const;

function node(currentTerm: number): NodeState {
  return newNode({ log: LOG, first: 4, snapshot: SNAPSHOT, commitIndex: COMMIT, currentTerm });
}

/** The fields of an AppendEntries request that the test cases vary. */
interface Sent {
  readonly term: number;
  readonly prev: number;
  readonly prevTerm: number;
  readonly terms: readonly number[];
  readonly commit: number;
}

function receive(to: NodeState, { term, prev, prevTerm, terms, commit }: Sent): Effects {
  const request = appendRequestFrom('b', {
    term,
    prevLogEntry: prev,
    prevLogTerm: prevTerm,
    entries: entries(prev + 1, ...terms),
    leaderCommitIndex: commit,
  });
  return step(to, { kind: 'appendEntries', request, requestID: 7 }, 80);
}

/** Builds the request that a leader with these log terms would send. */
function request(log: readonly number[], prev: number, count: number, rest = {}): Sent {
  const prevTerm = prev === 0 ? 0 : (log[prev - 1] ?? 0);
  return { term: TERM, prev, prevTerm, terms: log.slice(prev, prev + count), commit: 0, ...rest };
}

/** The terms of a node's log by index, the snapshot's last entry included. */
function logOfNode(receiver: NodeState): Map<number, number> {
  const found = new Map<number, number>();
  for (let index = receiver.snapshotIndex; index <= receiver.terms.lastIndex; index += 1) {
    const term = termOf(receiver, index);
    if (term !== undefined) found.set(index, term);
  }
  return found;
}

/** The expected result according to a simple model of figure 2. */
interface Expected {
  outcome: 'stale term' | 'second leader' | 'no such entry' | 'accepted' | 'contradiction';
  currentTerm: number;
  log: Map<number, number>;
  commitIndex: number;
  /** The first truncated index, or 0 if none. */
  truncatedFrom: number;
  /** The first written index, or 0 if none. */
  written: number;
}

function expectedOf(receiver: NodeState, sent: Sent): Expected {
  const log = logOfNode(receiver);
  const { currentTerm, commitIndex } = receiver;
  const last = receiver.terms.lastIndex;
  const same = { log, commitIndex, truncatedFrom: 0, written: 0 };
  if (sent.term < currentTerm) return { outcome: 'stale term', currentTerm, ...same };
  if (sent.term === currentTerm && receiver.role === RaftState.Leader) {
    return { outcome: 'second leader', currentTerm, ...same };
  }
  const known = { currentTerm: sent.term, ...same };
  const { prev } = sent;
  if (prev > last) return { outcome: 'no such entry', ...known };
  if (prev >= receiver.snapshotIndex && log.get(prev) !== sent.prevTerm) {
    return { outcome: 'no such entry', ...known };
  }
  const after = new Map(log);
  const result: Expected = { outcome: 'accepted', ...known, log: after };
  for (const [i, term] of sent.terms.entries()) {
    const index = prev + 1 + i;
    if (index < receiver.snapshotIndex || after.get(index) === term) continue;
    if (index <= commitIndex) return { outcome: 'contradiction', currentTerm, ...same };
    if (after.has(index)) {
      result.truncatedFrom = index;
      for (let cut = index; cut <= last; cut += 1) after.delete(cut);
    }
    after.set(index, term);
    if (result.written === 0) result.written = index;
  }
  const lastNew = prev + sent.terms.length;
  result.commitIndex = Math.max(commitIndex, Math.min(sent.commit, lastNew));
  return result;
}

/** Asserts that one step matches the model, and returns the outcome. */
function check(receiver: NodeState, sent: Sent): Expected['outcome'] {
  const expected = expectedOf(receiver, sent);
  const { role, lastContactMs, leaderID } = receiver;
  const { lastIndex } = receiver.terms;
  const { commitIndex } = receiver;
  const out = receive(receiver, sent);
  const { outcome, written, truncatedFrom } = expected;
  const isError = outcome === 'contradiction' || outcome === 'second leader';
  const isRejected = outcome === 'stale term' || isError;
  const isAccepted = outcome === 'accepted';
  const fresh = written === 0 ? [] : sent.terms.slice(written - sent.prev - 1);
  const write = truncatedFrom > 0 ? ['replaceTail', truncatedFrom, lastIndex] : ['append'];
  const contact = role === RaftState.Leader && !isRejected ? 80 : lastContactMs;
  const reply = {
    term: expected.currentTerm,
    lastLog: lastIndex,
    success: isAccepted,
    noRetryBackoff: outcome === 'no such entry',
  };
  const wanted = {
    sent,
    currentTerm: expected.currentTerm,
    log: [...expected.log],
    commitIndex: expected.commitIndex,
    lastApplied: expected.commitIndex,
    role: isRejected ? role : RaftState.Follower,
    leaderID: isRejected ? leaderID : 'b',
    lastContactMs: isAccepted ? 80 : contact,
    effects: [
      ...(isAccepted && fresh.length > 0
        ? [[...write, ...fresh.map((term, i) => [written + i, term])]]
        : []),
      ...(isAccepted
        ? [['awaitDurable', Math.min(sent.prev + sent.terms.length, maxOf(expected.log))]]
        : []),
      ...(expected.commitIndex > commitIndex ? [['apply', expected.commitIndex]] : []),
      isError ? ['error'] : ['reply', reply],
    ],
  };
  const found = {
    sent,
    currentTerm: receiver.currentTerm,
    log: [...logOfNode(receiver)],
    commitIndex: receiver.commitIndex,
    lastApplied: receiver.lastApplied,
    role: receiver.role,
    leaderID: receiver.leaderID,
    lastContactMs: receiver.lastContactMs,
    effects: effectsOf(out),
  };
  expect(JSON.stringify(found)).toBe(JSON.stringify(wanted));
  return outcome;
}

function maxOf(log: Map<number, number>): number {
  return Math.max(...[...log.keys()].filter((index) => index > SNAPSHOT.index));
}

/** Lists a step's storage, FSM and response effects, in order. */
function effectsOf({ list }: Effects): unknown[] {
  return list.flatMap((effect): unknown[] => {
    const written = 'entries' in effect ? effect.entries.map((e) => [e.index, e.term]) : [];
    switch (effect.kind) {
      case 'append':
        return [['append', ...written]];
      case 'replaceTail':
        return [['replaceTail', effect.from, effect.upTo, ...written]];
      case 'awaitDurable':
        return [['awaitDurable', effect.index]];
      case 'apply':
        return [['apply', effect.upTo]];
      case 'fail':
        return [['error']];
      case 'reply': {
        if (!(effect.reply instanceof AppendEntriesResponse)) return [effect.reply];
        const { term, lastLog, success, noRetryBackoff } = effect.reply;
        return [['reply', { term, lastLog, success, noRetryBackoff }]];
      }
      default:
        return [];
    }
  });
}

describe('the AppendEntries term check', () => {
  it('rejects a stale term without changing state', () => {
    const sent = request([1, 2, 2, 2, 3, 3, 3, 4], 7, 1, { term: 4, commit: 8 });
    for (const role of Object.values(roles)) expect(check(role(), sent)).toBe('stale term');
  });

  it('persists a higher term, steps down and processes the request', () => {
    const sent = request([1, 2, 2, 2, 3, 3, 3, 6], 7, 1, { term: 6, commit: 8 });
    for (const role of Object.values(roles)) {
      const receiver = role();
      const { list } = receive(role(), sent);
      expect(list.find(({ kind }) => kind === 'persistHardState')).toMatchObject({ term: 6 });
      expect(check(receiver, sent)).toBe('accepted');
    }
  });

  it('makes a candidate step down and process a request with the same term', () => {
    const sent = request([1, 2, 2, 2, 3, 3, 3, 5], 7, 1);
    const candidate = roles['pre-vote candidate']();
    expect(check(candidate, sent)).toBe('accepted');
    expect(candidate.candidacy).toBeNull();
  });
});

describe('the AppendEntries consistency check', () => {
  it.each([
    ['accepts a previous entry inside the snapshot', 2, 2, 'accepted'],
    ['accepts a previous entry inside the snapshot regardless of its term', 2, 1, 'accepted'],
    ['accepts a matching term at the snapshot index', 3, 2, 'accepted'],
    ['rejects a term mismatch at the snapshot index', 3, 1, 'no such entry'],
    ['accepts a matching term in the middle of the log', 5, 3, 'accepted'],
    ['rejects a term mismatch in the middle of the log', 5, 2, 'no such entry'],
    ['accepts a matching term at the last index', 7, 3, 'accepted'],
    ['rejects a term mismatch at the last index', 7, 4, 'no such entry'],
    ['rejects a previous entry beyond the last index', 8, 3, 'no such entry'],
  ])('%s', (_, prev, prevTerm, outcome) => {
    const sent = { term: TERM, prev, prevTerm, terms: [], commit: 7 };
    expect(check(roles.follower(), sent)).toBe(outcome);
  });
});

describe('AppendEntries', () => {
  it.each<[string, number, number[], number[]]>([
    ['appends new entries', 7, [5, 5], [2, 3, 3, 3, 5, 5]],
    ['does not truncate the log for duplicates', 3, [2, 3], LOG],
    ['skips duplicates and appends the rest', 5, [3, 3, 5], [2, 3, 3, 3, 5]],
    ['replaces conflicting entries', 5, [4, 4], [2, 3, 4, 4]],
    ['truncates the whole suffix on a conflict', 5, [4], [2, 3, 4]],
    ['keeps duplicates that precede a conflict', 4, [3, 3, 5, 5], [2, 3, 3, 5, 5]],
    ['skips compacted entries and processes the rest', 1, [2, 2, 2, 3, 3, 3, 5], [...LOG, 5]],
    ['changes nothing if all entries are compacted', 0, [1, 2], LOG],
  ])('%s', (_, prev, terms, log) => {
    const receiver = roles.follower();
    const prevTerm = prev === 0 ? 0 : ([1, 2, 2, ...LOG][prev - 1] ?? 0);
    expect(check(receiver, { term: TERM, prev, prevTerm, terms, commit: 0 })).toBe('accepted');
    expect([...logOfNode(receiver).values()].slice(1)).toEqual(log);
  });

  it.each([
    ['the last committed entry', 4, [4]],
    ['an entry below the commit index', 3, [3]],
    ['the snapshot’s last entry', 2, [3]],
  ])('rejects entries that conflict with %s, and changes nothing', (_, prev, terms) => {
    const prevTerm = [1, 2, 2, ...LOG][prev - 1] ?? 0;
    const sent = { term: TERM, prev, prevTerm, terms, commit: 9 };
    expect(check(roles.follower(), sent)).toBe('contradiction');
  });
});

describe('a follower’s commit index', () => {
  it.each([
    ['does not decrease for a lower leaderCommit', 7, 0, 4, 5],
    ['advances to a leaderCommit within the matched prefix', 7, 0, 6, 6],
    ['advances to a leaderCommit at the last new entry', 7, 2, 9, 9],
    ['is capped at the last new entry', 7, 1, 20, 8],
    ['does not advance into unverified local entries', 5, 1, 20, 6],
    ['does not advance if the request verifies no entries', 0, 0, 20, 5],
  ])('%s', (_, prev, count, commit, result) => {
    const receiver = roles.follower();
    const sent = request([1, 2, 2, ...LOG, 5, 5], prev, count, { commit });
    expect(check(receiver, sent)).toBe('accepted');
    expect(receiver.commitIndex).toBe(result);
  });
});

describe('exhaustive AppendEntries handling', () => {
  const senders: Record<string, readonly number[]> = {
    'the same log': [1, 2, 2, ...LOG],
    'a longer log': [1, 2, 2, ...LOG, 5, 5],
    'a shorter log': [1, 2, 2, 2, 3],
    'a log that differs after the commit index': [1, 2, 2, 2, 3, 4, 4, 4],
    'a log that differs in its last entry': [1, 2, 2, 2, 3, 3, 4],
    'a log that differs at the commit index': [1, 2, 2, 2, 4, 4],
    'a log that differs at the snapshot': [1, 1, 1, ...LOG],
  };
  const rows = Object.keys(roles).flatMap((role) =>
    Object.keys(senders).map((sender) => [role, sender] as const),
  );

  it.each(rows)('matches figure 2 on a %s when the sender has %s', (role, sender) => {
    const make = Object.entries(roles).find(([name]) => name === role)?.[1];
    const log = senders[sender] ?? [];
    if (make === undefined) throw new Error(`expected a role, got ${role}`);
    const seen = new Set<string>();
    for (let prev = 0; prev <= log.length + 2; prev += 1) {
      for (let count = 0; prev + count <= Math.max(prev, log.length); count += 1) {
        for (const commit of [0, 4, 5, 6, 7, 9, 20]) {
          for (const term of [TERM - 1, TERM, TERM + 1]) {
            seen.add(check(make(), request(log, prev, count, { term, commit })));
          }
        }
      }
    }
    expect([...seen]).toEqual(expect.arrayContaining(['stale term', 'accepted', 'no such entry']));
    const differs = sender.endsWith('at the commit index') || sender.endsWith('at the snapshot');
    expect(seen.has('contradiction')).toBe(differs);
  });
});

describe('a storage error during AppendEntries', () => {
  // Go: hashicorp/raft#163
  it.each([
    ['while persisting the term', 'CurrentTerm', { term: 6 }],
    [
      'while appending entries',
      'store',
      { term: 5, prevLogEntry: 2, prevLogTerm: 5, entries: [logOf(3, 5)] },
    ],
    [
      'while truncating conflicting entries',
      'replace',
      { term: 6, prevLogEntry: 1, prevLogTerm: 5, entries: [logOf(2, 6)] },
    ],
  ])('%s stops the node, and no success is reported', async (_, what, fields) => {
    const store = new ExtendedHookedStore();
    const nodes = new TestCluster();
    const { time } = nodes;
    const raft = await nodes.add({ store }).start();
    const trans = standaloneTransport(nodes);
    const send = (values: object) =>
      trans.appendEntries(
        'a',
        'a:1',
        new AppendEntriesRequest({ rpcHeader: headerOf('b'), ...values }),
      );
    await time.result(send({ term: 5, entries: [logOf(1, 5), logOf(2, 5)] }));
    store.onWrite = (write) => {
      if (write.startsWith(what)) throw new Error('bad sector');
    };
    const outcome = send(fields).then(
      ({ success }) => success,
      () => 'no response',
    );
    expect(await time.result(outcome)).toBe('no response');
    expect([raft.state(), raft.fatal?.message]).toEqual([
      RaftState.Shutdown,
      expect.stringContaining('bad sector'),
    ]);
    expect([store.lastIndex(), store.inner.getLog(2).term]).toEqual([2, 5]);
    store.onWrite = () => {};
    await nodes.close();
  });
});
