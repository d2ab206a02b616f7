import { Readable } from 'node:stream';
import { expect, it } from 'vitest';
import { ManualClock } from '../../../dev/fixtures/transport/manual-clock.ts';
import { CHUNK_BYTES, rechunk, STREAM_EXPIRY_MS, StreamSlot } from './stream-slot.ts';

class Counted {
  releases = 0;

  async release(): Promise<void> {
    this.releases += 1;
  }
}

const make = async (): Promise<Counted> => new Counted();
const nothing = async (): Promise<void> => {};

it('holds the slot for a stalled reader until one minute after its last request', async () => {
  const clock = new ManualClock();
  const slot = new StreamSlot(clock);
  const stream = await slot.open('one', 'alice', make);
  clock.advance(STREAM_EXPIRY_MS - 1);
  await slot.use('one', Counted, nothing);
  clock.advance(STREAM_EXPIRY_MS - 1);
  await expect(slot.open('two', 'bob', make)).rejects.toThrow('backup or restore for alice');
  await expect(slot.use('two', Counted, nothing)).rejects.toThrow('has ended');
  await slot.end('two');
  expect(stream.releases).toBe(0);
  clock.advance(1);
  expect(stream.releases).toBe(1);
  await expect(slot.use('one', Counted, nothing)).rejects.toThrow('has ended');
  await slot.open('two', 'bob', make);
});

it('releases the stream on shutdown only after the active request finishes', async () => {
  const clock = new ManualClock();
  const slot = new StreamSlot(clock);
  const stream = await slot.open('one', 'alice', make);
  await slot.use('one', Counted, async () => {
    await expect(slot.use('one', Counted, nothing)).rejects.toThrow('still in progress');
    clock.advance(2 * STREAM_EXPIRY_MS);
    await slot.close();
    expect(stream.releases).toBe(0);
  });
  expect([stream.releases, clock.pending]).toEqual([1, 0]);
  await expect(slot.open('two', 'bob', make)).rejects.toThrow('shutdown');
});

it('frees the slot after a failure', async () => {
  const clock = new ManualClock();
  const slot = new StreamSlot(clock);
  const fail = (): Promise<never> => Promise.reject(new Error('EIO'));
  await expect(slot.open('one', 'alice', fail)).rejects.toThrow('EIO');
  const stream = await slot.open('two', 'alice', make);
  await expect(slot.use('two', Counted, fail)).rejects.toThrow('EIO');
  expect([stream.releases, clock.pending]).toEqual([1, 0]);
});

it('merges small chunks and splits large ones', async () => {
  const parts = [Buffer.alloc(5, 1), Buffer.alloc(2 * CHUNK_BYTES, 2), Buffer.alloc(1, 3)];
  const chunks = await Array.fromAsync(rechunk(Readable.from(parts)));
  expect(chunks.map(({ length }) => length)).toEqual([CHUNK_BYTES, CHUNK_BYTES, 6]);
  expect(Buffer.concat(chunks).equals(Buffer.concat(parts))).toBe(true);
});
