import { expect, it } from 'vitest';
import type { NodeStatus } from '../../../raft/node-status.ts';
import { EMPTY_STATUS } from '../empty-status.ts';
import { Trends } from './trends.ts';

/** Samples the status once per second and returns the resulting progress. */
function progressAfter(seconds: number, statusAt: (second: number) => Partial<NodeStatus>) {
  const trends = new Trends();
  const at = (second: number): NodeStatus => ({ ...EMPTY_STATUS, ...statusAt(second) });
  for (let second = 0; second <= seconds; second += 1) trends.sample(at(second), second * 1000);
  return trends.progress(at(seconds), seconds * 1000);
}

it.each<[string, (second: number) => [last: number, commit: number], number, boolean]>([
  ['an idle node', () => [5, 5], 0, false],
  ['steady writes', (second) => [100 * second + 50, 100 * second], 0, true],
  ['one entry that is not committed', (second) => [second < 3 ? 5 : 6, 5], 17_000, false],
  ['writes queued behind an uncommitted entry', (second) => [5 + second, 5], 19_000, false],
  ['an entry that a new leader has deleted', (second) => [second < 9 ? 6 : 5, 5], 0, false],
])('measures the wait for a commit: %s', (_, indexesAt, commitWaitMs, isCommitting) => {
  const progress = progressAfter(20, (second) => {
    const [lastIndex, commitIndex] = indexesAt(second);
    return { lastIndex, commitIndex };
  });
  expect(progress).toMatchObject({ commitWaitMs, isCommitting });
});

it.each<[string, (second: number) => number, boolean[]]>([
  ['is one second behind', (second) => 9900 + 100 * second, []],
  ['gains on the leader', (second) => 200 * second, [true]],
  ['is as fast as the leader, but far behind', (second) => 100 * second, [false]],
  ['is stalled', () => 10_000, [false]],
])('classifies the lag of a follower that %s', (_, matchIndexAt, expected) => {
  const follower = {
    id: 'b',
    sinceLastContactMs: 0,
    installingSnapshot: false,
    isFull: false,
    failure: null,
  };
  const { lagging } = progressAfter(20, (second) => ({
    lastIndex: 10_000 + 100 * second,
    followers: [{ ...follower, matchIndex: matchIndexAt(second) }],
  }));
  expect(lagging?.map(({ isCatchingUp }) => isCatchingUp)).toEqual(expected);
});

it.each([
  ['advances', (second: number) => second, true],
  ['has stopped', (second: number) => Math.min(second, 10), false],
])('reports a replay that %s', (_, fsmIndexAt, isApplying) => {
  // A replica is sampled before it has opened its log.
  const lastIndexAt = (second: number) => (second === 0 ? 0 : 6000 + second);
  expect(
    progressAfter(20, (second) => ({
      lastIndex: lastIndexAt(second),
      fsmIndex: fsmIndexAt(second),
    })),
  ).toMatchObject({ isApplying, replayIndex: 6001 });
});

it.each([
  ['includes missed entries that take long to apply', 1, 4, 6100],
  ['excludes entries that are applied quickly', 1, 0.01, 100],
  ['excludes a backlog that arrives later', 9, 4, 100],
])('reports a replay that %s', (_, arrival, applyMs, replayIndex) => {
  const statusAt = (second: number) => ({ lastIndex: second < arrival ? 100 : 6100, applyMs });
  expect(progressAfter(20, statusAt)).toMatchObject({ replayIndex });
});

it('reports lag as unknown at the start of a term', () => {
  expect(progressAfter(20, (second) => ({ term: second < 18 ? 1 : 2 })).lagging).toBeNull();
});

it.each<[string, (second: number) => number, number | null]>([
  ['steady growth', (second) => 1e9 - 1e6 * second, 100_000],
  ['fast growth in the last minute', (second) => 6e8 - 5e6 * Math.max(second - 840, 0), 60_000],
  ['slow growth', (second) => 1e9 - 1e5 * second, null],
  ['one large file', (second) => (second < 800 ? 1e9 : 1e8), null],
  ['a log that grows and shrinks', (second) => 1e9 - 1e6 * (second % 120), null],
])('forecasts when the disk will be full: %s', (_, freeAt, expected) => {
  const progress = progressAfter(900, (second) => ({ diskFreeBytes: freeAt(second) }));
  expect(progress.diskFullInMs).toBe(expected);
});

it.each([
  ['ignores a growing log that a snapshot will shrink', () => 5e8, null],
  ['counts the space that snapshots will need', (second: number) => 95e7 - 1e6 * second, 50_000],
])('%s in its forecast', (_, spareAt, expected) => {
  const progress = progressAfter(900, (second) => ({
    diskFreeBytes: 1e9 - 1e6 * second,
    spareDiskBytes: spareAt(second),
  }));
  expect(progress.diskFullInMs).toBe(expected);
});
