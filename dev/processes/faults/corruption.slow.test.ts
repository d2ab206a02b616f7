import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { verify } from '../../../addons/cli/verify.ts';
import { silentLogger } from '../../../index.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { seededRandom } from '../../../internal/random.ts';
import { Configuration, ServerSuffrage } from '../../../raft/configuration.ts';
import { KEY_CURRENT_TERM } from '../../../raft/ports/stable.ts';
import { newFileSnapshotStoreWithLogger } from '../../../snapshot/file/new-file-snapshot-store.ts';
import { newLMDBStore } from '../../../store/lmdb/index.ts';
import { newInmemTransport } from '../../../transport/index.ts';
import { temporaryDirectory } from '../../fixtures/real-world.ts';
import { logOf } from '../../fixtures/runtime.ts';
import { type CorruptionTarget, flipBit, recordTargets, snapshotTargets } from './corruption.ts';
import { SmallDisk } from './small-disk.ts';

let directory = '';

beforeEach(async () => {
  directory = await temporaryDirectory(onTestFinished);
});

/** Writes entries `first` to `last` one at a time, so that LMDB leaves many stale pages. */
async function store(first: number, last: number): Promise<void> {
  const lmdb = await newLMDBStore({ path: join(directory, 'raft') });
  for (let index = first; index <= last; index += 1) await lmdb.storeLog(logOf(index, 1, 60));
  await lmdb.setUint64(KEY_CURRENT_TERM, 1);
  await lmdb.close();
}

async function snapshot(index: number): Promise<void> {
  const snaps = await newFileSnapshotStoreWithLogger(directory, 3, silentLogger);
  const [, trans] = newInmemTransport('a');
  const voter = { suffrage: ServerSuffrage.Voter, id: 'a', address: 'a' };
  const sink = await snaps.create(1, index, 1, new Configuration([voter]), 1, trans);
  await sink.write(utf8(`state of ${index}`));
  await sink.close();
}

const neededOf = (targets: readonly CorruptionTarget[]) =>
  targets.filter(({ isNeeded }) => isNeeded).map(({ name }) => name);

describe('corruption injection', () => {
  it('corrupts each live record so that verify reports exactly that record', async () => {
    await store(1, 40);
    await snapshot(30);
    const targets = await recordTargets(directory);
    expect(targets).toHaveLength(41);
    const needed = Array.from({ length: 10 }, (_, at) => `log ${31 + at}`);
    expect(neededOf(targets)).toEqual([...needed, '"CurrentTerm"']);
    expect(neededOf(await recordTargets(directory, 32))).toEqual([
      'log 31',
      'log 32',
      '"CurrentTerm"',
    ]);
    const file = join(directory, 'raft/data.mdb');
    const intact = await readFile(file);
    for (const [at, target] of targets.entries()) {
      await flipBit(target, seededRandom(at));
      const bad = (await verify(directory)).lines.filter((line) => line.startsWith('bad: '));
      expect(bad).toHaveLength(1);
      expect(`${bad[0]} `).toContain(`${target.name} `);
      await writeFile(file, intact);
    }
  });

  it('corrupts whole blocks, and marks one as needed if it ends after the snapshot', async () => {
    const lmdb = await newLMDBStore({ path: join(directory, 'raft') });
    await lmdb.setUint64(KEY_CURRENT_TERM, 1);
    for (const first of [1, 4, 7])
      await lmdb.storeLogs([0, 1, 2].map((at) => logOf(first + at, 1)));
    await lmdb.deleteRange(1, 1);
    await lmdb.close();
    await snapshot(5);
    const blocks = (await recordTargets(directory, 8)).filter(({ lastIndex }) => lastIndex);
    expect(blocks).toMatchObject([
      { name: 'the block of logs 2 to 3', isNeeded: false },
      { name: 'the block of logs 4 to 6', isNeeded: true },
    ]);
    for (const target of blocks) {
      await flipBit(target, seededRandom(1));
      const { lines, mayStart } = await verify(directory);
      expect(lines.join('\n')).toContain(`${target.name} is corrupt`);
      expect(mayStart).toBe(!target.isNeeded);
    }
  });

  it('corrupts snapshots, marking one as needed if no other snapshot connects to the log', async () => {
    await store(21, 40);
    await snapshot(20);
    expect(neededOf(await snapshotTargets(directory))).toHaveLength(1);
    await snapshot(30);
    const targets = await snapshotTargets(directory);
    expect(targets.map(({ isNeeded }) => isNeeded)).toEqual([false, false]);
    const [target] = targets;
    if (target === undefined) throw new Error('expected two snapshots');
    await flipBit(target, seededRandom(1));
    const { lines } = await verify(directory);
    expect(lines.filter((line) => line.includes(target.name))).toHaveLength(1);
  });
});

describe('SmallDisk', () => {
  it('fails writes when filled, accepts them when drained, and loses its data on unmount', async () => {
    const path = join(directory, 'small');
    const disk = await SmallDisk.mount(path, 256 * 1024);
    if (disk === null) {
      console.warn('no permission to mount a tmpfs: skipping the full-disk test');
      return;
    }
    await writeFile(join(path, 'data'), 'x');
    expect(await disk.fill()).toBe(252 * 1024);
    const more = writeFile(join(path, 'more'), 'x');
    await expect(more).rejects.toMatchObject({ code: 'ENOSPC' });
    await disk.drain();
    await writeFile(join(path, 'more'), 'x');
    await disk.unmount();
    await expect(readFile(join(path, 'data'))).rejects.toMatchObject({ code: 'ENOENT' });
  });
});
