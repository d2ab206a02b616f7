import { expect, it } from 'vitest';
import { ZERO_TIME } from '../../../internal/time/timestamp.ts';
import { newInmemStore } from '../../../store/inmem-store.ts';
import type { Log } from '../../ports/log.ts';
import { PooledLog } from '../../ports/pooled-log.ts';
import { NODE_LIMITS } from '../shared/node-limits.ts';
import { Entries } from './entries.ts';

function pooled(first: number, last: number): Log[] {
  return Array.from({ length: last - first + 1 }, (_, at) =>
    new PooledLog(Uint8Array.of(first + at), 0, 1).complete(first + at, 1, null, ZERO_TIME),
  );
}

function released(logs: readonly Log[]): number[] {
  const isReleased = (log: Log) => {
    try {
      return log.data === null;
    } catch {
      return true;
    }
  };
  return logs.filter(isReleased).map(({ index }) => index);
}

it.each([
  ['is durable, applied and sent', { durable: 4, applied: 4, needed: 5 }, 100, [1, 2, 3, 4]],
  ['is not durable, though applied', { durable: 2, applied: 4, needed: 5 }, 100, [1, 2]],
  ['a follower still needs', { durable: 4, applied: 4, needed: 2 }, 100, [1]],
  ['a follower needs, in a full cache', { durable: 4, applied: 4, needed: 1 }, 3, [1, 2, 3]],
  ['is not applied, in a full cache', { durable: 4, applied: 1, needed: 2 }, 3, [1]],
])('decides the release of an entry that %s', (_, indexes, recentEntries, expected) => {
  const entries = new Entries(newInmemStore(), null, { ...NODE_LIMITS, recentEntries });
  const logs = pooled(1, 6);
  entries.append(logs, indexes.durable, indexes.needed, indexes.applied);
  expect(released(logs)).toEqual(expected);
});

it('releases no entry that is truncated, cleared or cached again, since a write may read it', () => {
  const entries = new Entries(newInmemStore());
  const logs = pooled(1, 6);
  entries.append(logs, 0);
  entries.append(logs, 0);
  entries.append(pooled(4, 4), 0);
  entries.clear();
  expect(released(logs)).toEqual([]);
});

it('reads plain entries, which outlive the release', async () => {
  const entries = new Entries(newInmemStore());
  const logs = pooled(1, 2);
  entries.append(logs, 0);
  const read = await entries.read(1, 2, 1000);
  entries.append(pooled(3, 3), 2, 3, 2);
  expect(released(logs)).toEqual([1, 2]);
  expect(read.map((log) => ({ ...log }).data)).toEqual([Uint8Array.of(1), Uint8Array.of(2)]);
});
