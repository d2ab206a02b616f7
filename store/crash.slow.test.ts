import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { createInterface } from 'node:readline';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { bundleProgram } from '../dev/fixtures/bundled-program.ts';
import { needs } from '../dev/fixtures/needs.ts';
import { temporaryDirectory } from '../dev/fixtures/real-world.ts';
import { SEED } from '../dev/fixtures/tier.ts';
import { utf8, utf8ToString } from '../internal/bytes.ts';
import { randomInteger, seededRandom } from '../internal/random.ts';
import { newLMDBStore } from './lmdb/index.ts';
import { newWALStore } from './wal/index.ts';

/**
 * A child process that writes batches until it is killed. Batch k has k % 7 + 1 entries containing
 * "k:position:size". Every fifth batch replaces the previous one, and every third starts with a
 * no-op. Each batch stages the preceding index as the commit index. The process prints a line
 * whenever a batch is acknowledged.
 */
const PROGRAM = `
import { writeSync } from 'node:fs';
import { utf8 } from './internal/bytes.ts';
import { ZERO_TIME } from './internal/time/timestamp.ts';
import { newLMDBStore } from './store/lmdb/index.ts';
import { newWALStore } from './store/wal/index.ts';

const [mode, path, padding, opener] = process.argv.slice(2);
const say = (text) => writeSync(1, text + '\\n');
const store = await (opener === 'newWALStore' ? newWALStore : newLMDBStore)({ path });
say('open');
if (mode === 'hold') setInterval(() => {}, 1000);

const batchOf = (k, index) => {
  const size = (k % 7) + 1;
  return Array.from({ length: size }, (_, i) => {
    const data = utf8(k + ':' + i + ':' + size + ':' + ' '.repeat(Number(padding)));
    const type = i === 0 && k % 3 === 0 ? 1 : 0;
    return { index: index + i, term: 1, type, data, extensions: null, appendedAt: ZERO_TIME };
  });
};
let start = store.lastIndex() + 1;
let next = start;
const write = async (k) => {
  const from = k % 5 === 0 ? start : next;
  const logs = batchOf(k, from);
  say('call ' + k);
  store.stageCommitIndex(from - 1);
  const stored = from === next ? store.storeLogs(logs) : store.replaceTail(from, logs);
  const pair = [{ key: utf8('A'), value: k }, { key: utf8('B'), value: k }];
  await Promise.all([stored, store.setMany(pair)]);
  start = from;
  next = from + logs.length;
  say('done ' + k);
};
const first = store.getUint64(utf8('A')) + 1;
if (mode === 'write') for (let k = first; ; k += 1) await write(k);
if (mode === 'some') {
  for (let k = first; k < first + 6; k += 1) await write(k);
  await store.close();
}
if (mode === 'fill') {
  for (let k = first, failed = 0; failed < 2; k += 1) {
    try {
      await write(k);
    } catch (error) {
      failed += 1;
      say('failed ' + error.code + ' ' + error.message);
    }
  }
  await store.close();
}
`;

const program = await bundleProgram(PROGRAM);
let path = '';
const children: ChildProcess[] = [];

beforeEach(async () => {
  path = await temporaryDirectory(onTestFinished);
});
afterEach(async () => {
  await Promise.all(children.splice(0).map(kill));
});

async function kill(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  child.kill('SIGKILL');
  await once(child, 'exit');
}

function start(command: string, args: readonly string[]): ChildProcess {
  // Ignore stderr: LMDB and lmdb-js print their own failure messages there.
  const child = spawn(command, args, { stdio: ['ignore', 'pipe', 'ignore'] });
  children.push(child);
  return child;
}

/** Collects a child's output lines until it exits. Kills it once a line matches `isLast`. */
async function collectLines(
  child: ChildProcess,
  isLast: (line: string) => boolean,
): Promise<string[]> {
  const lines: string[] = [];
  if (child.stdout === null) throw new Error('the process has no output');
  for await (const line of createInterface({ input: child.stdout })) {
    lines.push(line);
    if (isLast(line)) await kill(child);
  }
  return lines;
}

