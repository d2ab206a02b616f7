import { expect, it } from 'vitest';
import {
  CONNECTION_REFUSED,
  clusterFixture,
  type HealthCheckOverrides,
  LAST,
  MEMBERS,
  REPLICA,
  type StatusOverrides,
  withFollowers,
} from '../../../dev/documentation/status-fixtures.ts';
import { diagnoseCluster } from './diagnose.ts';

const FULL = { diskFreeBytes: 9e8, spareDiskBytes: 0, missingDiskBytes: 12e6 };
const REFUSING = { refusesCommands: true };
const GO = { kind: 'raft', id: '', term: 4, lastIndex: LAST } as const;
const UNFIT = { code: 'ERR_STORE_FULL', summary: '', detail: '', entry: '', timeMs: 0, count: 3 };

const diagnose = (changes: StatusOverrides, checks?: HealthCheckOverrides) =>
  diagnoseCluster(clusterFixture(changes, MEMBERS, checks));

it.each<[string, StatusOverrides, string, HealthCheckOverrides?]>([
  ['a 1 TB disk that is 97% full', { b: { diskFreeBytes: 3e10, spareDiskBytes: 29e9 } }, 'HEALTHY'],
  ['unknown space', { all: { diskFreeBytes: null, spareDiskBytes: null } }, 'HEALTHY'],
  ['a Go member', { c: GO }, 'HEALTHY'],
  ['a log that can shrink', { b: { diskFreeBytes: 2e8, spareDiskBytes: 4e8 } }, 'HEALTHY'],
  ['free space that snapshots need', { b: { spareDiskBytes: 1e8 } }, 'AT RISK disk-low:b'],
  [
    'a full follower without the admin API',
    { a: withFollowers({ isFull: true }), c: GO },
    'AT RISK no-space:c',
  ],
  ['a full follower', { c: FULL }, 'AT RISK no-space:c'],
  [
    'a full follower without blaming its network or its snapshots',
    { c: { ...FULL, snapshotFailure: UNFIT } },
    'AT RISK no-space:c',
    {
      a: { lagging: [{ id: 'c', isCatchingUp: false }] },
      c: { replica: { ...REPLICA, callError: 'no response' } },
    },
  ],
  [
    'a full follower that has restarted, without advice to wait for its replay',
    { c: { ...FULL, fsmIndex: 1 } },
    'AT RISK no-space:c',
    { c: { replayIndex: LAST, isApplying: true } },
  ],
  [
    'the failing snapshots that have filled a disk',
    { c: { ...FULL, snapshotFailure: { ...UNFIT, code: 'ERR_SNAPSHOT' } } },
    'AT RISK no-space:c snapshots-failing:c',
  ],
  ['a full cluster', { all: FULL, a: REFUSING }, 'DOWN no-space:a no-space:b no-space:c'],
  [
    'a full voter and a stopped one',
    { a: REFUSING, b: FULL, c: CONNECTION_REFUSED },
    'DOWN server-down:c no-space:b',
  ],
  [
    'a full voter without the admin API',
    { a: REFUSING, b: GO, c: CONNECTION_REFUSED },
    'DOWN server-down:c no-space:',
  ],
])('diagnoses %s', (_, changes, expected, checks) => {
  const { health, findings } = diagnose(changes, checks);
  expect([health, ...findings.map(({ code, id }) => `${code}:${id}`)].join(' ')).toBe(expected);
});

it('says how much a full voter lacks, and does not count on it', () => {
  const { failureTolerance, findings, servers } = diagnose({ c: FULL });
  expect(failureTolerance).toBe(0);
  expect(servers.map(({ role }) => role)).toEqual(['leader', 'follower', 'FULL']);
  expect(findings[0]?.cause).toContain('c is full: it needs at least 12 MB more');
});

it('advises a lower retain only if that would free space', () => {
  const adviceOf = (retainedSnapshotBytes: number) =>
    JSON.stringify(diagnose({ c: { ...FULL, retainedSnapshotBytes } }).findings[0]?.advice);
  expect(adviceOf(3e9)).toMatch(/lower the retain .* 3.0 GB/);
  expect(adviceOf(0)).not.toContain('retain');
});

it('names a reader that holds a deleted snapshot first, and why a file cannot shrink', () => {
  const adviceOf = (more: object) => diagnose({ c: { ...FULL, ...more } }).findings[0]?.advice;
  expect(adviceOf({ heldSnapshotBytes: 3e9 })?.[0]).toMatch(/backup or follower .* 3.0 GB/);
  const blockedShrink = { unusedBytes: 2e9, reason: 'data.mdb is a symbolic link' };
  expect(adviceOf({ blockedShrink })?.[1]).toMatch(/2.0 GB .* symbolic link.*#reset-a-replica/);
  expect(JSON.stringify(adviceOf({}))).not.toMatch(/backup|LMDB/);
});

it('predicts a stop only for a server that does not know its spare space', () => {
  const causeOf = (spareDiskBytes: number | null) =>
    diagnose({ b: { diskFreeBytes: 1e8, spareDiskBytes } }).findings[0]?.cause;
  expect(causeOf(null)).toContain('100 MB of disk space left, and will stop');
  expect(causeOf(4e7)).toContain('only 40 MB of disk space to spare');
});

it('names the spare space that ends its warning', () => {
  const [finding] = diagnose({ b: { spareDiskBytes: 4e7 } }).findings;
  expect(finding?.advice[0]).toContain('until it has 250 MB to spare');
});
