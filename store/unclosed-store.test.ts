import { spawnSync } from 'node:child_process';
import { expect, it, onTestFinished } from 'vitest';
import { bundleProgram } from '../dev/fixtures/bundled-program.ts';
import { temporaryDirectory } from '../dev/fixtures/real-world.ts';

/** Drops everything that holds a file, and then collects the garbage. */
const PROGRAM = `
import { setImmediate as nextTurn } from 'node:timers/promises';
import { Configuration } from './raft/configuration.ts';
import { newFileSnapshotStore } from './snapshot/file/new-file-snapshot-store.ts';
import { DirectoryLock } from './store/directory-lock.ts';
import { newLMDBStore } from './store/lmdb/index.ts';
import { newWALStore } from './store/wal/index.ts';

const [data] = process.argv.slice(2);
async function openAndDrop() {
  await newLMDBStore(data + '/lmdb');
  await newWALStore(data + '/wal');
  await DirectoryLock.acquire(data);
  const snapshots = await newFileSnapshotStore(data, 1, { write() {} });
  const create = () => snapshots.create(1, 1, 1, new Configuration([]), 1, {});
  const sink = await create();
  await sink.close();
  await snapshots.open(sink.id());
  await create();
}
await openAndDrop();
for (let round = 0; round < 5; round += 1) {
  await nextTurn();
  gc();
}
await nextTurn();
console.log('survived');
`;

const program = await bundleProgram(PROGRAM);

// Collecting an open FileHandle is an uncaught exception.
it('only leaks the files of stores, locks and snapshots that are never closed', async () => {
  const args = ['--expose-gc', program, await temporaryDirectory(onTestFinished)];
  const { stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
  expect([stdout, stderr]).toEqual(['survived\n', '']);
});
