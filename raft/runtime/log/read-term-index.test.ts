import { describe, expect, it } from 'vitest';
import { fc, runs } from '../../../dev/fixtures/fast-check.ts';
import { ExtendedHookedStore } from '../../../dev/fixtures/hooked-store.ts';
import { logOf } from '../../../dev/fixtures/runtime.ts';
import { silentLogger } from '../../../internal/log/logger.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { TermIndex, type TermRun } from '../../core/shared/term-index.ts';
import { readTermIndex, readTermsAtStartup } from './read-term-index.ts';

/** Builds a log starting at `first`, with one run of entries per term and an optional gap. */
function storeOf(
  first: number,
  termLengths: readonly number[],
  hole: { at: number; size: number } | null,
) {
  const store = new ExtendedHookedStore();
  let index = first;
  const terms: [number, number][] = [];
  termLengths.forEach((length, i) => {
    for (let left = length; left > 0; left -= 1) {
      if (hole !== null && terms.length === hole.at) index += hole.size;
      terms.push([index, 2 * i + 1]);
      index += 1;
    }
  });
  store.inner.storeLogs(terms.map(([at, term]) => logOf(at, term)));
  let reads = 0;
  store.onRead = () => {
    reads += 1;
  };
  const expected = new TermIndex(terms.map(([at, term]) => ({ first: at, last: at, term })));
  return { store, slow: expected, terms, reads: () => reads };
}

const termLengths = fc.array(fc.integer({ min: 1, max: 30 }), { minLength: 1, maxLength: 8 });

describe('readTermIndex', () => {
  it('returns an empty index for an empty log', async () => {
    const index = await readTermIndex(new ExtendedHookedStore(), 0);
    expect([index.firstIndex, index.lastIndex, index.runs]).toEqual([0, 0, []]);
  });

  it('matches the result of reading every entry', async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 50 }), termLengths, async (first, lengths) => {
        const { store, slow: expected } = storeOf(first, lengths, null);
        expect((await readTermIndex(store, 0)).runs).toEqual(expected.runs);
      }),
      runs(200),
    );
  });

  it('handles the gap that a user restore leaves at its snapshot index', async () => {
    await fc.assert(
      fc.property(
        fc.integer({ min: 1, max: 50 }),
        termLengths,
        fc.nat(),
        fc.integer({ min: 1, max: 40 }),
        fc.nat(),
        async (first, lengths, place, size, inside) => {
          const count = lengths.reduce((sum, length) => sum + length, 0);
          fc.pre(count > 1);
          const at = 1 + (place % (count - 1));
          const { store, slow: expected, terms } = storeOf(first, lengths, { at, size });
          const snapshotIndex = (terms[at - 1]?.[0] ?? 0) + 1 + (inside % size);
          expect((await readTermIndex(store, snapshotIndex)).runs).toEqual(expected.runs);
        },
      ),
      runs(200),
    );
  });

  it('needs only a logarithmic number of reads per term', async () => {
    const lengths = Array.from({ length: 10 }, () => 10_000);
    const { store, slow: expected, reads } = storeOf(1, lengths, null);
    expect((await readTermIndex(store, 0)).runs).toEqual(expected.runs);
    expect(reads()).toBeLessThan(10 * 20 + 10);
  });

  it('propagates a store read error', async () => {
    const { store } = storeOf(1, [5, 5], null);
    store.onRead = (index) => {
      if (index === 10) throw new Error('bad sector');
    };
    await expect(readTermIndex(store, 0)).rejects.toThrow('bad sector');
  });

  it('rejects a log with a gap that a restore cannot explain', async () => {
    const { store } = storeOf(1, [3, 4], { at: 3, size: 1 });
    await expect(readTermIndex(store, 0)).rejects.toThrow(/4/);
    const missingFirst = storeOf(1, [3, 4], null).store;
    missingFirst.firstIndex = () => 1;
    missingFirst.inner.deleteRange(1, 1);
    await expect(readTermIndex(missingFirst, 0)).rejects.toThrow(/1/);
  });
});

describe('startup with a corrupt entry in a log of entries 1 to 4 in term 1, and 5 and 6 in term 3', () => {
  const corruption = new RaftError('ERR_STORE_CORRUPT', 'corrupt on disk');

  function start({ corrupt = 0, index = 0, term = 1, commitIndex = 0 }) {
    const { store } = storeOf(1, [4, 2], null);
    const getLog = store.getLog.bind(store);
    store.getLog = (at) => (at === corrupt ? Promise.reject(corruption) : getLog(at));
    Object.assign(store, { stageCommitIndex() {}, getCommitIndex: () => commitIndex });
    return { store, terms: readTermsAtStartup(store, { index, term }, silentLogger) };
  }

  it.each([
    { corrupt: 1, index: 4, left: [4, 6] },
    { corrupt: 6, index: 6, term: 3, left: [0, 0] },
    { corrupt: 3, index: 3, left: [4, 6] },
    { corrupt: 4, index: 4, commitIndex: 4, left: [5, 6] },
  ])('deletes the entries that the snapshot covers: %o', async ({ left, ...scenario }) => {
    const { store, terms } = start(scenario);
    const { firstIndex, lastIndex } = await terms;
    expect([firstIndex, lastIndex]).toEqual(left);
    expect([await store.firstIndex(), await store.lastIndex()]).toEqual(left);
  });

  it.each([
    { why: 'is not covered', corrupt: 6, index: 4, commitIndex: 6 },
    { why: 'may precede entries of another history', corrupt: 4, index: 4, commitIndex: 3 },
    { why: 'precedes entries of another history', corrupt: 3, index: 3, term: 2 },
  ])('rejects and deletes nothing if the corrupt entry $why', async (scenario) => {
    const { store, terms } = start(scenario);
    await expect(terms).rejects.toBe(corruption);
    expect([await store.firstIndex(), await store.lastIndex()]).toEqual([1, 6]);
  });
});