function lastDone(lines: readonly string[]): number {
  const done = lines.filter((line) => line.startsWith('done '));
  return Number(done.at(-1)?.slice('done '.length) ?? 0);
}

const openers = [newWALStore, newLMDBStore] as const;
type OpenStore = (typeof openers)[number];

/**
 * Asserts that every batch up to `acknowledged` is complete, with correct commit and tracked
 * indexes.
 */
async function verify(acknowledged: number, openStore: OpenStore): Promise<void> {
  await using store = await openStore({ path });
  const term = store.getUint64(utf8('A'));
  expect(store.getUint64(utf8('B'))).toBe(term);
  expect(term).toBeGreaterThanOrEqual(acknowledged);
  const batches: { k: number; index: number; missing: number }[] = [];
  for (let index = store.firstIndex(); index <= store.lastIndex(); index += 1) {
    const parsed = utf8ToString((await store.getLog(index)).data)
      .split(':')
      .map(Number);
    const [k = 0, position = 0, size = 0] = parsed;
    if (position === 0) batches.push({ k, index, missing: size });
    const batch = batches.at(-1);
    expect(batch?.k).toBe(k);
    if (batch !== undefined) batch.missing -= 1;
  }
  expect(batches.filter(({ missing }) => missing !== 0)).toEqual([]);
  expect(batches.at(-1)?.k ?? 0).toBeGreaterThanOrEqual(acknowledged);
  expect(store.getCommitIndex()).toBe((batches.at(-1)?.index ?? 1) - 1);
  const noops = batches.filter(({ k }) => k % 3 === 0).map(({ index }) => index);
  expect(store.getTrackedIndexes()).toEqual(noops);
  const present = new Set(batches.map(({ k }) => k));
  const absent = Array.from({ length: acknowledged }, (_, i) => i + 1).filter(
    (k) => !present.has(k) && k % 5 !== 4,
  );
  expect(absent).toEqual([]);
}

describe.each(openers)('%o with SIGKILL', (openStore) => {
  it('keeps every acknowledged batch and no partial batch after each kill', async () => {
    const random = seededRandom(SEED);
    for (let incarnation = 0; incarnation < 6; incarnation += 1) {
      const child = start(process.execPath, [program, 'write', path, '100', openStore.name]);
      const calls = randomInteger(random, 5, 60);
      let called = 0;
      const lines = await collectLines(child, (line) => {
        if (line.startsWith('call ')) called += 1;
        return called === calls;
      });
      const acknowledged = lastDone(lines);
      expect(acknowledged).toBeGreaterThan(incarnation);
      await verify(acknowledged, openStore);
    }
  });

  it('locks out other processes until the owner is killed', async () => {
    const child = start(process.execPath, [program, 'hold', path, '0', openStore.name]);
    if (child.stdout === null) throw new Error('the process has no output');
    await once(child.stdout, 'data');
    for (let attempt = 0; attempt < 2; attempt += 1) {
      await expect(openStore({ path })).rejects.toMatchObject({
        code: 'ERR_STORE_LOCKED',
        message: expect.stringContaining('it is open in another process'),
      });
    }
    await kill(child);
    const store = await openStore({ path });
    expect(store.lastIndex()).toBe(0);
    await store.close();
  });
});

describe.each(openers)('%o on a failing disk', (openStore) => {
  it('reports the failure, rejects later writes and keeps acknowledged ones', async (context) => {
    needs(context, 'sh');
    // Simulate a failing disk with a file size limit.
    const limited = ['-c', `ulimit -f 3072; exec "$@"`, 'sh', process.execPath, program];
    const child = start('sh', [...limited, 'fill', path, '70000', openStore.name]);
    const lines = await collectLines(child, () => false);
    const failures = lines.filter((line) => line.startsWith('failed '));
    expect(failures).toEqual([
      expect.stringMatching(
        /^failed ERR_STORE_(WRITE cannot write to|FULL no space left .* in) the store at /,
      ),
      expect.stringMatching(/^failed ERR_STORE_FAILED write rejected because an earlier write/),
    ]);
    expect(lastDone(lines)).toBeGreaterThan(2);
    await verify(lastDone(lines), openStore);
  });
});

