import { execFileSync } from 'node:child_process';
import process from 'node:process';
import { expect, it } from 'vitest';

const PROGRAM = `
  import { tuneGC } from 'quorate';
  function measure() {
    // V8 frees buffers in the background, and finishes before its next collection.
    gc();
    gc();
    return process.memoryUsage();
  }
  const before = measure();
  const isTuned = tuneGC() && tuneGC();
  const after = measure();
  const addedMiB = (field) => Math.round((after[field] - before[field]) / 2 ** 20);
  console.log(JSON.stringify([isTuned, addedMiB('arrayBuffers'), addedMiB('rss')]));
`;

it.each([
  [64, '--max-old-space-size=256'],
  [0, '--max-old-space-size=64'],
])('keeps %d MiB of ballast with %s, which is not resident', (ballastMiB, limit) => {
  const args = ['--expose-gc', limit, '--input-type=module', '-e', PROGRAM];
  const output = execFileSync(process.execPath, args, { encoding: 'utf8' });
  const [isTuned, buffersMiB, residentMiB] = JSON.parse(output);
  expect(buffersMiB).toBe(isTuned ? ballastMiB : 0);
  expect(residentMiB).toBeLessThan(32);
});
