import { expect, it } from 'vitest';
import { describeAction } from './action-events.ts';
import { type Frame, partitionsOf, type Server } from './frame.ts';
import { type Summary, summarizeCluster, summarizePartition } from './summary.ts';

/** A cluster in which the first `running` servers are running, led by n1. */
function frameOf(voterCount: number, running: number): Frame {
  const voters = Array.from({ length: voterCount }, (_, i) => `n${i + 1}`);
  const servers = Array.from(
    { length: 5 },
    (_, i): Server => ({
      id: `n${i + 1}`,
      status: i < running ? 'running' : 'stopped',
      role: i === 0 ? 'leader' : 'follower',
      term: 1,
      votedFor: null,
      leader: 'n1',
      heardAtMs: null,
      entries: [],
      snapshotIndex: 0,
      commitIndex: 0,
      value: null,
      voters,
    }),
  );
  return { atMs: 0, servers, messages: [], cuts: new Set() };
}

const textOf = ({ title, why }: Summary): string => `${title} ${why}`;

it.each([
  [5, 5, 'n1 is the leader; n2, n3, n4 and n5 are followers.'],
  [2, 2, 'n1 is the leader; n2 is a follower.'],
  [1, 2, 'n1 is the leader, and the only voter.'],
  [2, 3, 'n1 is the leader; n2 is a follower.'],
  [1, 1, 'n1 is the leader, and the only voter.'],
  [5, 2, '2 of 5 voters are running, but committing an entry requires 3.'],
  [5, 1, '1 of 5 voters is running, but committing an entry requires 3.'],
  [5, 0, '0 of 5 voters are running, but committing an entry requires 3.'],
  [1, 0, 'The only voter is not running, but committing an entry requires 1.'],
  [0, 5, 'The cluster has lost its data.'],
])('describes %i voters with %i servers running', (voters, running, expected) => {
  expect(textOf(summarizeCluster(frameOf(voters, running)))).toContain(expected);
});

it('describes a quorum of one in the singular', () => {
  const frame = frameOf(1, 1);
  expect(partitionsOf(frame).map(summarizePartition).map(textOf)).toEqual([
    'n1 has a quorum. The only voter is a majority, and n1 is the leader.',
  ]);
  expect(describeAction({ do: 'stop', server: 'n2' }, frame)?.why).toBe(
    'n1 is the only voter, so it is a quorum.',
  );
});

it('describes a partition without the only voter', () => {
  const frame = { ...frameOf(1, 2), cuts: new Set(['n1-n2']) };
  expect(partitionsOf(frame).map(summarizePartition).map(textOf)).toContain(
    'n2 cannot reach a quorum. This partition lacks the only voter.',
  );
});
