import { cp, mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { ZERO_TIME } from '../../internal/time/timestamp.ts';
import { type Log, LogType } from '../../raft/ports/log.ts';
import { newWALStore, type WALStore } from './index.ts';

const VERSIONS = 4;

const directory = await temporaryDirectory(afterAll);
/** Every entry ever written to the store. */
const written = new Set<string>();
const nameOf = ({ index, term }: Log): string => `${index}@${term}`;

function entries(first: number, count: number, term: number): Log[] {
  const data = new Uint8Array(10_000);
  const rest = { term, type: LogType.LogCommand, data, extensions: null, appendedAt: ZERO_TIME };
  const logs = Array.from({ length: count }, (_, i) => ({ index: first + i, ...rest }));
  for (const log of logs) written.add(nameOf(log));
  return logs;
}

/**
 * Simulates a term: replaces the tail, compacts the log, then appends more than a segment. The
 * compacted segments are removed by the time the last append completes, before the copy is taken.
 */
async function simulateTerm(store: WALStore, term: number): Promise<void> {
  const last = store.lastIndex();
  await store.replaceTail(Math.max(1, last - 5), entries(Math.max(1, last - 5), 2, term));
  await store.deleteRange(1, Math.max(1, store.lastIndex() - 75));
  for (let batch = 0; batch < 7; batch += 1) {
    await store.storeLogs(entries(store.lastIndex() + 1, 25, term));
  }
}

beforeAll(async () => {
  const path = join(directory, 'store');
  const store = await newWALStore({ path, segmentBytes: 2 ** 20 });
  for (let version = 0; version < VERSIONS; version += 1) {
    await simulateTerm(store, version + 1);
    await cp(path, join(directory, `${version}`), { recursive: true });
  }
  await store.close();
});

/** Opens a copy and reads every entry. Returns 'whole', or the error code on failure. */
async function verifyCopy(path: string): Promise<string> {
  let store: WALStore | null = null;
  try {
    store = await newWALStore({ path });
    const found: Log[] = [];
    for (let next = store.firstIndex(); next <= store.lastIndex(); next += 1) {
      found.push(await store.getLog(next));
    }
    expect(found.filter((log) => !written.has(nameOf(log)))).toEqual([]);
    const terms = found.map(({ term }) => term);
    expect(terms).toEqual([...terms].sort((a, b) => a - b));
    return 'whole';
  } catch (error) {
    return String(Object(error).code ?? error);
  } finally {
    await store?.close();
  }
}

// A copy of a running node's directory can mix a manifest and segments from different times.
it('opens a copy of a live store intact or rejects it, never returning a wrong log', async () => {
  const outcomes = new Map<string, string>();
  for (let index = 0; index < VERSIONS; index += 1) {
    for (let log = 0; log < VERSIONS; log += 1) {
      const copy = join(directory, 'copy');
      await mkdir(copy);
      await cp(join(directory, `${index}`, 'data.mdb'), join(copy, 'data.mdb'));
      await cp(join(directory, `${log}`, 'log'), join(copy, 'log'), { recursive: true });
      outcomes.set(`${index} ${log}`, await verifyCopy(copy));
      await rm(copy, { recursive: true });
    }
  }
  const others = [...outcomes.values()].filter((one) => one !== 'whole');
  expect(new Set(others)).toEqual(new Set(['ERR_STORE_CORRUPT']));
  for (let version = 0; version < VERSIONS; version += 1) {
    expect(outcomes.get(`${version} ${version}`)).toBe('whole');
  }
});
