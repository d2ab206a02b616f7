import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { userDirectory } from '../processes/cluster/user-directory.ts';
import { ROOT } from '../root.ts';
import { readCodeBlocks } from './page-service.ts';
import { type Example, transpileExample, typeErrors } from './programs.ts';
import { runNode } from './worker-guide-project.ts';

const PAGE = 'README.md';
const COUNTER_CLASS = /^class Counter.*?^}$/ms;

function exampleOf(text: string): Example {
  return { name: PAGE, document: PAGE, text, output: undefined };
}

it("builds a snapshot of the README's counter in a worker thread", async () => {
  const [program = ''] = readCodeBlocks(PAGE, 'ts');
  const [snippet = ''] = readCodeBlocks(PAGE, 'ts').filter((text) =>
    text.includes('withSnapshotWorker'),
  );
  const module = `
    import { writeFileSync } from 'node:fs';
    import { text } from 'node:stream/consumers';
    import { isMainThread } from 'node:worker_threads';
    ${COUNTER_CLASS.exec(program)?.[0]}
    ${/export default .*/.exec(snippet)?.[0]}
  `.replace('const state =', "if (!isMainThread) writeFileSync('built', String(this.total)); $&");
  const main = program
    .replace(/^import { text }.*$/m, '')
    .replace(COUNTER_CLASS, snippet)
    .replace('counter = new Counter()', 'counter = await newCounter()');
  expect(typeErrors(ROOT, [exampleOf(main)])).toEqual([]);

  const cwd = userDirectory();
  onTestFinished(() => rm(cwd, { recursive: true, force: true }));
  await writeFile(join(cwd, 'counter-fsm.mjs'), transpileExample(exampleOf(module)));
  await writeFile(join(cwd, 'counter.mjs'), transpileExample(exampleOf(main)));
  expect(await runNode(cwd, ['counter.mjs'])).toBe(readCodeBlocks(PAGE, 'text')[0]);
  expect(await readFile(join(cwd, 'built'), 'utf8')).toBe('5');
});
