import { Readable } from 'node:stream';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { systemClock } from '../../internal/time/clock.ts';
import { CHUNK_BYTES, inChunks, STREAM_EXPIRY_MS, StreamSlot } from './stream-slot.ts';

class Counted {
  releases = 0;

  async release(): Promise<void> {
    this.releases += 1;
  }
}

const make = async (): Promise<Counted> => new Counted();
const nothing = async (): Promise<void> => {};

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] }));
afterEach(() => void vi.useRealTimers());

it('a reader that stalls keeps the slot for a minute after its last request', async () => {
  const slot = new StreamSlot(systemClock);
  const stream = await slot.open('one', 'alice', make);
  await vi.advanceTimersByTimeAsync(STREAM_EXPIRY_MS - 1);
  await slot.use('one', Counted, nothing);
  await vi.advanceTimersByTimeAsync(STREAM_EXPIRY_MS - 1);
  await expect(slot.open('two', 'bob', make)).rejects.toThrow('backup or restore for alice');
  await expect(slot.use('two', Counted, nothing)).rejects.toThrow('has ended');
  await slot.end('two');
  expect(stream.releases).toBe(0);
  await vi.advanceTimersByTimeAsync(1);
  expect(stream.releases).toBe(1);
  await expect(slot.use('one', Counted, nothing)).rejects.toThrow('has ended');
  await slot.open('two', 'bob', make);
});

it('a shutdown releases the stream, but not while a request uses it', async () => {
  const slot = new StreamSlot(systemClock);
  const stream = await slot.open('one', 'alice', make);
  await slot.use('one', Counted, async () => {
    await expect(slot.use('one', Counted, nothing)).rejects.toThrow('one request at a time');
    await vi.advanceTimersByTimeAsync(2 * STREAM_EXPIRY_MS);
    await slot.close();
    expect(stream.releases).toBe(0);
  });
  expect([stream.releases, vi.getTimerCount()]).toEqual([1, 0]);
  await expect(slot.open('two', 'bob', make)).rejects.toThrow('shutdown');
});

it('a failure frees the slot', async () => {
  const slot = new StreamSlot(systemClock);
  const fail = (): Promise<never> => Promise.reject(new Error('EIO'));
  await expect(slot.open('one', 'alice', fail)).rejects.toThrow('EIO');
  const stream = await slot.open('two', 'alice', make);
  await expect(slot.use('two', Counted, fail)).rejects.toThrow('EIO');
  expect([stream.releases, vi.getTimerCount()]).toEqual([1, 0]);
});

it('joins small chunks, and cuts large ones', async () => {
  const parts = [Buffer.alloc(5, 1), Buffer.alloc(2 * CHUNK_BYTES, 2), Buffer.alloc(1, 3)];
  const chunks: Uint8Array[] = [];
  for await (const chunk of inChunks(Readable.from(parts))) chunks.push(chunk);
  expect(chunks.map(({ length }) => length)).toEqual([CHUNK_BYTES, CHUNK_BYTES, 6]);
  expect(Buffer.concat(chunks).equals(Buffer.concat(parts))).toBe(true);
});
