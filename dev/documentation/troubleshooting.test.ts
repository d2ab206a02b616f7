import { expect, it } from 'vitest';
import { allSources, isTest, readText } from '../lint/source-tree.ts';

const runbooks = ['operations', 'replicas']
  .flatMap((folder) => [`docs/${folder}/troubleshooting.md`, `docs/${folder}/disaster-recovery.md`])
  .map(readText)
  .join('\n');
const errors = readText('docs/reference/errors.md') + readText('docs/replicas/errors.md');
const sources = allSources().filter(({ path }) => !isTest(path));
const product = sources.filter(({ path }) =>
  /^(browser\.ts|(raft|internal|transport|store|snapshot|worker|observer|addons\/(admin|cli|cluster|replica))\/)/.test(
    path,
  ),
);

it('lists exactly the defined error codes in the two error references', () => {
  const types = ['internal/raft-error.ts', 'addons/gossip/wire/errors.ts'].map(readText).join('');
  const ofTypes = types.match(/(?<=\| ')E\w+/g) ?? [];
  const known = [...ofTypes, 'ERR_ASSERTION', 'ERR_CHANNEL_CLOSED', 'ERR_MSGPACK'];
  const entries = errors.match(/(?<=^\| `)\w+(?=` \|)/gm) ?? [];
  expect(entries.toSorted()).toEqual(known.toSorted());
});

it('quotes only messages that exist in the source in the runbooks', () => {
  const text = [...product, ...sources.filter(({ path }) => path.startsWith('examples/kv/'))]
    .map((source) => source.text)
    // Join string literals that are concatenated across lines.
    .join('\n')
    .replace(/['`] \+\s*['`]/g, '');
  const quoted = [...runbooks.matchAll(/^Messages: .*(\n.+)*$/gm)].flatMap(([messages]) =>
    [...messages.matchAll(/`([^`]+)`/g)].map(([, quote = '']) => quote),
  );
  expect(quoted.length).toBeGreaterThan(20);
  expect(quoted.filter((quote) => !text.includes(quote))).toEqual([]);
});