/** Parses strace output into one line per system call, in order of completion. */
function returnedCalls(trace: string): string[] {
  const begun = new Map<string, string>();
  return trace.split('\n').flatMap((line) => {
    const [pid = '', rest = ''] = line.split(/ +(.*)/);
    const unfinished = rest.match(/^(.*) <unfinished \.\.\.>$/);
    if (unfinished !== null) {
      begun.set(pid, unfinished[1] ?? '');
      return [];
    }
    const resumed = rest.match(/^<\.\.\. \w+ resumed>(.*)$/);
    return [resumed === null ? rest : (begun.get(pid) ?? '') + (resumed[1] ?? '')];
  });
}

/** System calls that affect durability, keyed by call and target. "synced" means `O_DSYNC`. */
const EVENTS: Readonly<Record<string, string>> = {
  'openat synced segment': 'new-file',
  'pwrite64 synced segment': 'entries',
  'pwrite64 segment': 'unsynced-entries',
  'fsync log': 'names',
  'fdatasync data.mdb': 'sync',
  'pwrite64 synced data.mdb': 'meta',
  'pwrite64 data.mdb meta': 'unsynced-meta',
};

/** The events of {@link EVENTS} and the lines that the program has printed, in order. */
function parseEvents(trace: string): string[] {
  const files = new Map<string, string>();
  return returnedCalls(trace).flatMap((call) => {
    const parsed = call.match(/^write\(1, "(.*)\\n"/)?.[1];
    if (parsed !== undefined) return [parsed];
    const [, path = '', flags = '', opened] =
      call.match(/^openat\(\w+, "(.*)", ([\w|]+).*\) += (\d+)$/) ?? [];
    if (opened !== undefined) {
      const name = basename(path).replace(/^segment-.*/, 'segment');
      files.set(opened, flags.includes('O_DSYNC') ? `synced ${name}` : name);
      return EVENTS[`openat ${files.get(opened)}`] ?? [];
    }
    const [, action, descriptor = '', offset] =
      call.match(/^(\w+)\((\d+)(?:, .*, (\d+))?\) += \d+$/) ?? [];
    const done = `${action} ${files.get(descriptor)}`;
    // The first two pages of LMDB are the meta pages, of 4096 bytes or more.
    return EVENTS[done] ?? (Number(offset) < 8192 ? EVENTS[`${done} meta`] : undefined) ?? [];
  });
}

/**
 * Returns the expected events for writing a batch and two keys. A new segment's directory entry
 * must be synced before the manifest lists it.
 */
function expectedEvents(openStore: OpenStore, isNewFile: boolean): RegExp {
  if (openStore === newLMDBStore) return /^sync meta sync meta$/;
  return isNewFile ? /^new-file entries names (sync meta ?){2}$/ : /^entries sync meta$/;
}

describe.each(openers)('%o under strace', (openStore) => {
  it('acknowledges a write only after every required sync', async (context) => {
    needs(context, 'strace');
    const log = join(path, 'trace');
    const seen = 'trace=openat,write,pwrite64,fsync,fdatasync';
    const traced = ['-f', '-e', seen, '-o', log, process.execPath, program, 'some'];
    const child = start('strace', [...traced, join(path, 'db'), '0', openStore.name]);
    expect(lastDone(await collectLines(child, () => false))).toBe(6);

    const events = parseEvents(await readFile(log, 'utf8'));
    for (let k = 1; k <= 6; k += 1) {
      const from = events.indexOf(`call ${k}`);
      const to = events.indexOf(`done ${k}`);
      expect(to).toBeGreaterThan(from);
      // Batch 1 starts a new segment, and so does batch 5, which replaces batch 4.
      const expected = expectedEvents(openStore, k === 1 || k === 5);
      expect(events.slice(from + 1, to).join(' '), `batch ${k}`).toMatch(expected);
    }
  });
});
