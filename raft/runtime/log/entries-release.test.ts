import { expect, it } from 'vitest';
import { logOf } from '../../../dev/fixtures/runtime.ts';
import { copyEntryData } from '../../../internal/memory/slab.ts';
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

const pooledEntry = (index: number, data: Uint8Array): Log =>
  new PooledLog(data, 0, data.length).complete(index, 1, null, ZERO_TIME);
const plainEntry = (index: number, data: Uint8Array): Log => ({
  ...logOf(index, 1),
  data: copyEntryData(data),
});

it.each([
  ['pooled', pooledEntry],
  ['plain', plainEntry],
])('counts the 64 KiB that a %s entry keeps if another node fills the rest', (_, newEntry) => {
  const [small, large] = [new Uint8Array(1100), new Uint8Array(8192)];
  const entries = new Entries(newInmemStore());
  /** Appends 600 entries that a slow follower needs, and counts those that stay in memory. */
  const countCached = (first: number, othersBetween: number): number => {
    const indexes = Array.from({ length: 600 }, (_, at) => first + at);
    for (const index of indexes) {
      entries.append([newEntry(index, small)], index, 1, index);
      for (let other = 0; other < othersBetween; other += 1) newEntry(0, large);
    }
    return indexes.filter((index) => entries.isInMemory(index)).length;
  };
  expect(countCached(1, 8)).toBe(512);
  entries.truncateFrom(90);
  expect(countCached(90, 0)).toBe(600);
  expect(countCached(690, 8)).toBe(512);
  entries.clear();
  expect(countCached(1, 0)).toBe(600);
});
