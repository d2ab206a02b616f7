import { execFileSync } from 'node:child_process';
import { readdir, readFile, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { gunzipSync, gzipSync } from 'node:zlib';
import { expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { Configuration } from '../../raft/configuration.ts';
import { readArchive, writeArchive } from './archive.ts';
import { readArchiveFile, writeArchiveFile } from './archive-file.ts';
import type { Backup } from './backup.ts';
import { TarReader, tarEnd, tarHeader, tarPadding } from './tar.ts';

const STATE = Buffer.from('the state');
const meta = {
  ...{ version: 1, id: '2-7-1', index: 7, term: 2, peers: null, size: STATE.length },
  ...{ configuration: new Configuration(), configurationIndex: 0, clusterID: '0123456789abcdef' },
};
const info = { meta, cluster: 'orders', time: new Date('2026-12-26T10:00:00Z') };
const whole = { ...info, state: STATE };

async function* streamOf(...chunks: Uint8Array[]): AsyncGenerator<Uint8Array> {
  yield* chunks;
}
const archive = (state = STATE) => writeArchive({ ...info, state: streamOf(state) });
const load = async (backup: Backup) => ({ ...backup, state: await buffer(backup.state) });
const read = (bytes: Uint8Array) => readArchive(streamOf(bytes), load);

it("the system's tar and sha256sum accept an archive, and what tar packs is read", async () => {
  const cwd = await temporaryDirectory(onTestFinished);
  const run = (command: string) => execFileSync('sh', ['-c', command], { cwd }).toString();
  await writeArchiveFile(join(cwd, 'ours'), archive());
  expect((await stat(join(cwd, 'ours'))).mode & 0o777).toBe(0o600);
  expect(run('tar -xzf ours && sha256sum -c SHA256SUMS')).toBe('meta.json: OK\nstate.bin: OK\n');
  run('tar --format=ustar -czf theirs meta.json state.bin SHA256SUMS');
  expect(await readArchiveFile(join(cwd, 'theirs'), load)).toEqual(whole);
});

it.each([8 ** 11 - 1, 8 ** 11, 2 ** 40 + 1])('a header has a size of %d bytes', async (size) => {
  const input = tarHeader('state.bin', size, info.time);
  expect(await new TarReader(streamOf(input)).header('state.bin')).toBe(size);
  const listed = execFileSync('sh', ['-c', 'tar -tvf - 2>&1 || true'], { input });
  expect(listed.toString()).toContain(` ${size} `);
});

it('further files are skipped, as the seal of Vault, unless they are cut or damaged', async () => {
  const files = gunzipSync(await buffer(archive())).subarray(0, -tarEnd().length);
  const header = tarHeader('SHA256SUMS.sealed', 600, info.time);
  const seal = [header, Buffer.alloc(600, 7), tarPadding(600)];
  const readWith = (...rest: Uint8Array[]) => read(gzipSync(Buffer.concat([files, ...rest])));
  expect(await readWith(...seal, tarEnd())).toEqual(whole);
  expect(await readWith(...seal, ...seal, tarEnd())).toEqual(whole);
  await expect(readWith(header, Buffer.alloc(100))).rejects.toThrow('one that ends early');
  await expect(readWith(...seal.slice(1), tarEnd())).rejects.toThrow('bytes after its last file');
  await expect(readWith(...seal, tarEnd(), header)).rejects.toThrow('bytes after its last file');
});

it('an archive that is cut anywhere is refused', async () => {
  const bytes = await buffer(archive());
  for (let length = bytes.length - 1; length >= 0; length -= 7) {
    await expect(read(bytes.subarray(0, length))).rejects.toMatchObject({ code: 'ERR_BAD_BACKUP' });
  }
});

it.each([
  ['the state', 'The state', 'state.bin with a wrong checksum'],
  ['orders', 'Orders', 'meta.json with a wrong checksum'],
  ['"Size":9', '"Size":8', 'of 9 bytes in place of 8'],
  ['state.bin', 'State.bin', 'no header for state.bin'],
])('an archive is refused in which %s became %s before gzip', async (from, to, message) => {
  const tar = gunzipSync(await buffer(archive())).toString('latin1');
  const changed = gzipSync(Buffer.from(tar.replace(from, to), 'latin1'));
  await expect(read(changed)).rejects.toThrow(message);
});

it('a write that fails, or gets half an archive, leaves the file as it was', async () => {
  const directory = await temporaryDirectory(onTestFinished);
  const path = join(directory, 'backup');
  await writeFile(path, 'older');
  const half = streamOf((await buffer(archive())).subarray(0, 100));
  await expect(writeArchiveFile(path, half)).rejects.toThrow('expected a whole backup');
  await expect(writeArchiveFile(path, archive(STATE.subarray(1)))).rejects.toThrow(
    '9 bytes, got 8',
  );
  expect([await readdir(directory), await readFile(path, 'utf8')]).toEqual([['backup'], 'older']);
});
