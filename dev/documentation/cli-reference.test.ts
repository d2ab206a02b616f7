import { expect, it } from 'vitest';
import { Exit } from '../../addons/cli/terminal/exit.ts';
import { allPaths, readText } from '../lint/source-tree.ts';
import { collectHelp } from './cli-help.ts';

const page = readText('docs/reference/cli.md') + readText('docs/replicas/cli.md');
/** `--no-install` belongs to npx. */
const FLAG = /--(?!no-install)[a-z][a-z-]+/g;

it('documents every CLI subcommand and flag in the two CLI references, and no unknown flags', async () => {
  const helps = await collectHelp();
  const subcommands = helps.map(([subcommand]) => subcommand);
  expect(subcommands).toContain('members add');
  expect(
    subcommands.filter((subcommand) => !new RegExp(`quorate ${subcommand}\\b`).test(page)),
  ).toEqual([]);
  expect(new Set(page.match(FLAG))).toEqual(new Set(helps.flatMap(([, help]) => help.match(FLAG))));
});

it('documents every exit code in docs/reference/cli.md', () => {
  expect(page.match(/(?<=^\| )\d(?= \|)/gm)).toEqual(Object.values(Exit).map(String));
});

it('has every stable subcommand and option, and the runbooks need no others', async () => {
  const table = /^### The CLI$.*?^## /ms.exec(readText('docs/reference/versioning.md'))?.[0] ?? '';
  const stable = new Set(Array.from(table.matchAll(/`([a-z -]+)`/g), ([, name = '']) => name));
  const helps = await collectHelp();
  const names = new Set(helps.flatMap(([name, help]) => [name, ...(help.match(FLAG) ?? [])]));
  expect([...stable].filter((name) => !names.has(name))).toEqual([]);

  const runbooks = allPaths()
    .filter((path) => /^docs\/(operations|migration)\//.test(path))
    .map(readText)
    .join('\n')
    .replaceAll('--dry-run=client', ''); // a flag of kubectl
  const isUsed = (name: string) =>
    new RegExp(`${name.startsWith('--') ? '' : 'quorate '}${name}(?![\\w-])`).test(runbooks);
  // All but --json apply only to serveCluster, which is experimental.
  expect([...names].filter((name) => !stable.has(name) && isUsed(name)).sort()).toEqual([
    '--json',
    'init',
    'members gone',
  ]);
});
