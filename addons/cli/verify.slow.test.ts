import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { cp, mkdir, readdir, readFile, rm, stat, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { needs } from '../../dev/fixtures/needs.ts';
import { temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { silentLogger } from '../../index.ts';
import { utf8 } from '../../internal/bytes.ts';
import { ZERO_TIME } from '../../internal/time/timestamp.ts';
import { Configuration, ServerSuffrage } from '../../raft/configuration.ts';
import { type Log, LogType } from '../../raft/ports/log.ts';
import { KEY_CURRENT_TERM, KEY_LAST_VOTE_TERM } from '../../raft/ports/stable.ts';
import { newFileSnapshotStoreWithLogger } from '../../snapshot/file/new-file-snapshot-store.ts';
import { newLMDBStore } from '../../store/lmdb/index.ts';
import { newWALStore } from '../../store/wal/index.ts';
import { newInmemTransport } from '../../transport/index.ts';
import { NotADataDirectory } from '../admin/stored/data-paths.ts';
import { verify } from './verify.ts';

let directory = '';

beforeEach(async () => {
  directory = await temporaryDirectory(onTestFinished);
});

const entry = (index: number, term = 1, bytes = 100): Log => ({
  index,
  term,
  type: 0,
  data: new Uint8Array(bytes).fill(index),
  extensions: null,
  appendedAt: ZERO_TIME,
});

const range = (first: number, last: number, term = 1) =>
  Array.from({ length: last - first + 1 }, (_, at) => entry(first + at, term));

async function store(logs: readonly Log[], currentTerm = 2, voteTerm = 1): Promise<void> {
  const lmdb = await newLMDBStore({ path: join(directory, 'raft') });
  await lmdb.storeLogs(logs);
  await lmdb.setUint64(KEY_CURRENT_TERM, currentTerm);
  await lmdb.setUint64(KEY_LAST_VOTE_TERM, voteTerm);
  await lmdb.close();
}

async function snapshot(index: number, term: number): Promise<string> {
  const snaps = await newFileSnapshotStoreWithLogger(directory, 3, silentLogger);
  const [, trans] = newInmemTransport('a');
  const voter = { suffrage: ServerSuffrage.Voter, id: 'a', address: 'a' };
  const sink = await snaps.create(1, index, term, new Configuration([voter]), 1, trans);
  await sink.write(utf8(`state of ${index}`));
  await sink.close();
  return sink.id();
}

/** Overwrites one byte at each occurrence of `needle` in a file. */
async function corrupt(path: string, needle: Uint8Array, offset = 0): Promise<void> {
  const bytes = await readFile(path);
  let at = bytes.indexOf(needle);
  expect(at).toBeGreaterThan(0);
  for (; at >= 0; at = bytes.indexOf(needle, at + 1)) bytes.writeUInt8(0x5a, at + offset);
  await writeFile(path, bytes);
}

/** Returns the offset of a large entry's first page. */
function pageOf(bytes: Buffer, index: number): number {
  const at = bytes.indexOf(new Uint8Array(100).fill(index));
  return at - (at % 4096);
}

const text = async () => (await verify(directory)).lines.join('\n');
const dataFile = () => join(directory, 'raft', 'data.mdb');

describe('verify', () => {
  it('accepts a multi-page log with large values without modifying it', async () => {
    await store([...range(1, 3000), entry(3001, 1, 50_000), ...range(3002, 3100, 2)]);
    await snapshot(50, 1);
    const hash = async () => {
      const sum = createHash('sha256').update(await readFile(dataFile()));
      for (const name of await readdir(directory, { recursive: true })) {
        const { mtimeMs, size } = await stat(join(directory, name));
        sum.update(`${name} ${mtimeMs} ${size}\n`);
      }
      return sum.digest('hex');
    };
    const before = await hash();
    expect(await verify(directory)).toEqual({
      isGood: true,
      mayStart: true,
      hasUsableStores: true,
      lines: [
        'log: 3100 entries, 1 to 3100; current term 2',
        'snapshots: 1 valid, 0 corrupt, 0 unfinished',
        'ok',
      ],
    });
    expect(await hash()).toBe(before);
  });

  it("reports a corrupt block's index range and the remedy", async () => {
    for (const first of [1, 51, 101]) await store(range(first, first + 49));
    await corrupt(dataFile(), new Uint8Array(100).fill(77), 50);
    const { isGood, lines } = await verify(directory);
    expect([isGood, lines.length]).toEqual([false, 8]);
    expect(lines[2]).toMatch(/^bad: .*data\.mdb, indexes 51 to 100: .*expected checksum/);
    expect(lines.slice(-2).join()).toMatch(/^do: .*#reset-a-server.*new ID/s);
  });

  it("reads a killed node's WAL store and reports corruption in it", async () => {
    const path = join(directory, 'raft');
    const wal = await newWALStore({ path });
    await wal.setUint64(KEY_CURRENT_TERM, 2);
    for (let index = 1; index <= 5; index += 1) await wal.storeLog(entry(index));
    await wal.replaceTail(5, range(5, 7, 2));
    const killed = `${directory}-killed`;
    await cp(directory, killed, { recursive: true });
    await wal.close();
    try {
      const intact = await verify(killed);
      expect(intact.lines[0]).toBe('log: 7 entries, 1 to 7; current term 2');
      expect(intact.isGood).toBe(true);
      const log = join(killed, 'raft', 'log');
      const [first = ''] = (await readdir(log)).sort();
      await corrupt(join(log, first), new Uint8Array(100).fill(3), 50);
      const { isGood, lines } = await verify(killed);
      expect(isGood).toBe(false);
      expect(lines.join('\n')).toMatch(/^bad: .*index 3: log 3 is corrupt on disk/m);
      // The store itself finds it when the entry is read.
      const corruptStore = await newWALStore({ path: join(killed, 'raft') });
      await expect(corruptStore.getLog(3)).rejects.toMatchObject({ code: 'ERR_STORE_CORRUPT' });
      expect((await corruptStore.getLog(4)).index).toBe(4);
      await corruptStore.close();
    } finally {
      await rm(killed, { recursive: true });
    }
  });

  it('detects corruption within a large value', async () => {
    await store([...range(1, 5), entry(6, 1, 70_000)]);
    await corrupt(dataFile(), new Uint8Array(100).fill(6), 90);
    expect(await text()).toMatch(/index 6: .*expected checksum/);
  });

  it('reports a corrupt stable key', async () => {
    await store(range(1, 5));
    await corrupt(dataFile(), KEY_LAST_VOTE_TERM, KEY_LAST_VOTE_TERM.length + 12);
    expect(await text()).toMatch(/stable key "LastVoteTerm" is corrupt/);
  });

  it('skips term checks when the current term is unreadable', async () => {
    await store(range(1, 5), 3, 2);
    await snapshot(4, 1);
    const before = await readFile(dataFile());
    await corrupt(dataFile(), KEY_CURRENT_TERM, KEY_CURRENT_TERM.length + 12);
    expect(await readFile(dataFile())).not.toEqual(before);
    const { lines } = await verify(directory);
    expect(lines[0]).toBe('log: 5 entries, 1 to 5; current term unknown');
    expect(lines.filter((line) => line.startsWith('bad: '))).toEqual([
      expect.stringMatching(/stable key "CurrentTerm" is corrupt/),
    ]);
  });

  it('reports a corrupt block once, whether it is first or in the middle of the log', async () => {
    for (const first of [1, 3, 5]) await store(range(first, first + 1));
    const bad = async () => (await text()).match(/^bad: /gm);
    const intact = await readFile(dataFile());
    for (const index of [1, 3]) {
      await corrupt(dataFile(), new Uint8Array(100).fill(index), 50);
      expect(await bad()).toHaveLength(1);
      await writeFile(dataFile(), intact);
    }
  });

  it('does not mistake a corrupt format marker for a newer release', async () => {
    await store(range(1, 5));
    await corrupt(dataFile(), utf8('quorate lmdb 3'));
    expect(await text()).toMatch(/^bad: .*its format is "Zuorate lmdb 3"/m);
    expect(await text()).toMatch(/^do: Do not start the server on this data\..*#reset-a-server/ms);
  });

  it('detects a corrupt tracked index list, which prevents the store from opening', async () => {
    await store(range(1, 5));
    await corrupt(dataFile(), utf8('tracked'));
    expect(await text()).toMatch(/^bad: .*the list of tracked indexes is corrupt/m);
    await expect(store([])).rejects.toMatchObject({ code: 'ERR_STORE_CORRUPT' });
  });

  it('reads the latest transaction', async () => {
    await store(range(1, 5));
    for (const last of [6, 7, 8]) {
      const lmdb = await newLMDBStore({ path: join(directory, 'raft') });
      await lmdb.storeLogs([entry(last)]);
      await lmdb.close();
      expect(await text()).toMatch(new RegExp(`^log: ${last} entries, 1 to ${last};`));
    }
  });

  it('reports a corrupt overflow page', async () => {
    await store([...range(1, 5), entry(6, 1, 20_000)]);
    const bytes = await readFile(dataFile());
    const at = bytes.indexOf(new Uint8Array(1000).fill(6));
    bytes.writeUInt8(0, at - (at % 4096) + 18);
    await writeFile(dataFile(), bytes);
    expect(await text()).toMatch(
      /page (\d+) is corrupt: its header identifies it as page \1 of kind 0/,
    );
  });

  it('reports an undecodable configuration entry that has a valid checksum', async () => {
    await store([...range(1, 2), { ...entry(3), type: LogType.LogConfiguration }]);
    expect(await text()).toMatch(/^bad: .*data\.mdb, index 3: /m);
  });

  it('detects a value that extends past its page', async () => {
    await store(range(7, 8));
    const bytes = await readFile(dataFile());
    // The key of the block, and its record, which begins with its version.
    const node = new Uint8Array([0, 0, 0, 0, 0, 0, 0, 8, 2]);
    let at = bytes.indexOf(node);
    expect(at).toBeGreaterThan(0);
    for (; at >= 0; at = bytes.indexOf(node, at + 1)) bytes.writeUInt16LE(0xffff, at - 8);
    await writeFile(dataFile(), bytes);
    expect(await text()).toMatch(/page \d+ is corrupt: a value is truncated/);
  });

  it('reports a page written at the wrong offset', async () => {
    await store([1, 2, 3, 4].map((index) => entry(index, 1, 70_000)));
    const bytes = await readFile(dataFile());
    bytes.copy(bytes, pageOf(bytes, 3), pageOf(bytes, 2), pageOf(bytes, 2) + 4096);
    await writeFile(dataFile(), bytes);
    expect(await text()).toMatch(
      /page (\d+) is corrupt: its header identifies it as page (?!\1 )\d+ /,
    );
  });

  it('rejects a directory that a node is writing to', async () => {
    await store(range(1, 300));
    const lmdb = await newLMDBStore({ path: join(directory, 'raft') });
    let thrown: unknown;
    const write = async () => {
      for (let index = 301; thrown === undefined; index += 1) await lmdb.storeLog(entry(index));
    };
    const writing = write();
    // Retry, because the writer may happen to be idle during one verification.
    while (thrown === undefined) {
      await verify(directory).catch((error) => {
        thrown = error;
      });
    }
    await writing;
    await lmdb.close();
    expect(thrown).toBeInstanceOf(NotADataDirectory);
    expect(thrown).toMatchObject({ message: `a node is writing to ${directory}: stop it first` });
  });

  it('reports a corrupt page and still reads the other pages', async () => {
    await store([1, 2, 3, 4].map((index) => entry(index, 1, 70_000)));
    const bytes = await readFile(dataFile());
    bytes.fill(0, pageOf(bytes, 3), pageOf(bytes, 3) + 4096);
    await writeFile(dataFile(), bytes);
    expect(await text()).toMatch(/data\.mdb: page \d+ is corrupt/);
    expect((await text()).match(/index(es)? \d+/g)).toEqual(['index 3']);
    expect(await text()).toMatch(/log: 4 entries, 1 to 4/);
  });

  it('reports a truncated or zeroed data file', async () => {
    await store(range(1, 3000));
    const bytes = await readFile(dataFile());
    await writeFile(dataFile(), bytes.subarray(0, 40_960));
    expect(await text()).toMatch(/page \d+ is missing: the file ends at 40960 bytes/);
    await writeFile(dataFile(), bytes.subarray(0, 100));
    expect(await text()).toMatch(/data\.mdb: the file is too short/);
    await writeFile(dataFile(), new Uint8Array(8192));
    expect(await text()).toMatch(/data\.mdb: meta page 0 is corrupt/);
  });

  it('finds gaps that no snapshot covers', async () => {
    await store([...range(1, 5), ...range(8, 9)]);
    expect(await text()).toMatch(/index 6: missing: the log resumes at 8/);
    await snapshot(7, 1);
    expect((await verify(directory)).isGood).toBe(true);
  });

  it('detects decreasing terms and entries newer than the current term', async () => {
    await store([...range(1, 5, 3), ...range(6, 9, 2)], 2);
    expect(await text()).toMatch(/index 6: its term 2 is below 3/);
    expect(await text()).toMatch(/CurrentTerm: term 2 is below 3/);
  });

  it('detects a vote in a term after the current term', async () => {
    await store(range(1, 5), 2, 3);
    expect(await text()).toMatch(/LastVoteTerm: term 3 is ahead of the current term 2/);
  });

  it('detects a gap between the snapshot and the start of the log', async () => {
    await store(range(5, 9));
    await mkdir(join(directory, 'snapshots'));
    expect(await text()).toMatch(/index 1: missing: the log starts at 5.*no valid snapshot/);
    await snapshot(2, 1);
    expect(await text()).toMatch(/index 3: missing: the log starts at 5.*snapshots end at 2/);
    await snapshot(4, 1);
    expect((await verify(directory)).isGood).toBe(true);
  });

  it('accepts a log superseded by a snapshot from a later term', async () => {
    await store(range(7, 9));
    await snapshot(5, 2);
    expect((await verify(directory)).isGood).toBe(true);
  });

  it('reports a corrupt snapshot file and whether an older snapshot suffices', async () => {
    await store(range(3, 9));
    const id = await snapshot(7, 1);
    await writeFile(join(directory, 'snapshots', id, 'state.bin'), 'state of 8');
    expect(await text()).toMatch(/bad: .*state\.bin: expected checksum/);
    expect(await text()).toMatch(/do: Do not start .*#reset-a-server/s);
    await snapshot(4, 1);
    expect(await text()).toMatch(/do: No writes are lost, because the log still has those entries/);
    await writeFile(join(directory, 'snapshots', id, 'state.bin'), 'short');
    expect(await text()).toMatch(/state\.bin: expected 10 bytes, got 5/);
    await writeFile(join(directory, 'snapshots', id, 'meta.json'), '{');
    expect(await text()).toMatch(/meta\.json: malformed meta\.json/);
  });

  it('distinguishes a newer version, a missing checksum and an ID mismatch in meta.json', async () => {
    const id = await snapshot(7, 1);
    const meta = join(directory, 'snapshots', id, 'meta.json');
    const intact = await readFile(meta, 'utf8');
    await writeFile(meta, intact.replace('"Version":1', '"Version":2'));
    expect(await text()).toMatch(/^bad: .*meta\.json: expected version 1 of meta\.json, got 2/m);
    expect(await text()).toMatch(/^do: Install the release that wrote it/m);
    await writeFile(meta, intact.replace(/"CRC":"[^"]*"/, '"CRC":null'));
    expect(await text()).toMatch(/^bad: .*state\.bin: expected checksum , got/m);
    await writeFile(meta, intact.replaceAll(id, '1-2-3'));
    expect(await text()).toMatch(/^bad: .*meta\.json: .*expected ID 1-7-\d+, got "1-2-3"/m);
  });

  it("detects a current term below the snapshot's term", async () => {
    await store([], 2);
    await snapshot(5, 3);
    expect(await text()).toMatch(/CurrentTerm: term 2 is below 3, the term of 3-5-/);
  });

  it('distinguishes a snapshot adjacent to the log from a one-entry gap', async () => {
    await store(range(5, 9));
    const id = await snapshot(7, 1);
    await snapshot(4, 1);
    await writeFile(join(directory, 'snapshots', id, 'state.bin'), 'state of 8');
    expect(await text()).toMatch(/do: No writes are lost, because the log still has those entries/);
    const lmdb = await newLMDBStore({ path: join(directory, 'raft') });
    await lmdb.deleteRange(5, 5);
    await lmdb.close();
    expect(await text()).toMatch(/index 5: missing: the log starts at 6.*snapshots end at 4/);
  });

  it('passes snapshots without a log, as a custom store leaves them', async () => {
    await snapshot(4, 1);
    expect((await verify(directory)).isGood).toBe(true);
    expect((await verify(join(directory, 'snapshots'))).isGood).toBe(true);
  });

  it('counts a snapshot interrupted by a crash as unfinished, not corrupt', async () => {
    await mkdir(join(directory, 'snapshots', '1-2-3.tmp'), { recursive: true });
    expect(await verify(directory)).toEqual({
      isGood: true,
      mayStart: true,
      hasUsableStores: true,
      lines: [
        expect.stringMatching(/^log: none;/),
        'snapshots: 0 valid, 0 corrupt, 1 unfinished',
        'ok',
      ],
    });
  });
});

describe('quorate', () => {
  const run = async (...args: string[]) => {
    try {
      const command = ['dist/bundle/addons/cli/main.js', ...args];
      const { stdout } = await promisify(execFile)(process.execPath, command);
      return { code: 0, stdout, stderr: '' };
    } catch (error) {
      const { code, stdout, stderr } = Object(error);
      return { code, stdout, stderr };
    }
  };

  it('exits with 0 for valid data, 1 for corrupt data and 2 for an inaccessible directory', async (context) => {
    await store(range(1, 5));
    expect(await run('verify', directory)).toMatchObject({ code: 0, stderr: '' });
    await store([entry(9)]);
    const bad = await run('verify', directory);
    expect(bad).toMatchObject({ code: 1, stderr: '' });
    expect(bad.stdout).toMatch(/index 6: missing/);
    const nowhere = join(directory, 'none');
    const stderr = `expected a directory, got ${nowhere}\n`;
    expect(await run('verify', nowhere)).toMatchObject({ code: 2, stderr });
    needs(context, 'symbolic links');
    await symlink(nowhere, nowhere);
    const oneLine = expect.stringMatching(/^ELOOP: .*none'\n$/);
    expect(await run('verify', nowhere)).toMatchObject({ code: 2, stderr: oneLine });
  });
});
