import { expect, it } from 'vitest';
import { allPaths, readText } from './source-tree.ts';

const page = readText('docs/maintainers/safety-invariants.md');
const headings = [...page.matchAll(/^### (Invariant \d+: .+)$/gm)].map(([, it = '']) =>
  it.toLowerCase(),
);

/** Returns the numbered citations in `text` that do not quote the heading of an invariant. */
function wrongCitations(text: string): string[] {
  return [...text.matchAll(/\b(?:rule|invariant)[\s*/]+\d+\b/gi)]
    .map(({ index }) => text.slice(index, index + 120).replace(/\n\s*(?:\* |\/\/ )?/g, ' '))
    .filter((citation) => !headings.some((it) => citation.toLowerCase().startsWith(it)));
}

it('cites each safety invariant by its number and name', () => {
  expect(headings).toContain('invariant 1: stop at the first failed write');
  const wrong = allPaths()
    .filter((path) => /\.(ts|mjs|md)$/.test(path))
    .flatMap((path) => wrongCitations(readText(path)).map((it) => `${path}: ${it}`));
  expect(wrong).toEqual([]);
});
