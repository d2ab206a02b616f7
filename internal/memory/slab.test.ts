import { describe, expect, it } from 'vitest';
import { copyEntryData, copyForUser, pooledCopy } from './slab.ts';

/** Sizes on both sides of each allocation threshold. */
const sizes = [0, 1, 64, 65, 256, 1024, 1025, 8192];

describe('pooledCopy', () => {
  it.each(sizes)(
    'copies %i bytes without sharing memory with a Uint8Array or Buffer source',
    (size) => {
      for (const bytes of [new Uint8Array(size).fill(7), Buffer.alloc(size, 7)]) {
        const copy = pooledCopy(bytes);
        bytes.fill(8);
        expect([...copy]).toEqual(new Array(size).fill(7));
      }
    },
  );

  it.each(sizes)('copies exactly the requested range of %i bytes', (size) => {
    const bytes = Uint8Array.from({ length: size + 20 }, (_, i) => i);
    expect([...pooledCopy(bytes, 10, size + 10)]).toEqual([...bytes.subarray(10, size + 10)]);
  });

  it('returns copies that do not overlap', () => {
    const copies = Array.from({ length: 200 }, (_, i) => pooledCopy(new Uint8Array(100).fill(i)));
    copies.forEach((copy, i) => {
      expect(copy.every((byte) => byte === i)).toBe(true);
    });
  });
});

describe('copyEntryData', () => {
  it.each([...sizes, 4097, 8193])('returns independent copies of %i bytes', (size) => {
    const source = new Uint8Array(size + 2).fill(255);
    const copies = Array.from({ length: 100 }, (_, i) =>
      copyEntryData(source.fill(i, 1, size + 1), 1, size + 1),
    );
    // An FSM that overwrites the whole buffer behind its copy must not reach the log.
    if (size > 1024) for (const copy of copies) new Uint8Array(copyForUser(copy).buffer).fill(255);
    copies.forEach((copy, i) => {
      expect(Buffer.alloc(size, i).equals(copy)).toBe(true);
    });
  });

  it('allocates one buffer for many 4 KiB entries', () => {
    const buffers = Array.from({ length: 16 }, () => copyEntryData(new Uint8Array(4096)).buffer);
    expect(new Set(buffers).size).toBeLessThanOrEqual(2);
  });
});

describe('copyForUser', () => {
  it.each(sizes)('returns an aligned, independent Uint8Array of %i bytes', (size) => {
    const bytes = Buffer.alloc(size, 7);
    const kept = copyForUser(bytes);
    const changed = copyForUser(bytes);
    changed.fill(8);
    bytes.fill(9);
    expect(kept).toStrictEqual(new Uint8Array(size).fill(7));
    expect([kept.byteOffset % 8, changed.byteOffset % 8]).toEqual([0, 0]);
  });

  it('returns copies that overlap neither each other nor other buffers in the pool', () => {
    const sources = Array.from({ length: 200 }, (_, i) => Buffer.alloc(65 + 4 * i + (i % 3), i));
    const copies = sources.map((source) => {
      Buffer.allocUnsafe(100).fill(255);
      return copyForUser(source);
    });
    expect(sources.filter((source, i) => !source.equals(copies[i] ?? Buffer.of()))).toEqual([]);
  });

  it('gives each copy its own buffer if the Buffer pool is disabled', () => {
    const { poolSize } = Buffer;
    Buffer.poolSize = 0;
    try {
      // The first few copies use up the current block.
      const copies = Array.from({ length: 5 }, () => copyForUser(new Uint8Array(1024)));
      expect(copies.at(-1)?.buffer.byteLength).toBe(1024);
    } finally {
      Buffer.poolSize = poolSize;
    }
  });

  it('never shares a buffer with log entries', () => {
    const entries = Array.from({ length: 100 }, () => pooledCopy(new Uint8Array(256)));
    const blocks = new Set(entries.map(({ buffer }) => buffer));
    expect(entries.filter((entry) => blocks.has(copyForUser(entry).buffer))).toEqual([]);
  });
});