it('starts with a corrupt entry before the gap that a user restore leaves', async () => {
  const { store } = storeOf(1, [3, 2], { at: 3, size: 1 });
  store.onRead = (index) => {
    if (index === 1) throw new RaftError('ERR_STORE_CORRUPT', 'corrupt on disk');
  };
  const terms = await readTermsAtStartup(store, { index: 4, term: 3 }, silentLogger);
  expect(terms.runs).toEqual([{ first: 5, last: 6, term: 3 }]);
  expect([await store.firstIndex(), await store.lastIndex()]).toEqual([5, 6]);
});

it.each([
  { log: 'an otherwise intact log', covered: [] },
  { log: 'a log whose first entry is also corrupt', covered: [1] },
])(
  'never ignores a corrupt entry that it reads after the snapshot in $log',
  async ({ covered }) => {
    const corruption = new RaftError('ERR_STORE_CORRUPT', 'corrupt on disk');
    // The entries that a binary search reads depend on where it starts, so try every position.
    for (let corrupt = 11; corrupt <= 40; corrupt += 1) {
      const { store } = storeOf(1, [15, 25], null);
      let wasRead = false;
      store.onRead = (index) => {
        wasRead ||= index === corrupt;
        if ([corrupt, ...covered].includes(index)) throw corruption;
      };
      const started = readTermsAtStartup(store, { index: 10, term: 1 }, silentLogger);
      const outcome = await started.catch((error: unknown) => error);
      expect(outcome === corruption, `entry ${corrupt}`).toBe(wasRead);
      if (wasRead) expect(await store.firstIndex()).toBe(1);
    }
  },
);

describe('startup with the gaps that Go leaves', () => {
  /** Each part is a gap followed by entries of a new term. */
  const parts = fc.array(fc.tuple(fc.nat(6), fc.integer({ min: 1, max: 9 })), {
    minLength: 2,
    maxLength: 6,
  });

  function goLog(lengths: readonly [gap: number, entries: number][]) {
    const store = new ExtendedHookedStore();
    const written: TermRun[] = [];
    for (const [gap, entries] of lengths) {
      const first = (written.at(-1)?.last ?? 0) + gap + 1;
      const run = { first, last: first + entries - 1, term: written.length + 1 };
      for (let at = first; at <= run.last; at += 1) store.inner.storeLog(logOf(at, run.term));
      written.push(run);
    }
    return { store, all: new TermIndex(written) };
  }

  it('accepts every gap that the snapshot covers, and keeps the entries after the last', async () => {
    await fc.assert(
      fc.property(parts, fc.nat(), async (lengths, offset) => {
        const { store, all } = goLog(lengths);
        const start = all.firstContiguousIndex;
        const index = start - 1 + (offset % (all.lastIndex - start + 2));
        const snapshot = { index, term: all.termAt(index) ?? 1 };
        const terms = await readTermsAtStartup(store, snapshot, silentLogger);
        expect(terms.runs.filter(({ first }) => first >= start)).toEqual(
          all.runs.filter(({ first }) => first >= start),
        );
        expect([await store.firstIndex(), await store.lastIndex()]).toEqual([
          terms.firstIndex,
          all.lastIndex,
        ]);
        expect((await readTermsAtStartup(store, snapshot, silentLogger)).runs).toEqual(terms.runs);
      }),
      runs(300),
    );
  });

  it.each([null, { index: 3, term: 1 }, { index: 6, term: 2 }, { index: 7, term: 2 }])(
    'rejects a gap after the snapshot %o, and deletes nothing',
    async (snapshot) => {
      // Entries 1 to 3, 5 to 7, and 9 to 11.
      const { store } = goLog([
        [0, 3],
        [1, 3],
        [1, 3],
      ]);
      await expect(readTermsAtStartup(store, snapshot, silentLogger)).rejects.toMatchObject({
        code: 'ERR_STATE_CORRUPT',
        message: expect.stringMatching(/^the log has no entry [48],/),
      });
      expect([await store.firstIndex(), await store.lastIndex()]).toEqual([1, 11]);
    },
  );
});
