import { expect, it } from 'vitest';
import { allPaths, allSources, readText } from './source-tree.ts';
import { oldNames, oldPhrases } from './wording.ts';

const RULES = 'testing/tidy/wording';

it('finds old names as whole words, with their line', () => {
  expect(oldNames('a.ts', 'newLedger();\nnew Ledger();\nthis.#handOver();')).toEqual([
    'a.ts:2: Ledger; say PendingReplies',
    'a.ts:3: handOver; say applyCommitted, isTransferringTo',
  ]);
});

it('finds old phrases in prose, and lets quotations be', () => {
  const text = '`whoever` and\n[a](#whoever)\n```\nwhoever\n```\nWhoever asks.';
  expect(oldPhrases('a.md', text)).toEqual([
    'a.md:6: Whoever; say name the component or the person',
  ]);
});

it('no source has an old name or phrase', () => {
  const sources = allSources().filter(({ path }) => !path.startsWith(RULES));
  const found = sources.flatMap(({ path, text }) => [
    ...oldNames(path, text),
    ...oldPhrases(path, text),
  ]);
  expect(found).toEqual([]);
});

it('no document has an old phrase', () => {
  const documents = allPaths().filter((path) => path.endsWith('.md'));
  expect(documents.flatMap((path) => oldPhrases(path, readText(path)))).toEqual([]);
});
