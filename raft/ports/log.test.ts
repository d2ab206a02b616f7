import { describe, expect, it } from 'vitest';
import {
  isLogType,
  isMonotonicStore,
  isRangeReading,
  isTailReplacing,
  type LogStore,
  logTypeToString,
} from './log.ts';

const store: LogStore = {
  firstIndex: () => 0,
  lastIndex: () => 0,
  getLog: () => expect.fail(),
  storeLog: () => {},
  storeLogs: () => {},
  deleteRange: () => {},
};

describe('log entry types', () => {
  it('have Go’s numbers and names', () => {
    const names = [0, 1, 2, 3, 4, 5, 6].map(logTypeToString);
    expect(names).toEqual([
      'LogCommand',
      'LogNoop',
      'LogAddPeerDeprecated',
      'LogRemovePeerDeprecated',
      'LogBarrier',
      'LogConfiguration',
      '6',
    ]);
  });

  it('are distinguished from other numbers by isLogType', () => {
    expect([0, 5, 6, -1, 1.5, Number.NaN].map(isLogType)).toEqual([
      true,
      true,
      false,
      false,
      false,
      false,
    ]);
  });
});

describe('log store capability detection', () => {
  it('reports a capability only if the store has the method', () => {
    expect([isTailReplacing(store), isRangeReading(store), isMonotonicStore(store)]).toEqual([
      false,
      false,
      false,
    ]);
    expect(isTailReplacing({ ...store, replaceTail: () => {} } as LogStore)).toBe(true);
    expect(isRangeReading({ ...store, getLogRange: () => [] } as LogStore)).toBe(true);
    expect(isTailReplacing({ ...store, replaceTail: true } as LogStore)).toBe(false);
    expect(isRangeReading({ ...store, getLogRange: null } as LogStore)).toBe(false);
  });

  // Go: TestRaft_LogStoreIsMonotonic
  it('treats a store as monotonic only if isMonotonic() returns true', () => {
    const returning = (result: unknown) => ({ ...store, isMonotonic: () => result }) as LogStore;
    expect([true, false, 'yes'].map((result) => isMonotonicStore(returning(result)))).toEqual([
      true,
      false,
      false,
    ]);
    expect(isMonotonicStore({ ...store, isMonotonic: true } as LogStore)).toBe(false);
  });
});
