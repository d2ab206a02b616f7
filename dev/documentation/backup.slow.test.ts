import { execFile } from 'node:child_process';
import { readdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { readText } from '../lint/source-tree.ts';
import { buildFirst } from '../processes/cluster/program.ts';
import { userDirectory } from '../processes/cluster/user-directory.ts';
import { codeBlocks } from './code-blocks.ts';
import { elsewhere } from './terminals.ts';

const PAGE = 'docs/backup.md';
const NPX =
  'npx() { shift 2; node node_modules/quorate/dist/bundle/operator/command/main.js "$@"; }';
const blocks = codeBlocks(PAGE, readText(PAGE));
const textsOf = (wanted: string): string[] =>
  blocks.filter(({ language }) => language === wanted).map(({ text }) => text);
/** Without the cluster's ID, the index and the time. */
const formOf = (text = ''): string => text.replace(/\w{16}|entry \d+|\S+Z/g, '_');

let cwd = '';
let printed = '';
async function run(script: string): Promise<string> {
  return (await promisify(execFile)('sh', ['-ec', `${NPX}\n${script}`], { cwd })).stdout;
}

beforeAll(buildFirst);
beforeAll(async () => {
  cwd = userDirectory();
  for (const text of await elsewhere(textsOf('js'), cwd)) {
    await writeFile(join(cwd, /^\/\/ (\S+)/.exec(text)?.[1] ?? ''), text);
  }
  printed = await run(textsOf('sh').join(''));
});
afterAll(() => rm(cwd, { recursive: true, force: true }));

it('the walks print what the page says', () => {
  expect(formOf(printed)).toBe(formOf(textsOf('text')[0]));
});

it('restore takes what backup has saved from a disk', async () => {
  await run('rm -r new; q="npx --no-install quorate"; $q backup old/b copy; $q restore copy new/c');
  expect(await run('node start.mjs')).toBe('limit: 10 10 10\n');
});

it('restore changes nothing for half a backup, or in a directory with data', async () => {
  const half = run('head -c -9 monday.tar.gz > half; npx --no-install quorate restore half other');
  await expect(half).rejects.toMatchObject({ code: 1, stderr: expect.stringContaining('whole') });
  expect(await readdir(cwd)).not.toContain('other');
  await expect(run('npx --no-install quorate restore monday.tar.gz old/a')).rejects.toMatchObject({
    code: 2,
  });
});
