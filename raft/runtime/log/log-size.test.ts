import { describe, expect, it } from 'vitest';
import { LogSize } from './log-size.ts';

const MIB = 1024 * 1024;

/** A log whose entries 1 to `last` take 1 MiB each. */
function logOf(last: number): LogSize {
  const size = new LogSize();
  for (let index = 1; index <= last; index += 1) size.append(index, index, MIB);
  return size;
}

describe('LogSize', () => {
  it('retains all of a small log', () => {
    expect(new LogSize().suffixFrom(0)).toBe(1);
    expect(logOf(64).suffixFrom(64 * MIB)).toBe(1);
  });

  it('finds the suffix that fits a size', () => {
    expect(logOf(1000).suffixFrom(64 * MIB)).toBe(936);
    expect(logOf(1000).suffixFrom(200 * MIB)).toBe(800);
    expect(logOf(1000).suffixFrom(2000 * MIB)).toBe(1);
  });

  it('does not count entries that were replaced', () => {
    const size = logOf(1000);
    for (let index = 901; index <= 1000; index += 1) size.append(index, index, 1);
    expect(size.suffixFrom(64 * MIB)).toBeLessThanOrEqual(936);
  });

  it('measures the entries after an index, also once older ones are forgotten', () => {
    const size = logOf(100);
    size.forgetBefore(50);
    expect([size.after(60), size.after(100)]).toEqual([40 * MIB, 0]);
  });

  it('does not count the log from before an installed snapshot as new', () => {
    const size = new LogSize();
    size.append(1, 5, 1000);
    size.append(101, 102, 10);
    expect(size.after(100)).toBe(10);
  });

  it('measures entries appended in batches', () => {
    const size = new LogSize();
    for (let first = 1; first < 100_000; first += 100) size.append(first, first + 99, 100_000);
    const from = size.suffixFrom(64 * MIB);
    const bytes = (100_001 - from) * 1000;
    expect(Math.abs(bytes - 64 * MIB)).toBeLessThan(2 * MIB);
  });
});
