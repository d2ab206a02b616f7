import { spawnSync } from 'node:child_process';
import { chmod, mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { bundleProgram } from '../dev/fixtures/bundled-program.ts';
import { needs } from '../dev/fixtures/needs.ts';
import { temporaryDirectory } from '../dev/fixtures/real-world.ts';

const NO_CAPABILITIES = ['--inh-caps=-all', '--bounding-set=-all'];

const PROGRAM = `
import { throws } from 'node:assert';
import { readdirSync } from 'node:fs';
import { newFileSnapshotStore } from './snapshot/file/new-file-snapshot-store.ts';
import { newLMDBStore } from './store/lmdb/index.ts';

const [parent, made] = process.argv.slice(2);
throws(() => readdirSync(parent), { code: 'EACCES' });
for (const path of [made, parent + '/new']) {
  await newFileSnapshotStore(path, 1);
  await (await newLMDBStore({ path })).close();
}
console.log('opened');
`;

const program = await bundleProgram(PROGRAM);
const directory = await temporaryDirectory(afterAll);
beforeAll(async () => {
  await mkdir(join(directory, 'parent', 'made'), { recursive: true });
});
afterAll(() => chmod(join(directory, 'parent'), 0o700));

it('opens stores under a directory with execute but no read permission', async (context) => {
  needs(context, 'Unix');
  const isRoot = process.getuid?.() === 0;
  if (isRoot) needs(context, 'setpriv');
  const parent = join(directory, 'parent');
  await chmod(parent, 0o300);
  const args = [program, parent, join(parent, 'made')];
  // Root bypasses directory permissions, so drop its capabilities. Switching to another user
  // instead would lose access to a checkout in a private directory such as /root.
  const { stdout, stderr } = isRoot
    ? spawnSync('setpriv', [...NO_CAPABILITIES, process.execPath, ...args], { encoding: 'utf8' })
    : spawnSync(process.execPath, args, { encoding: 'utf8' });
  expect([stdout, stderr]).toEqual(['opened\n', '']);
});
