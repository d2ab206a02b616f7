import { Readable } from 'node:stream';
import { expect, it } from 'vitest';
import { ClosingReader } from './releasable-reader.ts';

it('closes a stream that has stalled in the middle of a read', async () => {
  const download = new Readable({ read() {} });
  const reader = new ClosingReader(download);
  const reading = expect(reader[Symbol.asyncIterator]().next()).rejects.toThrow();
  const closing = reader.close();
  expect(download.destroyed).toBe(true);
  await Promise.all([closing, reading]);
});
