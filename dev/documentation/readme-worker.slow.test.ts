import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { userDirectory } from '../processes/cluster/user-directory.ts';
import { readCodeBlocks } from './page-service.ts';
import { runNode } from './worker-guide-project.ts';

/** Appended to the FSM's module. It records what the worker thread persists. */
const SPY = `
  import { writeFileSync } from 'node:fs';
  import { isMainThread } from 'node:worker_threads';
  const record = (total) => isMainThread || writeFileSync('built', String(total));
`;

it('builds a snapshot of the counter in examples/README.md in a worker thread', async () => {
  const [module = '', main = ''] = readCodeBlocks('examples/README.md', 'js');
  const cwd = userDirectory();
  onTestFinished(() => rm(cwd, { recursive: true, force: true }));
  const spying = module.replace('const state =', 'record(this.total); $&') + SPY;
  await writeFile(join(cwd, 'counter-fsm.mjs'), spying);
  await writeFile(join(cwd, 'main.mjs'), main);
  expect(await runNode(cwd, ['main.mjs'])).toBe('total: 5\n');
  expect(await readFile(join(cwd, 'built'), 'utf8')).toBe('5');
});
