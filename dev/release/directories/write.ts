/** Writes the fixtures for the version in package.json. Run with `npm run release:fixtures`. */
import { createWriteStream } from 'node:fs';
import { mkdir, mkdtempDisposable, readFile, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGzip } from 'node:zlib';
import { packTar } from 'modern-tar/fs';
import { ROOT } from '../../root.ts';
import { git, RELEASES } from '../history.ts';
import { LINES, LONG_KEY, openRaftNode, openReplica, VALUE } from './content.ts';

const DAY_MS = 24 * 3_600_000;

async function writeRaftNode(data: string, store: 'wal' | 'lmdb'): Promise<void> {
  const node = await openRaftNode(data, store);
  await node.apply(LINES[0]);
  await node.raft.snapshot();
  await node.apply(LINES[1]);
  await node.close();
}

/** Everything is written twice: before a snapshot, and after it. */
async function writeReplica(data: string): Promise<Uint8Array[]> {
  const { replica, maps } = await openReplica(data, { isNew: true });
  const backup: Uint8Array[] = [];
  for (const line of LINES) {
    const lock = await replica.lock(line, { ttl: DAY_MS });
    await replica.apply(line, { lock });
    await replica.once(line, () => {});
    for (const { writer } of maps) {
      await writer.apply({ set: [`token ${line}`, lock.token] });
      await writer.apply({ set: [`value ${line}`, VALUE], ttl: DAY_MS });
      await writer.apply({ set: [`ends ${line}`, 1], ttl: 1000 });
      await writer.apply({ changes: [{ set: [-1.5, line] }, { set: [LONG_KEY, line] }] });
      await writer.apply({ set: ['deleted', 1] });
      await writer.apply({ delete: 'deleted' });
    }
    if (line !== LINES[0]) continue;
    for await (const chunk of await replica.backup()) backup.push(chunk);
    await replica.raft?.snapshot();
  }
  if (!maps.every(({ map }) => map.has(`ends ${LINES[0]}`))) {
    throw new Error(
      'a map entry expired before the fixture was complete: retry on an idle machine',
    );
  }
  // The short timeout closes the replica with its locks still held.
  await replica.close(1);
  return backup;
}

const { version } = JSON.parse(await readFile(join(ROOT, 'package.json'), 'utf8'));
if (git(['tag', '--list', `v${version}`]) !== '') {
  throw new Error(`version ${version} is already released: raise the version in package.json`);
}
await using scratch = await mkdtempDisposable(join(tmpdir(), 'quorate-'));
await writeRaftNode(join(scratch.path, 'wal'), 'wal');
await writeRaftNode(join(scratch.path, 'lmdb'), 'lmdb');
const backup = await writeReplica(join(scratch.path, 'replica'));
const folder = join(ROOT, RELEASES, version);
await mkdir(folder, { recursive: true });
await writeFile(join(folder, 'backup.tar.gz'), backup);
for (const name of ['wal', 'lmdb', 'replica']) {
  const file = createWriteStream(join(folder, `${name}.tar.gz`));
  await pipeline(packTar(join(scratch.path, name)), createGzip({ level: 9 }), file);
}
console.log(`wrote ${folder}`);
