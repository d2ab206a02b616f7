import { execFileSync } from 'node:child_process';
import { createReadStream } from 'node:fs';
import {
  chmod,
  cp,
  lstat,
  mkdir,
  readdir,
  readFile,
  rename,
  rm,
  symlink,
  writeFile,
} from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import { unpackTar } from 'modern-tar/fs';
import { expect, it, onTestFinished } from 'vitest';
import { quorate } from '../../../dev/fixtures/admin/admin-cluster.ts';
import { needs } from '../../../dev/fixtures/needs.ts';
import { temporaryDirectory } from '../../../dev/fixtures/real-world.ts';
import {
  emulateWindows,
  emulateYarnPnP,
} from '../../../dev/fixtures/replica/platform-emulation.ts';
import { ROOT } from '../../../dev/root.ts';
import { NotADataDirectory } from '../../admin/stored/data-paths.ts';
import { importDirectory } from './import.ts';
import { CorruptSourceError } from './source-file.ts';

/** raft/raft.db with the entries 6 and 7, and raft/snapshots, as hashicorp/raft wrote them. */
const GO_SERVER = join(ROOT, 'dev/fixtures/go-server.tar.gz');
const SNAPSHOT = '2-7-1798363152532';

/** Makes a data directory with the log and the snapshots at these paths. */
async function layOut(log = 'raft/raft.db', snapshots = 'raft/snapshots') {
  const root = await temporaryDirectory(onTestFinished);
  const from = join(root, 'go');
  const to = join(root, 'node');
  await pipeline(createReadStream(GO_SERVER), createGunzip(), unpackTar(root));
  for (const [name, path] of Object.entries({ 'raft.db': log, snapshots })) {
    await mkdir(dirname(join(from, path)), { recursive: true });
    await rename(join(root, 'raft', name), join(from, path));
  }
  const convert = async () => {
    await importDirectory(from, to, () => {});
    return readdir(join(to, 'snapshots'));
  };
  return { from, to, snapshot: join(from, snapshots, SNAPSHOT), convert };
}

it.each([
  ['raft.db', 'snapshots'],
  ['raft/raft.db', 'raft/snapshots'],
  ['server/raft/raft.db', 'server/raft/snapshots'],
  ['server/raft/log/raft.db', 'server/raft/snapshots'],
  ['raft/logs.dat', 'state/raft/snapshots'],
])('imports the log in %s with the snapshots in %s', async (log, snapshots) => {
  const { convert } = await layOut(log, snapshots);
  expect(await convert()).toEqual([SNAPSHOT]);
});

it('imports snapshots that are behind a link', async (test) => {
  needs(test, 'symbolic links');
  const { from, convert } = await layOut('raft.db', '../other-disk');
  await symlink(join(from, '../other-disk'), join(from, 'snapshots'));
  expect(await convert()).toEqual([SNAPSHOT]);
});

it('imports on Windows and under Yarn', async (test) => {
  needs(test, '/proc');
  const { convert } = await layOut();
  const { refused } = await emulateWindows();
  emulateYarnPnP();
  expect([await convert(), ...refused]).toEqual([[SNAPSHOT]]);
});

it('ignores a "snapshots" directory with unrelated contents', async () => {
  const { from, convert } = await layOut();
  await mkdir(join(from, 'backups/snapshots/monday'), { recursive: true });
  expect(await convert()).toEqual([SNAPSHOT]);
});

it('rejects a source with two snapshot directories', async () => {
  const { from, snapshot, convert } = await layOut();
  await cp(snapshot, join(from, 'snapshots', SNAPSHOT), { recursive: true });
  await expect(convert()).rejects.toThrow('expected the data directory of one node');
});

it("does not prefer another server's snapshots to an empty snapshot directory", async () => {
  const { from, convert } = await layOut('raft/raft.db', 'old/snapshots');
  await mkdir(join(from, 'raft/snapshots'));
  await expect(convert()).rejects.toThrow('expected the data directory of one node');
});

it('rejects a target next to a BoltDB file before it copies anything', async () => {
  const { from } = await layOut();
  await cp(join(from, 'raft/raft.db'), join(from, 'state.db'));
  const lines: string[] = [];
  const into = (to: string) =>
    importDirectory(join(from, 'raft'), join(from, to), (line) => void lines.push(line));
  await expect(into('node')).rejects.toThrow(/node is next to .*state\.db.*Choose a target/);
  expect(lines).toEqual([]);
  expect((await readdir(from)).sort()).toEqual(['raft', 'state.db']);
  await into('node/data');
  expect(await readdir(join(from, 'node/data/snapshots'))).toEqual([SNAPSHOT]);
});

