import { spawnSync } from 'node:child_process';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { bundleProgram } from '../../dev/fixtures/bundled-program.ts';
import {
  makeClaimedDirectory,
  pageBytesOf,
  temporaryDirectory,
} from '../../dev/fixtures/real-world.ts';
import { randomInteger, seededRandom } from '../../internal/random.ts';
import { ZERO_TIME } from '../../internal/time/timestamp.ts';
import { LogType } from '../../raft/ports/log.ts';
import { type LMDBStore, newLMDBStore } from './index.ts';
import { checkPages } from './lmdb-check.ts';
import { PageReader } from './page-reader.ts';

/** Exercises the store at each path and prints the outcome. A crash prints nothing. */
const PROGRAM = `
import { newLMDBStore } from './store/lmdb/index.ts';
for (const path of process.argv.slice(2)) {
  try {
    await using store = await newLMDBStore({ path });
    for (let i = store.firstIndex(); i <= store.lastIndex(); i += 1) store.getLog(i);
    await store.deleteRange(store.firstIndex(), store.firstIndex() + 500);
    console.log('whole');
  } catch (error) {
    console.log(error.code);
  }
}`;

const SEED = 5;
const random = seededRandom(SEED);

const directory = await temporaryDirectory(afterAll);
let pageBytes = 0;
const program = await bundleProgram(PROGRAM);
/** Copies of a store's data file, taken at intervals while the log was being written. */
const versions: Buffer[] = [];

async function appendAndCompact(store: LMDBStore): Promise<void> {
  const last = store.lastIndex();
  const logs = Array.from({ length: 60 }, (_, i) => ({
    index: last + 1 + i,
    term: 1,
    type: LogType.LogCommand,
    data: new Uint8Array(randomInteger(random, 0, 1500)).fill(120),
    extensions: null,
    appendedAt: ZERO_TIME,
  }));
  await store.storeLogs(logs);
  if (last - store.firstIndex() > 1500) await store.deleteRange(1, last - 700);
}

beforeAll(async () => {
  const path = join(directory, 'source');
  const store = await newLMDBStore({ path });
  for (let step = 0; step < 300; step += 1) {
    await appendAndCompact(store);
    if (step % 20 === 0) versions.push(await readFile(join(path, 'data.mdb')));
  }
  await store.close();
  pageBytes = await pageBytesOf(join(path, 'data.mdb'));
});

async function check(path: string): Promise<void> {
  const file = await PageReader.open(path);
  await checkPages(file).finally(() => file.close());
}

/** Simulates a slow copy of a live file, whose beginning is older than its end. */
function tornCopy(): Buffer {
  const older = randomInteger(random, 0, versions.length - 2);
  const begin = versions[older];
  const end = versions[randomInteger(random, older + 1, versions.length - 1)];
  if (begin === undefined || end === undefined) throw new Error('missing data file version');
  const copy = Buffer.from(end);
  begin.copy(copy, 0, 0, randomInteger(random, 1, begin.length / pageBytes) * pageBytes);
  return copy;
}

it('accepts every data file captured between two writes', async () => {
  for (const version of versions) {
    const path = join(directory, 'moment.mdb');
    await writeFile(path, version);
    await check(path);
  }
});

it('opens a torn copy or reports corruption, without crashing', async () => {
  const paths: string[] = [];
  for (let copy = 0; copy < 60; copy += 1) {
    const path = join(directory, String(copy));
    await makeClaimedDirectory(path);
    await writeFile(join(path, 'data.mdb'), tornCopy());
    paths.push(path);
  }
  const { signal, stdout } = spawnSync(process.execPath, [program, ...paths]);
  const outcomes = String(stdout).trim().split('\n');
  expect([signal, outcomes.length]).toEqual([null, paths.length]);
  expect(outcomes).toContain('ERR_STORE_CORRUPT');
  expect(outcomes.filter((one) => one !== 'whole' && one !== 'ERR_STORE_CORRUPT')).toEqual([]);
});

it('explains the likely cause and the remedy for a torn copy', async () => {
  const path = join(directory, 'torn.mdb');
  await writeFile(path, tornCopy());
  await expect(check(path)).rejects.toMatchObject({
    code: 'ERR_STORE_CORRUPT',
    message: expect.stringMatching(
      /copied while a node was writing to it: .*; .*quorate (verify|reset)/,
    ),
  });
});
