import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import {
  cp,
  mkdir,
  readdir,
  readFile,
  rename,
  rm,
  stat,
  truncate,
  writeFile,
} from 'node:fs/promises';
import { join } from 'node:path';
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import { importDirectory } from '../../../addons/cli/import/import.ts';
import { CorruptSourceError } from '../../../addons/cli/import/source-file.ts';
import { crc32 } from '../../../internal/checksum/crc32.ts';
import { quorate } from '../../fixtures/admin/admin-cluster.ts';
import { temporaryDirectory } from '../../fixtures/real-world.ts';
import { dump, goStores, node, QUORATE, STORES } from './programs.ts';

const SEGMENT = 'raft/00000000000000000001-0000000000000000.wal';

let root = '';
let from = '';
let to = '';
beforeEach(async () => {
  root = await temporaryDirectory(onTestFinished);
  from = join(root, 'go');
  to = join(root, 'node');
});

const convert = () => importDirectory(from, to, () => {});

/** Starts the Go writer and waits for truncations and snapshots. Returns a function to kill it. */
async function startLoad(kind: string): Promise<() => Promise<unknown>> {
  const writer = spawn(STORES, ['load', kind, from], { stdio: ['ignore', 'pipe', 'inherit'] });
  const exited = once(writer, 'exit');
  onTestFinished(() => void writer.kill('SIGKILL'));
  await Promise.race([once(writer.stdout, 'data'), exited]);
  return () => {
    expect(writer.kill('SIGKILL')).toBe(true);
    return exited;
  };
}

async function checksums(directory: string): Promise<string[]> {
  const lines: string[] = [];
  for (const name of await readdir(directory, { recursive: true })) {
    const path = join(directory, name);
    const found = await stat(path);
    lines.push(`${name} ${found.mtimeMs} ${found.isFile() && crc32(await readFile(path))}`);
  }
  return lines;
}

/** Dumps the store with Go. Uses a copy, because Go repairs a store on opening it. */
async function dumpWithGo(kind: string): Promise<string[]> {
  await cp(from, join(root, 'copy'), { recursive: true });
  return goStores('dump', kind, join(root, 'copy'));
}

async function editFile(name: string, edit: (bytes: Buffer) => unknown): Promise<void> {
  const bytes = await readFile(join(from, name));
  edit(bytes);
  await writeFile(join(from, name), bytes);
}

it.each(['v1', 'v2', 'v2-new-time', 'wal', 'v1+v1', 'wal+v2'])(
  'imports the same entries as Go reads from %s after kill -9, without modifying the source',
  async (kind) => {
    const kill = await startLoad(kind);
    await expect(convert()).rejects.toThrow(/a server has .* open: stop it first/);
    await kill();
    expect(await readdir(root)).toEqual(['go']);
    const expected = await dumpWithGo(kind);
    const before = await checksums(from);
    await convert().catch(async (error: Error) => {
      // raft-wal adds a segment in two steps, and was killed between them.
      expect(error.message).toContain('start and stop it once');
      from = join(root, 'copy');
      await convert();
    });
    expect(expected.length).toBeGreaterThan(600);
    expect(await dump(to)).toEqual(expected);
    expect(await checksums(join(root, 'go'))).toEqual(before);
    const snapshots = await readdir(join(from, 'snapshots'));
    // Go may have been killed while writing or deleting a snapshot.
    const isComplete = (name: string) => readdirSync(join(from, 'snapshots', name)).length === 2;
    const complete = snapshots.filter((name) => !name.endsWith('.tmp') && isComplete(name));
    expect(await readdir(join(to, 'snapshots'))).toEqual(complete);
  },
);

it('discards a torn write at the end of a raft-wal log, as Go does', async () => {
  await goStores('fill', 'wal', from, '2010');
  await editFile(SEGMENT, (bytes) => {
    const end = bytes.findLastIndex((byte) => byte !== 0);
    bytes.fill(0xff, end - 100, end - 90);
  });
  await convert();
  const expected = await dumpWithGo('wal');
  expect(expected).toHaveLength(2001);
  expect(await dump(to)).toEqual(expected);
});

it.each([
  ['a gap', 'gap', 21],
  ['a conflict', 'conflict', 11],
])('skips stale raft-boltdb entries when a snapshot install left %s', async (_, shape, first) => {
  await goStores(shape, 'v2', from);
  await convert();
  const indexes = (await dump(to)).slice(1).map((line) => Number.parseInt(line, 10));
  expect(indexes).toEqual([first, first + 1]);
});

it('rejects a log gap that no snapshot covers', async () => {
  await goStores('gap', 'v2', from);
  await goStores('conflict', 'v2', join(root, 'older'));
  await rm(join(from, 'snapshots'), { recursive: true });
  await rename(join(root, 'older/snapshots'), join(from, 'snapshots'));
  await expect(convert()).rejects.toThrow('expected entry 11, got 21');
});

