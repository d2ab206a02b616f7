import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cp, readFile, rename, rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { bundleProgram } from '../dev/fixtures/bundled-program.ts';
import { needs } from '../dev/fixtures/needs.ts';
import { temporaryDirectory } from '../dev/fixtures/real-world.ts';
import { STAT_INTERVAL_MS } from '../internal/files/watched-file.ts';
import { OWNER_FILE } from './directory-lock.ts';

/** Runs one action per input line and prints its result. */
const PROGRAM = `
import { cpSync, readdirSync, readlinkSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { Worker, isMainThread, workerData } from 'node:worker_threads';
import koffi from 'koffi';
import { newLMDBStore } from './store/lmdb/index.ts';
import { newWALStore } from './store/wal/index.ts';

const [path, opener] = isMainThread ? process.argv.slice(2) : workerData;
const newStore = opener === 'newWALStore' ? newWALStore : newLMDBStore;
let store;
const logs = (first, term) => [0, 1, 2].map((i) => (
  { index: first + i, term, type: 0, data: null, extensions: null, appendedAt: new Date(0) }));
const acts = {
  open: async () => { store = await newStore({ path }); },
  append: (term) => store.storeLogs(logs(store.lastIndex() + 1, term)),
  replace: (term) => store.replaceTail(2, logs(2, term)),
  vote: () => store.setUint64(Buffer.from('CurrentTerm'), 9),
  compact: () => store.deleteRange(1, 1),
  close: () => store.close(),
  copy: () => cpSync(path, path + '-copy', { recursive: true }),
  unlock() {
    const isOwner = (fd) => { try { return readlinkSync('/proc/self/fd/' + fd).endsWith('/owner'); } catch {} };
    const LOCK_UN = 8;
    koffi.load(null).func('int flock(int, int)')(Number(readdirSync('/proc/self/fd').find(isOwner)), LOCK_UN);
  },
  terms: async () => {
    const found = [];
    for (let i = 1; i <= store.lastIndex(); i += 1) found.push((await store.getLog(i)).term);
    return found.join('');
  },
  thread: () => new Promise((resolve) => {
    const thread = new Worker(new URL(import.meta.url), { workerData: [path, opener] });
    thread.once('message', resolve);
  }),
};
if (!isMainThread) {
  const { parentPort } = await import('node:worker_threads');
  parentPort.postMessage(await acts.open().then(() => 'opened', (error) => error.code));
} else {
  for await (const line of createInterface({ input: process.stdin })) {
    const [act, argument] = line.split(' ');
    try {
      console.log((await acts[act](Number(argument))) ?? 'done');
    } catch (error) {
      console.log(error.code + ' ' + error.message.replaceAll('\\n', ' '));
    }
  }
}`;

const program = await bundleProgram(PROGRAM);
let directory = '';
let opener = 'newWALStore';
const children: ChildProcess[] = [];
beforeEach(async () => {
  directory = await temporaryDirectory(onTestFinished);
});
afterEach(async () => {
  for (const child of children.splice(0)) child.kill('SIGKILL');
});