it('rejects a dangling symbolic link as the target', async (test) => {
  needs(test, 'symbolic links');
  const { from, convert } = await layOut();
  await symlink(join(from, '../missing'), join(from, '../node'));
  await expect(convert()).rejects.toThrow('node already exists');
});

async function simulateVaultSnapshot(snapshot: string): Promise<void> {
  await rm(snapshot, { recursive: true });
  await mkdir(snapshot);
}

it.each<[string, (snapshot: string) => Promise<void>]>([
  ['found no directory "snapshots"', (one) => rm(dirname(one), { recursive: true })],
  ['lacks the entries 1 to 5', (one) => rm(one, { recursive: true })],
  ['found no meta.json and state.bin', simulateVaultSnapshot],
])('does not report missing snapshots as corruption: %s', async (text, change) => {
  const { from, snapshot, convert } = await layOut();
  await change(snapshot);
  const refusal = convert();
  await expect(refusal).rejects.toThrow(NotADataDirectory);
  await expect(refusal).rejects.toThrow(from);
  await expect(refusal).rejects.toThrow(/: pass the directory .*as Vault has/);
  await expect(refusal).rejects.toThrow(text);
});

it.each<[string, (snapshot: string) => Promise<void>]>([
  ['has lost meta.json', (one) => rm(join(one, 'meta.json'))],
  ['has lost state.bin', (one) => rm(join(one, 'state.bin'))],
  ['has modified contents', (one) => writeFile(join(one, 'state.bin'), Buffer.alloc(150))],
])('reports corruption for a snapshot that %s', async (_, change) => {
  const { snapshot, convert } = await layOut();
  await change(snapshot);
  await expect(convert()).rejects.toThrow(CorruptSourceError);
});

it('copies only the contents of meta.json and state.bin, into private files', async (test) => {
  needs(test, 'Unix');
  const { from, snapshot, convert } = await layOut();
  await writeFile(join(snapshot, 'extra'), '');
  await chmod(join(snapshot, 'state.bin'), 0o4755);
  await convert();
  const to = join(from, '../node');
  const copied = await readdir(join(to, 'snapshots', SNAPSHOT));
  expect(copied.sort()).toEqual(['meta.json', 'state.bin']);
  for (const name of ['.', ...(await readdir(to, { recursive: true }))]) {
    const stats = await lstat(join(to, name));
    // A directory may inherit the set-group-ID bit.
    if (stats.isDirectory()) expect(stats.mode & 0o777, name).toBe(0o700);
    else expect(stats.mode & 0o7777, name).toBe(0o600);
  }
});

it.for(['meta.json', 'state.bin'])('refuses a symbolic link as %s', async (name, test) => {
  needs(test, 'symbolic links');
  const { from, snapshot, convert } = await layOut();
  await rename(join(snapshot, name), join(from, 'moved'));
  await symlink(join(from, 'moved'), join(snapshot, name));
  await expect(convert()).rejects.toThrow(`${name} is not a regular file`);
});

it('refuses a named pipe in a snapshot instead of waiting for a writer', async (test) => {
  needs(test, 'mkfifo');
  const { snapshot, convert } = await layOut();
  await rm(join(snapshot, 'state.bin'));
  execFileSync('mkfifo', [join(snapshot, 'state.bin')]);
  await expect(convert()).rejects.toThrow('state.bin is not a regular file');
});

/** Adds the snapshot that a Persist method leaves if it writes nothing. */
async function addEmptySnapshot(existing: string, index: number): Promise<void> {
  const meta = JSON.parse(await readFile(join(existing, 'meta.json'), 'utf8'));
  const empty = {
    ...meta,
    ID: `2-${index}-1798363159999`,
    Index: index,
    Size: 0,
    CRC: 'AAAAAAAAAAA=',
  };
  const path = join(dirname(existing), empty.ID);
  await mkdir(path);
  await writeFile(join(path, 'meta.json'), JSON.stringify(empty));
  await writeFile(join(path, 'state.bin'), '');
}

it('refuses an empty newest snapshot unless it is allowed, and leaves no target', async () => {
  const { from, to, snapshot } = await layOut();
  await addEmptySnapshot(snapshot, 7);
  const before = await readdir(dirname(to));
  expect(await quorate('import', from, to)).toMatchObject({
    code: 2,
    err: expect.stringMatching(/is empty.*own database is not copied.*--allow-empty-snapshot/),
  });
  expect(await readdir(dirname(to))).toEqual(before);
  expect((await quorate('import', from, to, '--allow-empty-snapshot')).code).toBe(0);
});

it('accepts an empty snapshot that precedes a complete one', async () => {
  const { snapshot, convert } = await layOut();
  await addEmptySnapshot(snapshot, 6);
  expect(await convert()).toContain(SNAPSHOT);
});