it.each([
  ['Consul', 'raft'],
  ['Nomad', 'server/raft'],
])('finds the raft-wal log and snapshots in the %s directory layout', async (_, subdirectory) => {
  await goStores('follow', 'wal', join(from, subdirectory));
  await rename(join(from, subdirectory, 'raft'), join(from, subdirectory, 'wal'));
  await convert();
  expect(await readdir(join(to, 'snapshots'))).toHaveLength(1);
  // The log looks complete, but some acknowledged entries exist only in the snapshot.
  const logAlone = importDirectory(join(from, subdirectory, 'wal'), `${to}2`, () => {});
  await expect(logAlone).rejects.toThrow('found no directory "snapshots"');
});

it('reports a missing snapshot when the log has a gap and the snapshot directory is empty', async () => {
  await goStores('gap', 'v2', from);
  await rm(join(from, 'snapshots'), { recursive: true });
  await mkdir(join(from, 'snapshots'));
  await expect(convert()).rejects.toThrow('lacks the entries 11 to 20, and no snapshot');
});

it('skips an incomplete older snapshot but rejects an incomplete newer one', async () => {
  await goStores('gap', 'v2', from);
  const complete = await readdir(join(from, 'snapshots'));
  await mkdir(join(from, 'snapshots/1-1-1'));
  await convert();
  expect(await readdir(join(to, 'snapshots'))).toEqual(complete);
  await rm(to, { recursive: true });
  await mkdir(join(from, 'snapshots/99-99-1'));
  await expect(convert()).rejects.toThrow(CorruptSourceError);
});

it('rejects a corrupt snapshot', async () => {
  await goStores('gap', 'v2', from);
  const [id] = await readdir(join(from, 'snapshots'));
  await editFile(`snapshots/${id}/state.bin`, (bytes) => bytes.fill(0));
  await expect(convert()).rejects.toThrow('expected checksum');
});

it.each<[string, string, number, () => Promise<void>]>([
  ['a meta page', 'v2', 3000, () => editFile('raft.db', (bytes) => bytes.fill(9, 64, 65))],
  ['a page', 'v2', 3000, () => editFile('raft.db', (bytes) => bytes.fill(0, 1 << 18, 1 << 19))],
  ['the end of the file', 'v2', 3000, () => truncate(join(from, 'raft.db'), 1 << 18)],
  ['an entry', 'wal', 3000, () => editFile(SEGMENT, (bytes) => bytes.fill(9, 100, 101))],
  ['a frame', 'wal', 3000, () => editFile(SEGMENT, (bytes) => bytes.fill(0, 32, 40))],
  ['a full segment', 'wal', 7000, () => truncate(join(from, SEGMENT), 1 << 19)],
  ['a segment', 'wal', 3000, () => rm(join(from, SEGMENT))],
  ['the segment list', 'wal', 3000, () => rm(join(from, 'raft/wal-meta.db'))],
])('fails without creating the target when %s is lost in %s', async (_, kind, count, corrupt) => {
  await goStores('fill', kind, from, String(count));
  await corrupt();
  await expect(convert()).rejects.toThrow(CorruptSourceError);
  expect(await readdir(root)).toEqual(['go']);
});

it('rejects an existing target, a target inside the source, and a source with two logs', async () => {
  await goStores('fill', 'v2', from, '10');
  const into = (target: string) => importDirectory(from, target, () => {});
  await expect(into(root)).rejects.toThrow(`the target ${root} already exists`);
  await expect(into(join(from, 'a/b'))).rejects.toThrow('must be outside');
  await goStores('fill', 'wal', from, '10');
  await expect(convert()).rejects.toThrow('expected the data directory of one node');
});

it('prints progress from `quorate import` and exits with code 1 on corruption', async () => {
  await goStores('fill', 'v2', from, '2000');
  const { stdout } = await node(QUORATE, 'import', from, to, '--store', 'wal');
  expect(await readdir(join(to, 'raft'))).toContain('log');
  expect(stdout).toMatch(
    /raft-boltdb\n.*now at entry 1024\ncopied the log up to entry 2000\n.*log: 2000 entries.*\nok: /s,
  );
  await truncate(join(from, 'raft.db'), 1 << 16);
  await expect(node(QUORATE, 'import', from, `${to}2`)).rejects.toMatchObject({ code: 1 });
});

it('rejects a directory with an unrecognized log even if it has a snapshot', async () => {
  await (await startLoad('v1+v1'))();
  await editFile('raft.dat', (bytes) => bytes.fill(0, 16, 20));
  await expect(convert()).rejects.toThrow(/^found no log entries beside/);
});

it.each(['v2', 'wal'])('prints entries that Go wrote to %s with `quorate log`', async (kind) => {
  await goStores('fill', kind, from, '30');
  const { code, out } = await quorate('log', from, '--from', '28', '--json');
  const indexes = JSON.parse(out).entries.map(({ index }: { index: number }) => index);
  expect([code, indexes]).toEqual([0, [28, 29, 30]]);
});
