import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { afterAll, expect, it } from 'vitest';
import { bundleProgram } from '../dev/fixtures/bundled-program.ts';
import { needs } from '../dev/fixtures/needs.ts';
import { temporaryDirectory } from '../dev/fixtures/real-world.ts';

/** Writes, reads and deletes while other code takes each descriptor as soon as it is free. */
const PROGRAM = `
import { openSync } from 'node:fs';
import { newWALStore } from './store/wal/index.ts';

function takeAll() {
  try {
    for (;;) openSync('/dev/null');
  } catch (error) {
    if (error.code !== 'EMFILE') throw error;
  }
}
const [path] = process.argv.slice(2);
const store = await newWALStore({ path, segmentBytes: 1 << 20 });
const data = new Uint8Array(300_000);
for (let index = 1; index <= 60; index += 1) {
  takeAll();
  setImmediate(takeAll);
  await store.storeLogs([
    { index, term: 1, type: 0, data, extensions: null, appendedAt: new Date(0) },
  ]);
  takeAll();
  await store.getLog(Math.max(store.firstIndex(), index - 9));
  if (index % 20 === 0) await store.deleteRange(1, index - 10);
}
console.log(store.firstIndex(), store.lastIndex());
process.exit();
`;

const program = await bundleProgram(PROGRAM);
const directory = await temporaryDirectory(afterAll);

it('keeps the WAL working while other code exhausts the file descriptor limit', async (context) => {
  needs(context, 'Unix', 'sh');
  const command = [process.execPath, program, directory];
  const child = spawn('sh', ['-c', 'ulimit -n 80; exec "$@"', 'sh', ...command], {
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (text) => {
      output += text;
    });
  }
  await once(child, 'close');
  expect(output).toBe('51 60\n');
});
