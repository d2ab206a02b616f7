import { stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../dev/fixtures/real-world.ts';
import { FAILURE_FILE, FailureFile, readFailureFile } from './failure-file.ts';

const FAILURE = {
  code: 'ERR_FSM_APPLY',
  summary: 'failed',
  entry: '',
  detail: '\u0001ä'.repeat(5000),
  timeMs: 7,
};

it('has its size from the start, and cuts a reason that would not fit', async () => {
  const directory = await temporaryDirectory(onTestFinished);
  const sizeBytes = async () => (await stat(join(directory, FAILURE_FILE))).size;
  const file = await FailureFile.open(directory, () => true);
  expect(await sizeBytes()).toBe(4096);
  void file.keepFailure(FAILURE);
  await file.close();
  expect(await sizeBytes()).toBe(4096);
  const detail = FAILURE.detail.slice(0, 512);
  expect(await readFailureFile(directory)).toEqual({ ...FAILURE, detail });
});

it('ignores a damaged file, and writes nothing into the directory of another process', async () => {
  const directory = await temporaryDirectory(onTestFinished);
  await writeFile(join(directory, FAILURE_FILE), JSON.stringify({ ...FAILURE, timeMs: 9e15 }));
  const file = await FailureFile.open(directory, () => false);
  await file.keepFailure(FAILURE);
  await file.close();
  expect(await readFailureFile(directory)).toBeNull();
});
