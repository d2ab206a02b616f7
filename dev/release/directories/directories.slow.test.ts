import { createReadStream, readdirSync, readFileSync } from 'node:fs';
import { endianness } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import { unpackTar } from 'modern-tar/fs';
import { restoreReplica } from 'quorate/replica';
import { describe, expect, it, type TestContext } from 'vitest';
import { temporaryDirectory } from '../../fixtures/real-world.ts';
import { waitFor } from '../../processes/cluster/wait.ts';
import { ROOT } from '../../root.ts';
import { RELEASES } from '../history.ts';
import { LINES, LONG_KEY, openRaftNode, openReplica, VALUE } from './content.ts';

const releases = readdirSync(join(ROOT, RELEASES));

/** Extracts a fixture. LMDB files are portable across page sizes, but not across byte orders. */
async function unpack(context: TestContext, file: string): Promise<string> {
  context.skip(endianness() !== 'LE', 'needs a little-endian machine');
  const data = await temporaryDirectory(context.onTestFinished);
  await pipeline(createReadStream(file), createGunzip(), unpackTar(data));
  return data;
}

/** Checks the fixture's data for each line in `written`, then that new writes survive a restart. */
async function checkReplica(data: string, written: readonly string[], hasLocks: boolean) {
  const { replica, lines, maps } = await openReplica(data);
  await using _ = replica;
  expect(lines).toEqual(written);
  const { held } = await replica.locks.query();
  expect(held.map(({ name }) => name)).toEqual(hasLocks ? written : []);
  const newToken = await replica.locks.request('new', ({ token }) => token);
  for (const line of written) {
    expect(await replica.once(line, () => 'ran again')).toBeUndefined();
    for (const { map, writer } of maps) {
      expect(map.get(`value ${line}`)).toEqual(VALUE);
      const token = Number(map.get(`token ${line}`));
      expect(newToken).toBeGreaterThan(token);
      const fenced = writer.apply({ set: ['fenced', 1] }, { lock: token });
      if (hasLocks) await fenced;
      else await expect(fenced).rejects.toMatchObject({ cause: { code: 'ERR_LOCK_LOST' } });
    }
  }
  for (const { map, writer } of maps) {
    const last = written.at(-1);
    expect([map.get(-1.5), map.get(LONG_KEY), map.has('deleted')]).toEqual([last, last, false]);
    await writer.apply({ set: ['new', 1] });
    expect(map.revision('new')).toBeGreaterThan(map.revision(LONG_KEY));
    await waitFor('expiry', () => map.list({ prefix: 'ends ' }).length === 0);
    expect(map.list({ prefix: 'value ' })).toHaveLength(written.length);
  }
  await replica.raft?.snapshot();
  await replica.apply('new');
  await replica.close();

  const again = await openReplica(data);
  await using __ = again.replica;
  expect(again.lines).toEqual([...written, 'new']);
  expect(again.maps.map(({ map }) => map.get('new'))).toEqual([1, 1]);
}

it('has fixtures for the version in package.json (run "npm run release:fixtures")', () => {
  const { version } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
  expect(releases).toContain(version);
});

// These run concurrently, because each waits one second for the copied directory's lock holder.
describe.for(releases)('data written by release %s', (release) => {
  const file = (name: string): string => join(ROOT, RELEASES, release, `${name}.tar.gz`);

  it.concurrent.for(['wal', 'lmdb'] as const)(
    'resumes a Raft node on %s',
    async (store, context) => {
      const data = await unpack(context, file(store));
      for (const added of [[], ['new']]) {
        const node = await openRaftNode(data, store);
        try {
          expect(node.lines).toEqual([...LINES, ...added]);
          await node.raft.snapshot();
          await node.apply('new');
        } finally {
          await node.close();
        }
      }
    },
  );

  it.concurrent('resumes a replica with its in-memory map, durable map, locks and jobs', async (context) => {
    await checkReplica(await unpack(context, file('replica')), LINES, true);
  });

  it.concurrent('restores a backup and accepts new writes', async ({ onTestFinished }) => {
    const data = await temporaryDirectory(onTestFinished);
    await restoreReplica({ backup: file('backup'), data });
    await checkReplica(data, [LINES[0]], false);
  });
});
