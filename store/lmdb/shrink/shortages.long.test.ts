import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it, type TestContext } from 'vitest';
import { bundleProgram } from '../../../dev/fixtures/bundled-program.ts';
import { needs } from '../../../dev/fixtures/needs.ts';
import { GENEROUS_MS, temporaryDirectory } from '../../../dev/fixtures/real-world.ts';

const program = await bundleProgram(`
import assert from 'node:assert/strict';
import { once } from 'node:events';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { Worker, workerData } from 'node:worker_threads';
import { fileMiB, KEPT, openBloated } from './dev/fixtures/store/bloated-lmdb.ts';
import { newLMDBStore } from './store/lmdb/index.ts';

const [disk, scenario] = workerData ?? process.argv.slice(2);
const path = disk + '/store';
const ballast = disk + '/ballast';

function fillDisk(leftBytes = 0) {
  const { bavail, bsize } = fs.statfsSync(disk);
  fs.appendFileSync(ballast, Buffer.alloc(bavail * bsize - leftBytes));
}

/** Shrinks a new store after \`disturb\`, checks its data, and returns the outcome. */
async function shrinkAfter(disturb) {
  let store = await openBloated(path, 4);
  const { shrink } = await store.measureSpace();
  const restore = disturb();
  const outcome = await shrink(60_000).then(() => 'shrunk', (error) => error.message);
  restore();
  assert.equal((await fileMiB(path)) === 0, outcome === 'shrunk', outcome);
  await store.setUint64(KEPT.key, KEPT.value + 1);
  await store.close();
  store = await newLMDBStore(path);
  for (const { index, data } of KEPT.logs) assert.equal(Buffer.compare(store.getLog(index).data, data), 0);
  assert.equal(store.getUint64(KEPT.key), KEPT.value + 1);
  await store.close();
  fs.rmSync(path, { recursive: true });
  return outcome;
}

/** Calls \`disturb\` before each of the shrink's steps in turn, and prints the outcomes. */
async function atEachStep(disturb) {
  let onStep = () => {};
  for (const name of ['mkdir', 'chown', 'access', 'rename']) {
    const call = fs.promises[name];
    fs.promises[name] = (...args) => (onStep(), call(...args));
  }
  syncBuiltinESMExports();
  for (let step = 1, restore = null; step === 1 || restore !== null; step += 1) {
    const outcome = await shrinkAfter(() => {
      let count = 0;
      restore = null;
      onStep = () => (count += 1) === step && (restore = disturb());
      return () => ((onStep = () => {}), restore?.());
    });
    console.log(outcome);
  }
}

function useAllDescriptors() {
  const descriptors = [];
  try {
    for (;;) descriptors.push(fs.openSync('/dev/null', 'r'));
  } catch {
    return descriptors;
  }
}

async function printBlocker(prepare = () => {}) {
  const store = await openBloated(path, 4);
  prepare();
  console.log((await store.measureSpace()).shrinkBlocker);
  await store.close();
}

await {
  space: () => atEachStep(() => (fillDisk(), () => fs.rmSync(ballast))),
  async descriptors() {
    for (const left of [0, 1, 2]) {
      await atEachStep(() => {
        const descriptors = useAllDescriptors();
        descriptors.splice(0, left).forEach((fd) => fs.closeSync(fd));
        return () => descriptors.forEach((fd) => fs.closeSync(fd));
      });
    }
  },
  unfit: () => printBlocker(() => fillDisk(2 ** 19)),
  blocker: printBlocker,
  worker: () => once(new Worker(new URL(import.meta.url), { workerData: [disk, 'blocker'] }), 'exit'),
}[scenario]();
`);

/** Runs a scenario on a small private file system. Rejects if the process crashes. */
async function run(context: TestContext, scenario: string): Promise<string[]> {
  needs(context, 'mount namespaces');
  const disk = await temporaryDirectory(context.onTestFinished);
  const script = 'ulimit -c 0; ulimit -n 128; mount -t tmpfs -o size=16m small "$3" && exec "$@"';
  const args = ['-rm', 'sh', '-c', script, 'sh', process.execPath, program, disk, scenario];
  const { stdout } = await promisify(execFile)('unshare', args, { timeout: GENEROUS_MS });
  return stdout.trim().split('\n');
}

it('loses nothing if the disk fills up at any step', async (context) => {
  const outcomes = await run(context, 'space');
  expect(outcomes[0]).toMatch(/^ENOSPC/);
  expect(outcomes[1]).toBe('No space left on device');
  // Once the copy is written, nothing needs space.
  expect(new Set(outcomes.slice(2))).toEqual(new Set(['shrunk']));
});

it('keeps running if the file descriptors run out at any step', async (context) => {
  const outcomes = await run(context, 'descriptors');
  for (const outcome of outcomes) expect(outcome).toMatch(/^shrunk$|too many open files/i);
  expect(new Set(outcomes).size).toBeGreaterThan(2);
});

it.for([
  ['unfit', 'a copy of its entries does not fit'],
  ['worker', 'the store is open in a worker thread'],
] as const)('does not offer to shrink (%s)', async ([scenario, blocker], context) => {
  expect(await run(context, scenario)).toEqual([blocker]);
});
