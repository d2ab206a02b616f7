import { describe, expect, it } from 'vitest';
import {
  campaign,
  elect,
  newNode,
  recordingLogger,
  selfOf,
  voteFor,
  voters,
} from '../../../dev/fixtures/core.ts';
import { RaftState } from '../../state.ts';
import {
  checkInvariants,
  describeNode,
  lastEntryOf,
  lastIndexOf,
  NodeState,
  noConfigurations,
  termOf,
} from './node-state.ts';
import { TermIndex } from './term-index.ts';

describe('NodeState constructor', () => {
  // Go: TestConfiguration_configurations_Clone
  it('copies the initial configurations', () => {
    const configurations = noConfigurations();
    const terms = new TermIndex();
    const nothing = { ...newNode(), currentTerm: 0, terms, snapshotIndex: 0, snapshotTerm: 0 };
    const initial = { ...nothing, configurations };
    const { config, random, logger } = newNode();
    const node = new NodeState(selfOf('a'), config, random, logger, initial);
    configurations.latestIndex = 7;
    configurations.committed = voters('x');
    expect(node.configurations).toEqual(noConfigurations());
    node.configurations.latest = voters('y');
    expect(configurations.latest).toEqual(noConfigurations().latest);
  });

  it('starts as a follower at the snapshot index with no leader', () => {
    const configurations = noConfigurations();
    const initial = {
      ...newNode(),
      currentTerm: 4,
      vote: voteFor('b', 3),
      terms: new TermIndex([{ first: 8, last: 9, term: 4 }]),
      snapshotIndex: 7,
      snapshotTerm: 3,
      commitIndex: 7,
      configurations,
    };
    const config = newNode().config;
    const random = { next: () => 0 };
    const node = new NodeState(selfOf('a'), config, random, recordingLogger().log, initial);
    expect(node).toMatchObject({
      role: RaftState.Follower,
      leaderAddress: '',
      commitIndex: 7,
      lastApplied: 7,
      currentTerm: 4,
      lastContactMs: undefined,
    });
    expect(node.configurations).not.toBe(configurations);
    expect(() => checkInvariants(node)).not.toThrow();
  });
});

describe('lastEntryOf', () => {
  it.each([
    ['the last log entry', [1, 1, 2], 1, { index: 0, term: 0 }, { index: 3, term: 2 }],
    [
      'the last log entry after a snapshot',
      [2, 3],
      4,
      { index: 3, term: 1 },
      { index: 5, term: 3 },
    ],
    [
      'the snapshot position when the log is empty',
      [],
      1,
      { index: 3, term: 1 },
      { index: 3, term: 1 },
    ],
    [
      'the snapshot position when the log ends before it',
      [1],
      1,
      { index: 3, term: 2 },
      { index: 3, term: 2 },
    ],
    ['zero for an empty node', [], 1, { index: 0, term: 0 }, { index: 0, term: 0 }],
  ])('returns %s', (_what, log, first, snapshot, last) => {
    const node = newNode({ log, first, snapshot });
    expect(lastEntryOf(node)).toEqual(last);
    expect(lastIndexOf(node)).toBe(last.index);
  });
});

describe('termOf', () => {
  it('returns a term only for log entries, the snapshot index and index 0', () => {
    const node = newNode({ log: [2, 3], first: 5, snapshot: { index: 3, term: 1 } });
    const known = [0, 2, 3, 4, 5, 6, 7].map((index) => termOf(node, index));
    expect(known).toEqual([0, undefined, 1, undefined, 2, 3, undefined]);
  });
});

describe('describeNode', () => {
  it('matches Go’s format', () => {
    expect(describeNode('a:1', RaftState.Leader)).toBe('Node at a:1 [Leader]');
  });
});

describe('checkInvariants', () => {
  it.each<[string, (node: NodeState) => void]>([
    [
      'lastApplied exceeds commitIndex',
      (n) => Object.assign(n, { lastApplied: 2, commitIndex: 1 }),
    ],
    [
      'commitIndex exceeds the last index',
      (n) => Object.assign(n, { commitIndex: 9, lastApplied: 9 }),
    ],
    ['snapshotIndex exceeds lastApplied', (n) => Object.assign(n, { snapshotIndex: 1 })],
    [
      'a committed configuration is newer than the latest',
      (n) => Object.assign(n.configurations, { committedIndex: 2 }),
    ],
    ['a leader has no leader state', (n) => Object.assign(n, { role: RaftState.Leader })],
    ['a candidate has no candidate state', (n) => Object.assign(n, { role: RaftState.Candidate })],
    [
      'an index is NaN',
      (n) => Object.assign(n, { commitIndex: Number.NaN, lastApplied: Number.NaN }),
    ],
    ['the vote is for a future term', (n) => Object.assign(n, { vote: voteFor('b', 9) })],
  ])('throws when %s', (_what, corrupt) => {
    const node = newNode();
    expect(() => checkInvariants(node)).not.toThrow();
    corrupt(node);
    expect(() => checkInvariants(node)).toThrow(/must/);
  });

  it('detects state left over from a previous role', () => {
    const leader = newNode();
    elect(leader);
    leader.role = RaftState.Follower;
    expect(() => checkInvariants(leader)).toThrow(/leadership must be set if and only if/);
    const candidate = newNode();
    campaign(candidate);
    candidate.role = RaftState.Follower;
    expect(() => checkInvariants(candidate)).toThrow(/candidacy must be set if and only if/);
  });
});
