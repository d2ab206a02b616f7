import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { Crc64 } from '../../internal/checksum/crc64.ts';
import { checksumInThread } from './checksum-in-thread.ts';

it("computes a file's checksum in a worker thread", async ({ onTestFinished }) => {
  const path = join(await temporaryDirectory(onTestFinished), 'state.bin');
  const state = Buffer.alloc(600_001, 'abcdefg');
  await writeFile(path, state);
  const crc = new Crc64().update(state).digest();
  expect(await checksumInThread(path)).toEqual({ sizeBytes: state.length, crc });
});
