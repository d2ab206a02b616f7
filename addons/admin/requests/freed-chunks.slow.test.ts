import { expect, it } from 'vitest';
import { detach, freedBytes } from '../../../dev/fixtures/freed-buffers.ts';
import { needs } from '../../../dev/fixtures/needs.ts';
import { markPrivateStream } from '../../../internal/memory/ownership.ts';
import { assertBytes } from '../../../internal/validators.ts';
import { encodeFrame, FrameReader, freeFrameOf, LONG_BYTES } from '../protocol/frames.ts';
import { CHUNK_BYTES, rechunk } from './stream-slot.ts';

async function* streamOf(...chunks: Uint8Array[]): AsyncGenerator<Uint8Array> {
  yield* chunks;
}

it('rejects a freed chunk instead of skipping it', async () => {
  await expect(rechunk(streamOf(freedBytes())).next()).rejects.toThrow(/is detached/);
});

it('rejects a chunk that is freed while a part of it is still unread', async () => {
  const chunk = new Uint8Array(CHUNK_BYTES + 1);
  const output = rechunk(streamOf(chunk));
  await output.next();
  detach(chunk);
  await expect(output.next()).rejects.toThrow(/detached/);
});

it('stops freeing chunks once a method of their source is replaced', async (context) => {
  needs(context, 'ArrayBuffer transfer');
  const chunks = [new Uint8Array(CHUNK_BYTES), new Uint8Array(CHUNK_BYTES)];
  const source = { [Symbol.asyncIterator]: () => streamOf(...chunks) };
  markPrivateStream(source);
  for await (const _ of rechunk(source)) Object.setPrototypeOf(source, {});
  expect(chunks.map(({ length }) => length)).toEqual([0, CHUNK_BYTES]);
});

it.for([1, 2])('frees a frame only if it is a copy: its body has %i chunks', (count, context) => {
  needs(context, 'ArrayBuffer transfer');
  const frame = encodeFrame({ id: 1, kind: 0, body: new Uint8Array(LONG_BYTES) });
  const reader = new FrameReader(() => frame.length);
  reader.push(frame.slice(0, 9));
  expect([...reader.take()]).toEqual([]);
  const chunks = count === 1 ? [frame.slice(9)] : [frame.slice(9, 10), frame.slice(10)];
  for (const chunk of chunks) reader.push(chunk);
  const body = assertBytes('body', [...reader.take()][0]?.body);
  freeFrameOf(body);
  expect(body.length).toBe(count === 1 ? LONG_BYTES : 0);
  expect(chunks.map(({ length }) => length)).not.toContain(0);
});
