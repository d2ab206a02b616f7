/** Runs the example of `docs/guides/worker-snapshots.md` against the installed package. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { mkdtemp, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';

const run = promisify(execFile);

const EXAMPLE = 'node_modules/quorate/examples/worker-snapshots';

/** Generous, because it only guards against hangs. */
const TIMEOUT_MS = 120_000;

/** The consumer project must have this package installed. */
export const TSX_PACKAGE = 'tsx@4.23.16';

const RUNNER_ARGUMENTS = {
  Node: ['main.mjs'],
  tsx: ['../node_modules/tsx/dist/cli.mjs', 'main.mjs'],
  Vitest: [
    resolve('node_modules/vitest/vitest.mjs'),
    'run',
    '--globals',
    '--disableConsoleIntercept',
    '--testTimeout=0',
  ],
};

interface Setup {
  readonly runner: keyof typeof RUNNER_ARGUMENTS;
  readonly language: 'JavaScript' | 'TypeScript';
  readonly packageType: 'module' | 'commonjs';
}

export const WORKER_GUIDE_SETUPS: readonly Setup[] = [
  { runner: 'Node', language: 'JavaScript', packageType: 'module' },
  { runner: 'tsx', language: 'JavaScript', packageType: 'module' },
  { runner: 'Vitest', language: 'JavaScript', packageType: 'module' },
  { runner: 'tsx', language: 'TypeScript', packageType: 'module' },
  { runner: 'tsx', language: 'TypeScript', packageType: 'commonjs' },
  { runner: 'Vitest', language: 'TypeScript', packageType: 'module' },
  { runner: 'Vitest', language: 'TypeScript', packageType: 'commonjs' },
];

/** Node's type stripping supports neither this import of `base.ts` nor the parameter property. */
const TYPESCRIPT_MODULE = `
  import createInventory from './base.js';

  class Options {
    constructor(readonly gzipLevel: number) {}
  }

  export default ({ gzipLevel }: Options) => createInventory(new Options(gzipLevel));
`;

function replaceRequired(source: string, text: string, replacement: string): string {
  assert.ok(source.includes(text), `the guide's example does not contain ${text}`);
  return source.replace(text, replacement);
}

function exampleFiles(
  read: (name: string) => string,
  language: Setup['language'],
): Record<string, string> {
  // Verification would encode on the main thread, which the next change forbids.
  const main = replaceRequired(
    read('main.js'),
    'gzipLevel: 1 }',
    'gzipLevel: 1 }, { verify: false }',
  );
  const inventory = replaceRequired(
    read('inventory.js'),
    'snapshot() {',
    `snapshot() {
      if (process.getBuiltinModule('node:worker_threads').isMainThread) {
        throw new Error('the snapshot fell back to the main thread');
      }`,
  );
  if (language === 'JavaScript') return { 'main.mjs': main, 'inventory.js': inventory };
  return {
    'main.mjs': replaceRequired(main, './inventory.js', './inventory-loader.mjs'),
    'inventory-loader.mjs': read('inventory-loader.mjs'),
    'inventory.ts': TYPESCRIPT_MODULE,
    'base.ts': inventory,
  };
}

/** Runs the example twice, so that the second snapshot is built on top of the first. */
export async function checkWorkerGuide(consumerFolder: string, setup: Setup): Promise<void> {
  const read = (name: string) => readFileSync(join(consumerFolder, EXAMPLE, name), 'utf8');
  const files = {
    ...exampleFiles(read, setup.language),
    'bootstrap.mjs': read('bootstrap.js'),
    'package.json': JSON.stringify({ type: setup.packageType }),
    'vitest.config.mjs': 'export default {};',
    'main.test.mjs': "it('runs the example', () => import('./main.mjs'));",
  };
  const cwd = await mkdtemp(join(consumerFolder, 'worker-guide-'));
  for (const [name, text] of Object.entries(files)) await writeFile(join(cwd, name), text);

  const env = { ...process.env, FORCE_COLOR: undefined, NO_COLOR: '1' };
  const options = { cwd, env, timeout: TIMEOUT_MS };
  await run(process.execPath, ['bootstrap.mjs'], options);
  for (const expected of [/^5$/m, /^10$/m]) {
    const { stdout } = await run(process.execPath, RUNNER_ARGUMENTS[setup.runner], options);
    assert.match(stdout, expected);
  }
}
