import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { Block } from '../../internal/memory/block-pool.ts';
import { Timestamp } from '../../internal/time/timestamp.ts';
import { copyLog, newLog } from './log.ts';
import { copyForFSM, PooledLog, payloadBytesOf, toPlainLog } from './pooled-log.ts';

/** On both sides of each threshold. */
const SIZES = [1, 64, 65, 1024, 1025, 8192, 8193, 1 << 20];
const appendedAt = new Timestamp(1_800_000_000, 5, 3600);
const extensions = Uint8Array.of(9);

const command = (size: number, fill: number) => new Uint8Array(size).fill(fill);
const isFilled = (bytes: Uint8Array | null, size: number, fill: number) =>
  bytes !== null && Buffer.alloc(size, fill).equals(bytes);

function pooled(size: number, fill: number) {
  const source = command(size + 2, 255).fill(fill, 1, size + 1);
  const log = new PooledLog(source, 1, size + 1);
  log.complete(7, 3, extensions, appendedAt);
  source.fill(254);
  return log;
}

it('pools neither an empty command nor a huge one', () => {
  expect([0, 1, 1 << 20, (1 << 20) + 1].map(PooledLog.fits)).toEqual([false, true, true, false]);
});

it.each([1025, 8200, 65_600])('keeps commands of %i bytes in little more memory', (size) => {
  const bytes = vi.spyOn(Block.prototype, 'bytes', 'get');
  onTestFinished(() => bytes.mockRestore());
  for (let at = 0; at < 1000; at += 1) pooled(size, 1);
  const blocks = new Set(bytes.mock.results.map(({ value }) => value));
  const totalBytes = [...blocks].reduce((sum, { length }) => sum + length, 0);
  expect(totalBytes).toBeLessThan(1.15 * 1000 * size);
});

describe.each(SIZES)('a pooled command of %i bytes', (size) => {
  /** Enough for several blocks. */
  const count = Math.max(4, Math.min(20_000, Math.floor(200_000 / size)));

  it('gives the entry, and the copy for an FSM, that a plain command gives', () => {
    const log = pooled(size, 1);
    const plain = newLog({ index: 7, term: 3, data: command(size, 1), extensions, appendedAt });
    for (const [actual, expected] of [
      [toPlainLog(log), plain],
      [copyForFSM(log), copyLog(plain)],
    ] as const) {
      expect({ ...actual, data: null }).toStrictEqual({ ...expected, data: null });
      expect(isFilled(actual.data, size, 1)).toBe(true);
      expect(Object.getPrototypeOf(actual.data)).toBe(Uint8Array.prototype);
    }
    expect(payloadBytesOf(log)).toBe(size + 1);
  });

  it('keeps its bytes while its neighbors are released and replaced', () => {
    const logs = Array.from({ length: count }, (_, at) => pooled(size, at % 100));
    const isKept = (at: number) => at % Math.ceil(count / 2) === 1;
    for (const [at, log] of logs.entries()) if (!isKept(at)) log.release();
    for (let at = 0; at < count; at += 1) pooled(size, 200);
    for (const [at, log] of logs.entries()) {
      if (isKept(at)) expect(isFilled(log.data, size, at % 100)).toBe(true);
    }
  });

  it('hands out only copies, which outlive it', () => {
    const log = pooled(size, 1);
    const copies = [log.data, toPlainLog(log).data, copyForFSM(log).data];
    log.release();
    for (let at = 0; at < count; at += 1) pooled(size, 2).release();
    expect(copies.map((copy) => isFilled(copy, size, 1))).toEqual([true, true, true]);
  });

  it('gives an FSM a copy that pins no more memory, and can be transferred, as before', () => {
    const { buffer } = copyForFSM(pooled(size, 1)).data;
    const before = copyLog(newLog({ data: command(size, 1) })).data.buffer;
    expect(buffer.byteLength).toBe(before.byteLength);
    if (size > 1024) expect(buffer.byteLength).toBe(size);
  });

  it('throws on every read after its release, which counts only once', () => {
    const [log, neighbor] = [pooled(size, 1), pooled(size, 2)];
    toPlainLog(log);
    for (let times = 0; times < 3; times += 1) log.release();
    const reads = [
      () => log.data,
      () => log.copyDataTo(command(size, 0), 0),
      () => toPlainLog(log),
      () => copyForFSM(log),
    ];
    for (const read of reads) expect(read).toThrow('read after its release');
    expect(isFilled(neighbor.data, size, 2)).toBe(true);
  });

  it('refuses to copy itself in part', () => {
    expect(() => pooled(size, 1).copyDataTo(command(size, 0), 1)).toThrow('out of bounds');
  });
});
