import { spawnSync } from 'node:child_process';
import { chmod, mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { bundleProgram } from '../../../dev/fixtures/bundled-program.ts';
import { needs } from '../../../dev/fixtures/needs.ts';
import { temporaryDirectory } from '../../../dev/fixtures/real-world.ts';
import { wrapError } from '../../../raft/errors.ts';
import { recordStartupFailure } from '../../../store/failure-file.ts';
import { newLMDBStore } from '../../../store/lmdb/index.ts';
import { directoryFinding } from './directory.ts';

const NO_CAPABILITIES = ['--inh-caps=-all', '--bounding-set=-all'];

const program = await bundleProgram(`
import { directoryFinding } from './addons/cli/status/directory.ts';
console.log((await directoryFinding(process.argv[2])).cause);
`);

async function dataDirectory(): Promise<string> {
  const data = await temporaryDirectory(onTestFinished);
  await mkdir(join(data, 'snapshots'));
  await (await newLMDBStore(join(data, 'raft'))).close();
  return data;
}

it.each(['ERR_SNAPSHOT_PATH', 'ERR_STORE_READ'] as const)(
  'advises chown for a recorded %s that a permission error caused',
  async (code) => {
    const data = await dataDirectory();
    const denied = new Error("EACCES: permission denied, open '/data/file'");
    await recordStartupFailure(join(data, 'raft'), wrapError(code, 'cannot read', denied));
    expect(await directoryFinding(data)).toMatchObject({
      code: 'permission-denied',
      cause: expect.stringContaining(denied.message),
      advice: [expect.stringContaining('chown -R'), expect.stringContaining('otherwise')],
    });
  },
);

it.for(['raft', 'raft/owner', 'raft/failure'])(
  'names an inaccessible %s, which keeps the server from recording its failure',
  async (name, context) => {
    needs(context, 'Unix');
    const isRoot = process.getuid?.() === 0;
    if (isRoot) needs(context, 'setpriv');
    const data = await dataDirectory();
    const path = join(data, name);
    await chmod(path, 0);
    // Root bypasses permissions unless it drops its capabilities.
    const { stdout, stderr } = isRoot
      ? spawnSync('setpriv', [...NO_CAPABILITIES, process.execPath, program, data])
      : spawnSync(process.execPath, [program, data]);
    await chmod(path, 0o700);
    expect(String(stderr)).toBe('');
    expect(String(stdout)).toContain(path);
    expect(String(stdout)).toContain('EACCES');
  },
);
