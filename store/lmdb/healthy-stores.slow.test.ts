/** The page checker reimplements LMDB's format, so this tests it against what LMDB writes. */
import { existsSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { isLong, SEED } from '../../dev/fixtures/tier.ts';
import { utf8 } from '../../internal/bytes.ts';
import { randomInteger, seededRandom } from '../../internal/random.ts';
import { type Log, newLog } from '../../raft/ports/log.ts';
import { DATA_FILE } from '../data-files.ts';
import { type LMDBStore, newLMDBStore } from './index.ts';
import { checkPages } from './lmdb-check.ts';
import { PageReader } from './page-reader.ts';

const TRANSACTIONS = isLong ? 100_000 : 1500;
const MAX_TRANSACTIONS_PER_RESTART = 170;
const TRANSACTIONS_PER_PHASE = isLong ? 2500 : 250;
const TEST_MS = 3_600_000;

/** The shape of the log during part of the workload. */
interface Phase {
  readonly maxEntryBytes: number;
  readonly maxBatch: number;
  readonly trailingLogs: number;
  /** Entries far apart are stored separately, so one write can add many keys to the tree. */
  readonly stride: number;
}

const PHASES: readonly Phase[] = [
  { maxEntryBytes: 1500, maxBatch: 12, trailingLogs: 3000, stride: 1 },
  { maxEntryBytes: 1200, maxBatch: 60, trailingLogs: 3000, stride: 2 },
  { maxEntryBytes: 200_000, maxBatch: 3, trailingLogs: 100, stride: 1 },
  { maxEntryBytes: 100, maxBatch: 1, trailingLogs: 1000, stride: 1 },
  // Deleting many scattered pages at once makes free lists that span several pages.
  { maxEntryBytes: 9000, maxBatch: 60, trailingLogs: 3000, stride: 2 },
  { maxEntryBytes: 5000, maxBatch: 4, trailingLogs: 0, stride: 1 },
];

const random = seededRandom(SEED);
const between = (min: number, max: number): number => randomInteger(random, min, max);

function entriesFrom(first: number, { maxEntryBytes, maxBatch, stride }: Phase): Log[] {
  return Array.from({ length: between(1, maxBatch) }, (_, at) => {
    const data = new Uint8Array(between(0, maxEntryBytes));
    return newLog({ index: first + at * stride, term: 1, data });
  });
}

/** Sets a few keys, often the same one twice, to values that grow and shrink. */
function setValues(store: LMDBStore): Promise<void> {
  const values = Array.from({ length: between(1, 4) }, () => ({
    key: utf8('key'.repeat(between(1, 5))),
    value: new Uint8Array(between(0, 2 ** between(3, 18))),
  }));
  return store.setMany(values);
}

/** Runs at most one transaction. */
function writeOnce(store: LMDBStore, phase: Phase): Promise<void> {
  const [first, last] = [store.firstIndex(), store.lastIndex()];
  const excess = last - first - phase.trailingLogs;
  const choice = between(1, 100);
  if (choice <= 10) return setValues(store);
  if (last === 0 || choice > 24) return store.storeLogs(entriesFrom(last + 1, phase));
  const recent = Math.max(first, last - between(0, 2 * phase.maxBatch));
  if (choice <= 13) return store.replaceTail(recent, entriesFrom(recent, phase));
  const older = between(first, last);
  if (choice <= 17) return store.storeLogs(entriesFrom(older, phase));
  if (choice <= 20) return store.deleteRange(older, older + between(0, 30));
  if (excess < 0) return setValues(store);
  return store.deleteRange(first, first + excess + between(0, phase.trailingLogs));
}

/** Checks the data file, and returns the ID of its last transaction. */
async function check(path: string): Promise<number> {
  const file = await PageReader.open(join(path, DATA_FILE));
  await checkPages(file).finally(() => file.close());
  return file.meta.transaction;
}

it(
  `accepts the data file after each of ${TRANSACTIONS} transactions`,
  async () => {
    // Prefer tmpfs, where thousands of fsyncs are cheap.
    const parent = existsSync('/dev/shm') ? '/dev/shm' : tmpdir();
    const path = await mkdtemp(join(parent, 'quorate-healthy-'));
    let store = await newLMDBStore(path);
    onTestFinished(async () => {
      await store.close();
      await rm(path, { recursive: true });
    });
    const start = await check(path);
    let restarts = 0;
    let nextRestart = 0;
    for (let count = 0; count < TRANSACTIONS;) {
      const phase = PHASES[Math.floor(count / TRANSACTIONS_PER_PHASE) % PHASES.length];
      if (phase === undefined) throw new Error('expected a phase');
      await writeOnce(store, phase);
      const checked = (await check(path)) - start;
      expect(checked, 'a transaction was not checked').toBeLessThanOrEqual(count + 1);
      count = checked;
      // A read keeps LMDB from reusing the pages that the next transactions free.
      if (between(1, 10) === 1 && store.lastIndex() > 0) store.getLog(store.lastIndex());
      if (count < nextRestart) continue;
      nextRestart = count + between(1, MAX_TRANSACTIONS_PER_RESTART);
      await store.close();
      store = await newLMDBStore(path);
      restarts += 1;
    }
    expect(restarts).toBeGreaterThanOrEqual(isLong ? 1000 : 5);
  },
  TEST_MS,
);
