import { mkdtemp } from 'node:fs/promises';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { commands, listBlocks } from '../../dev/fixtures/store/lmdb-blocks.ts';
import { isLong, SEED } from '../../dev/fixtures/tier.ts';
import { ErrLogNotFound } from '../../raft/errors.ts';
import { isTracked, type Log, LogType } from '../../raft/ports/log.ts';
import { InmemCommitTrackingStore } from '../inmem-store.ts';
import { LMDBEnvironment } from './lmdb-environment.ts';
import { LMDBStore } from './lmdb-store.ts';

type Store = LMDBStore | InmemCommitTrackingStore;

const RUNS = isLong ? 500 : 6;
/** Indexes are low, so that most writes hit existing blocks. */
const index = fc.integer({ min: 1, max: 30 });
const count = fc.integer({ min: 0, max: 12 });
const write = fc.oneof(
  fc.record({ kind: fc.constant('append'), count }),
  fc.record({ kind: fc.constant('store'), index, count }),
  fc.record({ kind: fc.constant('scatter'), indexes: fc.array(index, { maxLength: 8 }) }),
  fc.record({ kind: fc.constant('replace'), index, count, gap: fc.nat(2) }),
  fc.record({ kind: fc.constant('delete'), index, count }),
  fc.record({ kind: fc.constant('compact'), count }),
);
type Write = typeof write extends fc.Arbitrary<infer T> ? T : never;

const step = fc.record({
  /** Queued together, so a write may cut a block that is not committed yet. */
  writes: fc.array(fc.tuple(write, index), { minLength: 1, maxLength: 3 }),
  /** Read last, which leaves its block in the cache during the next writes. */
  cachedIndex: index,
  reopens: fc.nat(7).map((value) => value === 7),
});
const scenario = fc.record({
  maxBlockBytes: fc.constantFrom(1, 150, 1500, 65_536),
  steps: fc.array(step, { minLength: 8, maxLength: 12 }),
});

/** Returns entries of several types and sizes. */
function entries(first: number, length: number, term: number): Log[] {
  return commands(first, first + length - 1, term).map((log) => {
    const variant = (log.index + term) % 5;
    if (variant === 0) return { ...log, type: LogType.LogNoop, data: null };
    if (variant === 2) return { ...log, data: new Uint8Array(1100).fill(term) };
    return variant === 1 ? { ...log, extensions: new Uint8Array(70).fill(term) } : log;
  });
}

/** Returns a write as a call that has the same arguments for both stores. */
function callFor(write: Write, model: Store, term: number): (store: Store) => unknown {
  const [first, last] = [model.firstIndex(), model.lastIndex()];
  switch (write.kind) {
    case 'append':
      return (store) => store.storeLogs(entries(last + 1, write.count, term));
    case 'store':
      return (store) => store.storeLogs(entries(write.index, write.count, term));
    case 'scatter':
      return (store) =>
        store.storeLogs(write.indexes.flatMap((one, at) => entries(one, 1, term + at)));
    case 'replace':
      return (store) =>
        store.replaceTail(write.index, entries(write.index + write.gap, write.count, term));
    case 'delete':
      return (store) => store.deleteRange(write.index, write.index + write.count - 1);
    case 'compact':
      return (store) => store.deleteRange(first, first + write.count);
  }
}

function find(store: Store, index: number): Log[] {
  try {
    return [store.getLog(index)];
  } catch (error) {
    if (error !== ErrLogNotFound) throw error;
    return [];
  }
}

function contentOf(store: Store): Log[] {
  return Array.from({ length: store.lastIndex() + 2 }, (_, index) => find(store, index)).flat();
}

/** Compares entries as text, which is much faster than a deep comparison. */
const format = (logs: readonly Log[]): string[] =>
  logs.map((log) =>
    [log.index, log.term, log.type, log.data, '/', log.extensions, +log.appendedAt].join(),
  );

const positionsOf = (store: Store) => [
  store.firstIndex(),
  store.lastIndex(),
  store.getCommitIndex(),
];

it('behaves like the in-memory store under random writes and restarts', async () => {
  const directory = await temporaryDirectory(onTestFinished);
  const property = fc.property(scenario, async ({ maxBlockBytes, steps }) => {
    const path = await mkdtemp(join(directory, 'run-'));
    const open = async () =>
      new LMDBStore(await LMDBEnvironment.open(path, 'newLMDBStore'), maxBlockBytes);
    const model = new InmemCommitTrackingStore();
    let store = await open();
    let term = 1;
    try {
      for (const { writes, cachedIndex, reopens } of steps) {
        const pending = writes.map(([write, commitIndex]) => {
          term += 1;
          const call = callFor(write, model, term);
          for (const one of [model, store]) one.stageCommitIndex(commitIndex);
          call(model);
          return call(store);
        });
        await Promise.all(pending);
        if (reopens) store = await store.close().then(open);
        const content = contentOf(model);
        expect(format(find(store, cachedIndex))).toEqual(format(find(model, cachedIndex)));
        expect(format(contentOf(store))).toEqual(format(content));
        expect(positionsOf(store)).toEqual(positionsOf(model));
        const tracked = content.filter(({ type }) => isTracked(type));
        expect(store.getTrackedIndexes()).toEqual(tracked.map((log) => log.index));
        expect(format((await listBlocks(path)).flatMap(({ read }) => read()))).toEqual(
          format(content),
        );
        find(store, cachedIndex);
      }
    } finally {
      await store.close();
    }
  });
  await fc.assert(property, { numRuns: RUNS, seed: SEED });
}, 600_000);
