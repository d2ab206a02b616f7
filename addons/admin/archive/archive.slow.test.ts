import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { readdir, readFile, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { constants, gunzipSync, gzipSync } from 'node:zlib';
import { expect, it, onTestFinished } from 'vitest';
import { needs } from '../../../dev/fixtures/needs.ts';
import { transfer } from '../../../dev/fixtures/ownership.ts';
import { temporaryDirectory } from '../../../dev/fixtures/real-world.ts';
import { Configuration } from '../../../raft/configuration.ts';
import { type Backup, readArchive, writeArchive } from './archive.ts';
import { writeArchiveFile } from './archive-file.ts';

const STATE = Buffer.from('the state');
const meta = {
  version: 1,
  id: '2-7-1',
  index: 7,
  term: 2,
  peers: null,
  size: STATE.length,
  configuration: new Configuration(),
  configurationIndex: 0,
  clusterID: '0123456789abcdef',
};
const info = { meta, cluster: 'orders', time: new Date('2026-12-26T10:00:00Z') };
const expectedBackup = { ...info, state: STATE };

async function* streamOf(...chunks: Uint8Array[]): AsyncGenerator<Uint8Array> {
  yield* chunks;
}
const archive = (state = STATE) => writeArchive({ ...info, state: streamOf(state) });
const load = async (backup: Backup) => ({ ...backup, state: await buffer(backup.state) });
const read = (bytes: Uint8Array) => readArchive(streamOf(bytes), load);

/** Unpacks an archive and returns a function that runs shell commands in its directory. */
async function unpackArchive(): Promise<(command: string) => Buffer> {
  const cwd = await temporaryDirectory(onTestFinished);
  const run = (command: string) => execFileSync('sh', ['-c', command], { cwd });
  await writeArchiveFile(join(cwd, 'ours'), archive());
  expect((await stat(join(cwd, 'ours'))).mode & 0o777).toBe(0o600);
  const checked = run('tar -xzf ours && sha256sum -c SHA256SUMS').toString();
  expect(checked).toBe('meta.json: OK\nstate.bin: OK\n');
  return run;
}

/** Yields the first bytes of an archive, then stalls. */
async function* stalledArchive(tar: Uint8Array): AsyncGenerator<Uint8Array> {
  yield gzipSync(tar, { finishFlush: constants.Z_SYNC_FLUSH });
  await new Promise(() => {});
}

it.for([
  '--format=ustar meta.json state.bin SHA256SUMS',
  '--format=gnu SHA256SUMS meta.json state.bin',
  '--format=pax ./meta.json ./state.bin ./SHA256SUMS',
  // Extra files, like Vault's seal or those that tar adds on macOS.
  'ours meta.json state.bin SHA256SUMS ours',
])('reads an archive that the system tar unpacked and repacked with %s', async (files, context) => {
  needs(context, 'Unix', 'GNU tar');
  const run = await unpackArchive();
  expect(await read(run(`tar -czf - ${files}`))).toEqual(expectedBackup);
});

it.for([
  ['tar -cf - state.bin meta.json SHA256SUMS', 'without meta.json followed by state.bin'],
  ['tar -cf - meta.json state.bin SHA256SUMS state.bin', 'a second state.bin'],
  ['tar -cf - meta.json state.bin', 'checksum mismatch'],
  [
    'tar -cf - meta.json state.bin SHA256SUMS ours | head -c 3600',
    'a truncated or corrupt tar.gz file',
  ],
  ['tar -cf - meta.json state.bin SHA256SUMS; echo more', 'a truncated or corrupt tar.gz file'],
] as const)('rejects the output of %s', async ([command, message], context) => {
  needs(context, 'Unix', 'GNU tar');
  const run = await unpackArchive();
  await expect(read(gzipSync(run(command)))).rejects.toThrow(message);
});

it.for([8 ** 11 - 1, 8 ** 11, 2 ** 40 + 1])(
  'supports a state of %d bytes',
  async (size, context) => {
    needs(context, 'Unix', 'GNU tar');
    const run = await unpackArchive();
    const sizeIn = (tar: Uint8Array) =>
      readArchive(stalledArchive(tar), async ({ meta }) => meta.size);
    async function* endless(): AsyncGenerator<Uint8Array> {
      for (;;) yield randomBytes(2 ** 16);
    }
    const chunks: Uint8Array[] = [];
    for await (const chunk of writeArchive({
      ...info,
      meta: { ...meta, size },
      state: endless(),
    })) {
      if (chunks.push(chunk) === 3) break;
    }
    const input = gunzipSync(Buffer.concat(chunks), { finishFlush: constants.Z_SYNC_FLUSH });
    expect(await sizeIn(input)).toBe(size);
    const listed = execFileSync('sh', ['-c', 'tar -tvf - 2>&1 || true'], { input });
    expect(listed.toString()).toContain(` ${size} `);

    run(`sed -i 's/"Size":9/"Size":${size}/' meta.json && truncate -s ${size} state.bin`);
    for (const format of ['gnu', 'pax']) {
      const tar = run(`tar --format=${format} -cf - meta.json state.bin | head -c 8192`);
      expect(await sizeIn(tar)).toBe(size);
    }
  },
);

it.each(['0', 'x', 'g', 'L'])(
  'rejects an oversized tar entry of type %s without reading it',
  async (type) => {
    const header = gunzipSync(await buffer(archive())).subarray(0, 512);
    header.write('77777777777', 124);
    header.write(`        ${type}`, 148);
    header.write(header.reduce((sum, byte) => sum + byte).toString(8), 148);
    const expected = type === '0' ? 'a meta.json of 8589934591 bytes' : 'exceeds maximum size';
    await expect(readArchive(stalledArchive(header), load)).rejects.toThrow(expected);
  },
);

it('reads an archive that was decompressed, and still detects damage to it', async () => {
  const tar = gunzipSync(await buffer(archive()));
  expect(await read(tar)).toEqual(expectedBackup);
  const bytewise = streamOf(new Uint8Array(), ...Array.from(tar, (byte) => Uint8Array.of(byte)));
  expect(await readArchive(bytewise, load)).toEqual(expectedBackup);
  const changed = Buffer.from(tar.toString('latin1').replace('the state', 'The state'), 'latin1');
  for (const bytes of [changed, tar.subarray(0, 1540), Buffer.from('<html>'), Buffer.alloc(0)]) {
    await expect(read(bytes)).rejects.toMatchObject({ code: 'ERR_INVALID_BACKUP' });
  }
});

it('propagates an error that precedes the first byte', async () => {
  const error = new Error('ENOENT');
  const missing = { [Symbol.asyncIterator]: () => ({ next: () => Promise.reject(error) }) };
  await expect(readArchive(missing, load)).rejects.toBe(error);
});

it('propagates a source error instead of reporting corruption', async () => {
  const error = new Error('EIO');
  async function* failing(): AsyncGenerator<Uint8Array> {
    yield (await buffer(archive())).subarray(0, -20);
    throw error;
  }
  await expect(readArchive(failing(), load)).rejects.toBe(error);
});

it('rejects an archive truncated at any offset', async () => {
  const bytes = await buffer(archive());
  for (let length = bytes.length - 1; length >= 0; length -= 7) {
    await expect(read(bytes.subarray(0, length))).rejects.toMatchObject({
      code: 'ERR_INVALID_BACKUP',
    });
  }
});

it.each([
  ['the state', 'The state', 'state.bin with a checksum mismatch'],
  ['orders', 'Orders', 'meta.json with a checksum mismatch'],
  ['"Size":9', '"Size":8', 'of 9 bytes instead of 8'],
  ['state.bin', 'State.bin', 'a truncated or corrupt tar.gz file'],
])(
  'rejects an archive in which %s was changed to %s before compression',
  async (from, to, message) => {
    const tar = gunzipSync(await buffer(archive())).toString('latin1');
    const changed = gzipSync(Buffer.from(tar.replace(from, to), 'latin1'));
    await expect(read(changed)).rejects.toThrow(message);
  },
);

it('leaves the existing file intact if the write fails or the archive is truncated', async () => {
  const directory = await temporaryDirectory(onTestFinished);
  const path = join(directory, 'backup');
  await writeFile(path, 'older');
  const half = streamOf((await buffer(archive())).subarray(0, 100));
  await expect(writeArchiveFile(path, half)).rejects.toThrow('expected a valid backup');
  await expect(writeArchiveFile(path, archive(STATE.subarray(1)))).rejects.toThrow(
    '9 bytes, got 8',
  );
  await expect(writeArchiveFile(path, archive(Buffer.alloc(10)))).rejects.toThrow('got 10');
  expect([await readdir(directory), await readFile(path, 'utf8')]).toEqual([['backup'], 'older']);
});

it('yields chunks that the caller can transfer', async () => {
  const chunks: Uint8Array[] = [];
  for await (const chunk of archive()) {
    chunks.push(Uint8Array.from(chunk));
    transfer(chunk);
  }
  expect(await read(Buffer.concat(chunks))).toMatchObject({ state: STATE });
});
