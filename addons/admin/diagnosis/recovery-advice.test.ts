import { expect, it } from 'vitest';
import {
  clusterFixture,
  LAST,
  LEADERLESS,
  type StatusOverrides,
  TIMED_OUT,
} from '../../../dev/documentation/status-fixtures.ts';
import { ServerSuffrage } from '../../../index.ts';
import { adviceText } from './advice.ts';
import { diagnoseCluster } from './diagnose.ts';

const EMPTY = { hasData: false, clusterID: '', members: [], lastIndex: 0, lastTerm: 0 };
const MOVED = { address: '10.0.0.2:7400' };
const GO = { kind: 'raft', id: 'b', term: 4, lastIndex: LAST + 1 } as const;

it.each<[string, StatusOverrides, boolean]>([
  ['are empty, with new IDs', { b: { ...EMPTY, id: 'x' }, c: { ...EMPTY, id: 'y' } }, true],
  [
    'are lost, and it runs at the address of one',
    { a: MOVED, b: { ...MOVED, id: 'a' }, c: TIMED_OUT },
    true,
  ],
  ['include a second server with its ID', { b: { id: 'a' }, c: TIMED_OUT }, false],
  ['may have their data under a wrong ID', { b: { id: 'x' }, c: { ...EMPTY, id: 'y' } }, false],
])(
  'names a survivor only if no other log can be newer, when the others %s',
  (_, others, isNamed) => {
    const all = { ...LEADERLESS, isReplica: false };
    const { findings } = diagnoseCluster(clusterFixture({ all, ...others }));
    const advice = findings.flatMap((one) => one.advice.map(adviceText)).join();
    expect(advice.includes('a has the newest log')).toBe(isNamed);
  },
);

it('names no survivor beside a Go server, whose last term is unknown', () => {
  const members = [...'abcde'].map((id) => ({
    id,
    address: `${id}:1`,
    suffrage: ServerSuffrage.Voter,
  }));
  const all = { ...LEADERLESS, isReplica: false };
  const changes = { all, b: GO, c: TIMED_OUT, d: TIMED_OUT, e: TIMED_OUT };
  const { findings } = diagnoseCluster(clusterFixture(changes, members));
  const advice = findings.flatMap((one) => one.advice.map(adviceText)).join();
  expect(advice).toContain('#recover-with-go-servers');
  expect(advice).not.toContain('newest log');
});
