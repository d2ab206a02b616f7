import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { cp, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { bundleProgram } from '../dev/fixtures/bundled-program.ts';
import { utf8 } from '../internal/bytes.ts';
import { ZERO_TIME } from '../internal/time/timestamp.ts';
import { LogType } from '../raft/ports/log.ts';
import { newLMDBStore } from './lmdb/index.ts';
import { newWALStore } from './wal/index.ts';
import { readWatermark } from './watermark.ts';

const KEYS = ['ClusterID', 'CurrentTerm', 'LastVoteTerm'];
const OPENERS = { newWALStore, newLMDBStore };
const PAGE_BYTES = 4096;
/** Meta page offsets of the two tree roots, the transaction ID, and the end of the metadata. */
const META = { free: 88, main: 136, transaction: 152, end: 160 };
/** Flips at least one bit per byte. `EVERY_BIT=1` flips every bit, which takes two minutes. */
const STEP = 'EVERY_BIT' in process.env ? 1 : 7;
const TEST_MS = 300_000;

/** For each bit offset, opens the store with that bit flipped and prints its contents or error. */
const program = await bundleProgram(`
import fs from 'node:fs';
import { newLMDBStore } from './store/lmdb/index.ts';
import { newWALStore } from './store/wal/index.ts';
const [opener, path, ...bits] = process.argv.slice(2);
const intact = fs.readFileSync(path + '/data.mdb');
const watermark = fs.readFileSync(path + '/watermark');
for (const bit of bits) {
  const bytes = Buffer.from(intact);
  bytes[bit >> 3] ^= 1 << (bit & 7);
  for (const file of ['data.mdb', 'lock.mdb', 'watermark']) {
    fs.rmSync(path + '/' + file, { force: true });
  }
  fs.writeFileSync(path + '/data.mdb', bytes);
  // A corrupt transaction ID can look like a commit that LMDB has undone. Only the watermark tells.
  const offset = (bit >> 3) % ${PAGE_BYTES};
  if (bit >> 3 < ${2 * PAGE_BYTES} && offset >= ${META.transaction}) {
    fs.writeFileSync(path + '/watermark', watermark);
  }
  let store;
  try {
    store = await { newLMDBStore, newWALStore }[opener]({ path });
    const found = ${JSON.stringify(KEYS)}.map((key) => store.getUint64(Buffer.from(key)));
    for (let i = store.firstIndex() || 1; i <= store.lastIndex(); i += 1) {
      found.push((await store.getLog(i)).index);
    }
    console.log(bit, [...found, store.getCommitIndex(), ...store.getTrackedIndexes()].join());
  } catch (error) {
    console.log(bit, error.code);
  }
  await store?.close();
}`);

// Prefer tmpfs, where thousands of fsyncs are cheap.
const directory = await mkdtemp(
  join(existsSync('/dev/shm') ? '/dev/shm' : tmpdir(), 'quorate-bits-'),
);
afterAll(() => rm(directory, { recursive: true }));

/** Returns a store directory as it would look if the process were killed soon after voting. */
async function killedStore(opener: keyof typeof OPENERS): Promise<string> {
  const path = await mkdtemp(join(directory, opener));
  const store = await OPENERS[opener]({ path });
  const entry = { term: 7, type: LogType.LogNoop, data: null, extensions: null };
  store.stageCommitIndex(1);
  await store.storeLogs([1, 2].map((index) => ({ ...entry, index, appendedAt: ZERO_TIME })));
  for (const key of KEYS) await store.setUint64(utf8(key), 7);
  const file = await readFile(join(path, 'data.mdb'));
  const ids = [0, PAGE_BYTES].map((page) => file.readInt32LE(page + META.transaction));
  await expect
    .poll(() => readWatermark(path), { timeout: TEST_MS })
    .toMatchObject({ transaction: Math.max(...ids) });
  await cp(path, `${path}-killed`, { recursive: true });
  await store.close();
  return `${path}-killed`;
}

function bitOffsets(start: number, end: number): number[] {
  return Array.from({ length: 8 * (end - start) }, (_, bit) => 8 * start + bit);
}

/** The bits that LMDB reads, if each tree has one page. */
function bitsInUse(file: Buffer): number[] {
  const numberAt = (offset: number): number => file.readInt32LE(offset);
  const isFirst = numberAt(META.transaction) > numberAt(PAGE_BYTES + META.transaction);
  const meta = isFirst ? 0 : PAGE_BYTES;
  const main = numberAt(meta + META.main);
  const named = ['logs\0', 'stable\0'].map((name) =>
    numberAt(file.indexOf(name, main * PAGE_BYTES) + name.length + 40),
  );
  const pages = [numberAt(meta + META.free), main, ...named].filter((page) => page > 0);
  const inTrees = pages.flatMap((page) => {
    const start = page * PAGE_BYTES;
    const freeStart = start + 24 + file.readUInt16LE(start + 20);
    const freeEnd = start + 24 + file.readUInt16LE(start + 22);
    return [...bitOffsets(start, freeStart), ...bitOffsets(freeEnd, start + PAGE_BYTES)];
  });
  return [...bitOffsets(0, META.end), ...bitOffsets(PAGE_BYTES, PAGE_BYTES + META.end), ...inTrees];
}

it.each(['newWALStore', 'newLMDBStore'] as const)(
  '%s returns intact data or an error after a bit flip in data.mdb',
  async (opener) => {
    const path = await killedStore(opener);
    const bits = bitsInUse(await readFile(join(path, 'data.mdb')))
      .filter((bit) => bit % STEP === 0)
      .map(String);
    const args = [program, opener, path, ...bits];
    const options = { encoding: 'utf8', timeout: TEST_MS } as const;
    const { stdout, signal } = spawnSync(process.execPath, args, options);
    const lines = stdout.trim().split('\n');
    expect(lines.length, `${signal} at bit ${bits[lines.length]}`).toBe(bits.length);
    expect(lines.filter((line) => !/ (7,7,7,1,2,1,1,2|ERR_(STORE|LOG)_\w+)$/.test(line))).toEqual(
      [],
    );
    expect(stdout).toContain('7,7,7,1,2,1,1,2');
    if (opener === 'newWALStore') expect(await readdir(join(path, 'log'))).toHaveLength(1);
  },
  TEST_MS,
);

it('keeps the segment files when the manifest key is corrupt', async () => {
  const path = await killedStore('newWALStore');
  const file = join(path, 'data.mdb');
  const text = await readFile(file, 'latin1');
  await writeFile(file, text.replaceAll('LogSegments', 'LogSegmentr'), 'latin1');
  await expect(newWALStore({ path })).rejects.toThrow('stable key "LogSegmentr" is corrupt');
  expect(await readdir(join(path, 'log'))).toHaveLength(1);
});
