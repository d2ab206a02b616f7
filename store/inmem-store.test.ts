import { describe, expect, it } from 'vitest';
import { utf8 } from '../internal/bytes.ts';
import { randomInteger, seededRandom } from '../internal/random.ts';
import { Timestamp, ZERO_TIME } from '../internal/time/timestamp.ts';
import { ErrKeyNotFound, ErrLogNotFound } from '../raft/errors.ts';
import { isMonotonicStore, type Log, LogType } from '../raft/ports/log.ts';
import { InmemStore, newInmemStore } from './inmem-store.ts';

function entry(index: number, term = 1): Log {
  return {
    index,
    term,
    type: LogType.LogNoop,
    data: null,
    extensions: null,
    appendedAt: ZERO_TIME,
  };
}

function command(index: number, term: number, size: number): Log {
  const data = new Uint8Array(size).fill(index % 251);
  const extensions = index % 3 === 0 ? utf8(`e${index}`) : null;
  const appendedAt = new Timestamp(1_700_000_000 + index, 123_456_789, 3600);
  return { index, term, type: LogType.LogCommand, data, extensions, appendedAt };
}

describe('InmemStore', () => {
  // Go: TestRaft_LogStoreIsMonotonic
  it('returns copies and is not monotonic', () => {
    const store = newInmemStore();
    expect(store).toBeInstanceOf(InmemStore);
    const log = entry(4);
    store.storeLog(log);
    expect(store.getLog(4)).toEqual(log);
    expect(store.getLog(4)).not.toBe(log);
    expect(isMonotonicStore(store)).toBe(false);
  });

  it('stores numbers and bytes separately, and throws "not found" only from get', () => {
    const store = newInmemStore();
    store.setUint64(utf8('n'), 5);
    expect(() => store.get(utf8('n'))).toThrow(ErrKeyNotFound);
    expect(store.getUint64(utf8('n'))).toBe(5);
    expect(store.getUint64(utf8('other'))).toBe(0);
    expect(() => store.get(utf8('other'))).toThrow('not found');
  });

  it('treats deletion from an empty log as a no-op', () => {
    const store = newInmemStore();
    store.deleteRange(0, 0);
    expect([store.firstIndex(), store.lastIndex()]).toEqual([0, 0]);
    store.storeLog(entry(1));
    expect([store.firstIndex(), store.lastIndex()]).toEqual([1, 1]);
  });

  it('deletes a huge range without iterating over every index', () => {
    const store = newInmemStore();
    store.storeLogs([entry(3), entry(2 ** 50)]);
    store.deleteRange(4, Number.MAX_SAFE_INTEGER);
    expect([store.firstIndex(), store.lastIndex()]).toEqual([3, 3]);
  });

  it('rejects the whole batch if an index or term is invalid', () => {
    const store = newInmemStore();
    for (const bad of [entry(0), entry(-1), entry(1.5), entry(2 ** 53), entry(2, -1)]) {
      expect(() => store.storeLogs([entry(1), bad])).toThrow(
        expect.objectContaining({ code: 'ERR_INVALID_ARGUMENT' }),
      );
    }
    expect(() => store.replaceTail(5, [entry(4)])).toThrow('must have index 5 or higher, got 4');
    expect(() => store.deleteRange(-1, 4)).toThrow('start of the range must be a whole number');
    expect(store.lastIndex()).toBe(0);
    expect(() => store.getLog(1)).toThrow(ErrLogNotFound);
  });

  it('matches a reference Map under random writes, overwrites and deletions', () => {
    for (const seed of [1, 2, 3]) {
      const random = seededRandom(seed);
      const model = new Map<number, Log>();
      const store = newInmemStore();
      const randomIndex = () => randomInteger(random, 1, 4000);
      const randomEntries = (start: number, maxCount: number) => {
        const count = randomInteger(random, 1, maxCount);
        const term = randomInteger(random, 1, 9);
        const size = count <= 5 && randomInteger(random, 0, 3) === 0 ? 20_000 : 9;
        return Array.from({ length: count }, (_, i) => command(start + i, term, size));
      };
      const deleteFromModel = (min: number, max: number) => {
        for (const index of model.keys()) if (index >= min && index <= max) model.delete(index);
      };
      for (let step = 0; step < 150; step += 1) {
        const start = randomIndex();
        const kind = randomInteger(random, 0, 9);
        const logs = randomEntries(start, kind < 6 ? 900 : 5);
        if (kind === 8) {
          const max = start + randomInteger(random, 0, 700);
          store.deleteRange(start, max);
          deleteFromModel(start, max);
          continue;
        }
        if (kind === 9) {
          store.replaceTail(start, logs);
          deleteFromModel(start, Number.MAX_SAFE_INTEGER);
        } else {
          store.storeLogs(logs);
        }
        for (const log of logs) model.set(log.index, log);
        const indexes = [...model.keys()].sort((a, b) => a - b);
        expect([store.firstIndex(), store.lastIndex()]).toEqual([indexes[0], indexes.at(-1)]);
        for (let probe = 0; probe < 20; probe += 1) {
          const index = randomIndex();
          const log = model.get(index);
          if (log === undefined) expect(() => store.getLog(index)).toThrow(ErrLogNotFound);
          else expect(store.getLog(index)).toEqual(log);
        }
      }
    }
  });

  it('preserves an entry of an unknown type after thousands of later entries', () => {
    const store = newInmemStore();
    const odd = Object.assign(entry(7), { type: 200 });
    store.storeLogs([odd, ...Array.from({ length: 3000 }, (_, i) => entry(i + 8))]);
    expect(store.getLog(7)).toEqual(odd);
    expect(store.getLog(8)).toEqual(entry(8));
    expect(store.firstIndex()).toBe(7);
  });
});
