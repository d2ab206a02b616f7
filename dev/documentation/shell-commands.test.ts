import { expect, it } from 'vitest';
import { allPaths, isTest, readText } from '../lint/source-tree.ts';
import { collectHelp } from './cli-help.ts';
import { commandsIn, faultsOf } from './shell-commands.ts';

it('shows only commands that can be pasted into zsh on a Mac', async () => {
  // The project's own tools run on Debian, but people paste from their pages.
  const files = allPaths()
    .filter((path) => /\.md$|^(?!dev\/|\.).*\.(tsx?|mjs|html|ya?ml)$/.test(path) && !isTest(path))
    .map((path) => [path, readText(path)] as const);
  const found = [...files, ...(await collectHelp())].flatMap(([where, text]) =>
    commandsIn(where, text).map((command) => ({ where, command, faults: faultsOf(command, text) })),
  );
  expect(found.map(({ where }) => where)).toEqual(
    expect.arrayContaining(['README.md', 'examples/demo/run.ts', 'raft/errors.ts', 'members add']),
  );
  expect(found.filter(({ faults }) => faults.length > 0)).toEqual([]);
});

it.each([
  ['a.md', '1. Run:\n\n   ```sh\n   npm test\n   ```\n'],
  ['a.md', '```console\na$ npm test\npassed\n```\n'],
  ['a.md', 'Run `npm test`, and see `a.b`.'],
  ['a.ts', '/**\n * ```sh\n * npm test\n * ```\n */'],
  ['a.ts', '/**\n *     npm test\n */'],
  ['a.ts', `fail('run "npm test" first');`],
  ['a.ts', `print('  npm test');`],
  ['help', 'Example:\n  npm test\n'],
])('finds the command in %s: %j', (path, text) => {
  expect(commandsIn(path, text).map((command) => command.trim())).toEqual(['npm test']);
});

it.each([
  ['npm test # all', 'comment'],
  ['# All\nnpm test', 'comment'],
  ['curl host/kv?stale', 'pattern'],
  ['curl http://[::1]:8001', 'pattern'],
  ['npm test -- --project=unit*', 'pattern'],
  ['curl -d "hi!there" host', '"!"'],
  ['TLS="--a b"\nquorate status $TLS', 'split'],
  [`quorate restore \${ID:+--from-cluster=x --yes}`, 'split'],
  ['curl "$HOST:http"', 'modifier'],
  ['openssl x509 -req \\\n  -copy_extensions copy', 'macOS'],
  ['sed -i s/a/b/ file', 'macOS'],
  ['cd a && cp --archive b c', 'macOS'],
  ['timeout 5 npm test', 'macOS'],
  ['kill $(jobs -p)', 'macOS'],
])('refuses %j', (command, fault) => {
  expect(faultsOf(command)).toEqual([expect.stringContaining(fault)]);
});

it.each([
  `curl 'host/kv?stale' "http://[::1]:8001/#a" -d 'hi!there' host/a#b`,
  'cp examples/*.ts . && [ $? = 0 ] && ! false',
  'SERVER=a.ts\nnode $SERVER "$FILE" $(echo $TLS) $HOST:7400 & echo $!',
  'for name in a b; do pm2 reload $name --kill-timeout 5; done',
  'quorate transfer ADDRESS [ID]',
])('accepts %j', (command) => {
  expect(faultsOf(command)).toEqual([]);
});
