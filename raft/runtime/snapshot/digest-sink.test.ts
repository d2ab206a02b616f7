import { serialize } from 'node:v8';
import { expect, it } from 'vitest';
import { DigestSink } from './digest-sink.ts';

const record = serialize('x'.repeat(100));

it.each([
  ['one value', [record.subarray(0, 50), record.subarray(50)], 2],
  ['a stream of values', [serialize(1), record.subarray(0, 50), record], 0],
])('keeps a large v8.serialize output only if it is whole: %s', async (_, chunks, kept) => {
  const sink = new DigestSink(80);
  for (const chunk of chunks) await sink.write(chunk);
  expect([sink.isLarge, sink.chunks.length]).toEqual([true, kept]);
});