/** Spawns the program and returns a function that runs one action in it. */
function start(path = join(directory, 'store')) {
  const child = spawn(process.execPath, [program, path, opener], {
    // The lock must not depend on any installed program.
    env: { ...process.env, PATH: '' },
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  children.push(child);
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  return async (act: string): Promise<string> => {
    child.stdin.write(`${act}\n`);
    return String((await lines.next()).value);
  };
}

describe('an open store directory', () => {
  it('stays locked when the owner copies it, and unlocks when the owner is killed', async () => {
    const owner = start();
    const other = start();
    expect([await owner('open'), await owner('append 1')]).toEqual(['done', 'done']);
    expect([await owner('copy'), await owner('append 1')]).toEqual(['done', 'done']);
    const refused = /^ERR_STORE_LOCKED .*open in another process.*opened by process \d+ on /;
    expect(await other('open')).toMatch(refused);
    expect(await owner('append 1')).toBe('done');
    children[0]?.kill('SIGKILL');
    await expect.poll(() => other('open')).toBe('done');
    expect(await other('terms')).toBe('111111111');
  });

  it('cannot be opened from another thread or through a symlink', async () => {
    const owner = start();
    await owner('open');
    expect(await owner('thread')).toBe('ERR_STORE_LOCKED');
    const link = join(directory, 'link');
    await symlink(join(directory, 'store'), link);
    expect(await start(link)('open')).toMatch(/^ERR_STORE_LOCKED/);
  });
});

describe.each(['newWALStore', 'newLMDBStore'])('%s after losing the directory lock', (name) => {
  beforeAll(() => {
    opener = name;
  });

  beforeEach((context) => needs(context, '/proc'));

  /** A network file system can lose a lock. Copying the directory releases LMDB's own lock. */
  async function twoOwners() {
    const old = start();
    const young = start();
    for (const act of ['open', 'append 1', 'append 1', 'unlock', 'copy'])
      expect(await old(act)).toBe('done');
    expect(await young('open')).toBe('done');
    return { old, young };
  }

  it.each(['append 2', 'replace 2', 'vote', 'compact'])(
    "gives ownership to the last opener and rejects the old owner's write: %s",
    async (act) => {
      const { old, young } = await twoOwners();
      const stops =
        /^ERR_STORE_LOCKED another process has opened the store at .*: rejecting further writes/;
      expect(await old(act)).toMatch(stops);
      expect(await old('append 2')).toMatch(/^ERR_STORE_FAILED/);
      expect(await young('append 3')).toBe('done');
      expect(await young('terms')).toBe('111111333');
    },
  );

  it.each([
    ['append 2', 'close'],
    ['close', 'append 2'],
  ])(
    "keeps the new owner's acknowledged writes when the old owner runs: %s, %s",
    async (...acts) => {
      const { old, young } = await twoOwners();
      expect(await young('replace 3')).toBe('done');
      for (const act of acts) await old(act);
      expect(await young('append 3')).toBe('done');
      expect(await young('terms')).toBe('1333333');
      expect(await young('close')).toBe('done');
      expect([await young('open'), await young('terms')]).toEqual(['done', '1333333']);
    },
  );

  it("prevents the old owner from overwriting the new owner's entries", async () => {
    const { old, young } = await twoOwners();
    for (let batch = 0; batch < 4; batch += 1) expect(await young('append 3')).toBe('done');
    expect(await old('append 2')).toMatch(/^ERR_STORE_LOCKED/);
    for (const child of children) {
      child.kill('SIGKILL');
      await once(child, 'exit');
    }
    const next = start();
    expect([await next('open'), await next('terms')]).toEqual(['done', '111111333333333333']);
  });

  it.each([
    // The new owner reads the same log, so it automatically waits for the old owner's next check.
    ['the lock files', [OWNER_FILE, 'lock.mdb'], '111333', 0],
    ['the whole directory', ['.'], '333', STAT_INTERVAL_MS],
  ])('gives ownership to the next opener after removal of %s', async (_, names, terms, ms) => {
    const old = start();
    const young = start();
    for (const act of ['open', 'append 1']) expect(await old(act)).toBe('done');
    const removed = names.map((file) => join(directory, 'store', file));
    for (const path of removed) await rm(path, { recursive: true });
    await sleep(ms);
    expect(await young('open')).toBe('done');
    const stops = /^ERR_STORE_LOCKED .*owner was removed or moved, .*: rejecting further writes/;
    expect(await old('append 2')).toMatch(stops);
    expect(await old('vote')).toMatch(/^ERR_STORE_FAILED/);
    expect([await young('append 3'), await young('terms')]).toEqual(['done', terms]);
  });

  it('gives ownership to the next opener after the lock files are replaced by copies', async () => {
    const old = start();
    const young = start();
    for (const act of ['open', 'append 1']) expect(await old(act)).toBe('done');
    expect(await young('terms')).toMatch(/^undefined/); // Wait for the process to start.
    for (const path of [OWNER_FILE, 'lock.mdb'].map((file) => join(directory, 'store', file))) {
      await cp(path, `${path}.copy`);
      await rename(`${path}.copy`, path);
    }
    expect(await young('open')).toBe('done');
    expect(await old('append 2')).toMatch(/^ERR_STORE_LOCKED/);
  });

  it("rejects the old owner's writes after the directory is moved", async () => {
    const old = start();
    const young = start();
    for (const act of ['open', 'append 1']) expect(await old(act)).toBe('done');
    await rename(join(directory, 'store'), join(directory, 'moved'));
    await sleep(STAT_INTERVAL_MS);
    expect(await young('open')).toBe('done');
    expect(await old('append 2')).toMatch(/^ERR_STORE_LOCKED .*owner was removed or moved, /);
    expect([await young('append 3'), await young('terms')]).toEqual(['done', '333']);
  });

  it('records the current owner in the owner file', async () => {
    await twoOwners();
    const text = await readFile(join(directory, 'store', OWNER_FILE), 'utf8');
    expect(text).toMatch(new RegExp(`^[0-9a-f]{16} opened by process ${children[1]?.pid} on `));
  });
});
