import { describe, expect, it, vi } from 'vitest';
import { concatBytes } from '../../internal/bytes.ts';
import { Block } from '../../internal/memory/block-pool.ts';
import { ReceiveBuffer } from './receive-buffer.ts';

function bytes(length: number, first: number): Uint8Array {
  return Uint8Array.from({ length }, (_, i) => first + i);
}

describe('ReceiveBuffer.takeBytes', () => {
  it('does not copy when only one chunk is buffered', () => {
    const buffer = new ReceiveBuffer();
    const chunk = bytes(8, 1);
    buffer.push(chunk);
    buffer.dropByte();
    const taken = buffer.takeBytes(100);
    expect(taken).toEqual(bytes(7, 2));
    expect(taken.buffer).toBe(chunk.buffer);
    expect(buffer.length).toBe(0);
  });

  it('returns bytes that later pushes do not overwrite', () => {
    const buffer = new ReceiveBuffer();
    for (const first of [1, 11, 21]) buffer.push(bytes(10, first));
    const some = buffer.takeBytes(5);
    const rest = buffer.takeBytes(100);
    for (let i = 0; i < 10; i += 1) buffer.push(bytes(10, 200));
    expect(buffer.takeBytes(100)).toHaveLength(100);
    expect(some).toEqual(bytes(5, 1));
    expect(rest).toEqual(bytes(25, 6));
  });

  it('returns an empty array when the buffer is empty or the limit is 0', () => {
    const buffer = new ReceiveBuffer();
    expect(buffer.takeBytes(5)).toHaveLength(0);
    buffer.push(bytes(3, 1));
    expect(buffer.takeBytes(0)).toHaveLength(0);
    expect(buffer.takeBytes(3)).toEqual(bytes(3, 1));
  });
});

describe('ReceiveBuffer reassembly', () => {
  /** Encodes a msgpack byte string of `length` bytes filled with `value`. */
  function message(length: number, value: number): Uint8Array {
    const encoded = new Uint8Array(length + 5).fill(value);
    encoded[0] = 0xdb;
    new DataView(encoded.buffer).setUint32(1, length);
    return encoded;
  }

  function pushInChunks(buffer: ReceiveBuffer, all: Uint8Array, size = 1000): void {
    for (let at = 0; at < all.length; at += size) buffer.push(all.slice(at, at + size));
  }

  it('reuses memory across instances without overwriting decoded values', () => {
    const one = new ReceiveBuffer();
    const other = new ReceiveBuffer();
    const read: Uint8Array[] = [];
    for (let i = 0; i < 6; i += 1) {
      const buffer = i % 2 === 0 ? one : other;
      pushInChunks(buffer, message(5000 + 700 * i, i + 1));
      const bytes = buffer.takeValues(1)?.bytes();
      if (bytes) read.push(bytes);
    }
    expect(read).toEqual(
      Array.from({ length: 6 }, (_, i) => new Uint8Array(5000 + 700 * i).fill(i + 1)),
    );
  });

  it('reuses memory even when every chunk ends mid-message', () => {
    const all = concatBytes(Array.from({ length: 200 }, (_, i) => message(4996, i)));
    const buffer = new ReceiveBuffer();
    const read: string[] = [];
    const copy = vi.spyOn(Uint8Array.prototype, 'set');
    for (let at = 0; at < all.length; at += 1000) {
      buffer.push(all.slice(at, at + 1000));
      const data = buffer.takeValues(1)?.bytes();
      if (data) read.push(`${data.length} of ${[...new Set(data)]}`);
    }
    const buffers = new Set(copy.mock.contexts);
    copy.mockRestore();
    expect(read).toEqual(Array.from({ length: 200 }, (_, i) => `4996 of ${i}`));
    expect(buffers.size).toBeLessThan(10);
  });

  it('keeps the memory of the last message until it is decoded', () => {
    const buffer = new ReceiveBuffer();
    pushInChunks(buffer, message(4000, 7));
    const decoder = buffer.takeValues(1);
    // Decoding entries borrows blocks too.
    new Block(4000).bytes.fill(0);
    expect(decoder?.bytes()).toEqual(new Uint8Array(4000).fill(7));
  });

  it('does not share memory between instances that hold partial messages', () => {
    const buffers = [1, 2, 3].map(() => new ReceiveBuffer());
    const halves = buffers.map((_, i) => message(4000, i + 1));
    for (const round of [0, 1]) {
      for (const [i, buffer] of buffers.entries()) {
        const half = halves[i]?.slice(2003 * round, round === 0 ? 2003 : undefined);
        pushInChunks(buffer, half ?? new Uint8Array(0), 500);
      }
    }
    const read = buffers.map((buffer) => buffer.takeValues(1)?.bytes());
    expect(read).toEqual([1, 2, 3].map((value) => new Uint8Array(4000).fill(value)));
  });

  it('does not reuse memory returned by takeBytes', () => {
    const buffer = new ReceiveBuffer();
    pushInChunks(buffer, new Uint8Array(3000).fill(7));
    const given = buffer.takeBytes(5000);
    pushInChunks(buffer, new Uint8Array(3000).fill(8));
    expect(given).toEqual(new Uint8Array(3000).fill(7));
    expect(buffer.takeBytes(5000)).toEqual(new Uint8Array(3000).fill(8));
  });
});
