import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { type BuildOptions, build } from 'esbuild';
import { beforeEach, expect, it } from 'vitest';
import { temporaryDirectory } from '../fixtures/real-world.ts';
import { readText } from '../lint/source-tree.ts';
import { ROOT } from '../root.ts';

/** Exercises each feature that needs the package's files on disk, and prints the outcome. */
const PROGRAM = `
  import { durableMap, startReplica } from 'quorate/replica';
  import { newFileSnapshotStore } from 'quorate/snapshot';
  import { withSnapshotWorker } from 'quorate/worker';
  const place = { cluster: 'c', id: 'a', peers: { a: '127.0.0.1:1' }, listen: '127.0.0.1:0' };
  const fsm = 'data:text/javascript,export default () => ({ apply() {}, snapshot() {}, restore() {} })';
  const uses = [
    async () => (await startReplica({ ...place, data: 'data', machine: durableMap('data/map') })).close(),
    () => newFileSnapshotStore('data', 1),
    () => withSnapshotWorker(fsm),
  ];
  (async () => {
    for (const use of uses) console.log(await use().then(() => 'ok', (it) => it.code + ': ' + it.message));
  })();
`;

let cwd: string;

beforeEach(async ({ onTestFinished }) => {
  cwd = await temporaryDirectory(onTestFinished);
  mkdirSync(join(cwd, 'node_modules'));
  symlinkSync(ROOT, join(cwd, 'node_modules/quorate'), 'junction');
});

async function bundleAndRun(options: BuildOptions, ...flags: string[]): Promise<string[]> {
  const outfile = join(cwd, options.format === 'esm' ? 'out.mjs' : 'out.cjs');
  const stdin = { contents: PROGRAM, resolveDir: cwd };
  await build({ stdin, outfile, bundle: true, platform: 'node', logLevel: 'error', ...options });
  const result = spawnSync(process.execPath, [...flags, outfile], { cwd, encoding: 'utf8' });
  expect(result.status, result.stderr).toBe(0);
  return result.stdout.trim().split('\n');
}

it('bundles every entry point without warnings', async () => {
  const { exports } = JSON.parse(readText('package.json'));
  const entryPoints = Object.keys(exports).map((path) => path.replace('.', 'quorate'));
  const { warnings } = await build({
    absWorkingDir: cwd,
    entryPoints,
    bundle: true,
    splitting: true,
    platform: 'node',
    format: 'esm',
    external: ['lmdb', 'piscina', 'pino'],
    outdir: 'out',
    write: false,
    logLevel: 'silent',
  });
  expect(warnings.map(({ text }) => text)).toEqual([]);
});

it('runs a bundled service when quorate is marked external', async () => {
  expect(await bundleAndRun({ external: ['quorate'] })).toEqual(['ok', 'ok', 'ok']);
});

// Without the check, a bundle with lmdb external would start and fail only on a large snapshot.
it.each<BuildOptions>([{ format: 'cjs' }, { format: 'esm' }, { external: ['lmdb', 'piscina'] }])(
  'suggests --external and writes no data when quorate is bundled with %j',
  async (options) => {
    expect(await bundleAndRun(options)).toEqual([
      expect.stringMatching(/^ERR_UNSUPPORTED_PLATFORM: .*--external:quorate/),
      expect.stringMatching(/^ERR_UNSUPPORTED_PLATFORM: .*--external:quorate/),
      expect.stringMatching(/^ERR_UNSUPPORTED_PLATFORM: .*--external:quorate/),
    ]);
    expect(existsSync(join(cwd, 'data'))).toBe(false);
  },
);

it('rejects the Node.js permission model regardless of the permissions granted', async () => {
  const isStable = process.allowedNodeEnvironmentFlags.has('--permission');
  const allowed = ['fs-read=*', 'fs-write=*', 'addons', 'worker'].map((it) => `--allow-${it}`);
  const flags = [isStable ? '--permission' : '--experimental-permission', ...allowed];
  const [replica, snapshots] = await bundleAndRun({ external: ['quorate'] }, ...flags);
  expect(replica).toMatch(/^ERR_UNSUPPORTED_PLATFORM: .*--permission/);
  expect(snapshots).toBe(replica);
  expect(existsSync(join(cwd, 'data'))).toBe(false);
});
