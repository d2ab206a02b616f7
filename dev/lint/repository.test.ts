import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { ROOT } from '../root.ts';
import { brokenAnchors, brokenCitations, brokenPaths, missingNames } from './documents.ts';
import { allPaths, readText } from './source-tree.ts';

const paths = allPaths();
const documents = paths.filter((path) => path.endsWith('.md'));
const manifest: { scripts: Record<string, string> } = JSON.parse(readText('package.json'));

describe('every document', () => {
  it('references only existing files', () => {
    const exists = (path: string) => existsSync(join(ROOT, path));
    expect(documents).toContain('docs/maintainers/architecture.md');
    expect(documents.flatMap((path) => brokenPaths(path, readText(path), exists))).toEqual([]);
  });

  it('cites the correct file for each function and class', () => {
    expect(documents.flatMap((path) => missingNames(path, readText(path), readText))).toEqual([]);
  });

  it('mentions only scripts defined in package.json', () => {
    const texts = paths.filter((path) => /\.(md|ts|mjs|yml)$|^\.ci\//.test(path)).map(readText);
    const names = [...texts.join('\n').matchAll(/npm run ([\w:-]*\w)/g)].map(([, it = '']) => it);
    expect(names.filter((name) => !(name in manifest.scripts))).toEqual([]);
  });

  it('links only to existing headings', () => {
    const texts = new Map(documents.map((path) => [path, readText(path)] as const));
    expect(brokenAnchors(texts)).toEqual([]);
  });
});

it('cites only existing pages and headings in messages, comments, alerts and scripts', () => {
  const pages = new Map(documents.map((path) => [path, readText(path)] as const));
  const sources = paths.filter((path) =>
    /(?<!\.test)\.(tsx?|mjs|ya?ml|json|sh|txt|tpl|md)$/.test(path),
  );
  expect(sources).toContain('examples/monitoring/alerts.yml');
  expect(sources.flatMap((path) => brokenCitations(path, readText(path), pages))).toEqual([]);
});
