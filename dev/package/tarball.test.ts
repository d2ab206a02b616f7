import { describe, expect, it } from 'vitest';
import { allPaths, readText } from '../lint/source-tree.ts';
import {
  deadCitations,
  deadLinks,
  exampleProblems,
  exportTargets,
  fileListProblems,
  MAINTAINER_PAGES,
  parsePackOutput,
} from './tarball.ts';

const exports = {
  '.': { types: './dist/index.d.ts', default: './dist/index.js' },
  './package.json': './package.json',
};
const complete = [
  'LICENSE',
  'README.md',
  'CHANGELOG.md',
  'SECURITY.md',
  'package.json',
  'docs/operations/troubleshooting.md',
  'docs/operations/disaster-recovery.md',
  'docs/reference/errors.md',
  'dist/bundle/addons/cli/dashboard/page.html',
  'dist/bundle/addons/cli/LICENSES.txt',
  'dist/index.js',
];

describe('tarball checks', () => {
  it('requires every export target and the standard documents', () => {
    const targets = exportTargets(exports);
    expect([...targets]).toEqual([['.', 'dist/index.js']]);
    expect(fileListProblems(complete, targets.values())).toEqual([]);
    for (const missing of complete) {
      const rest = complete.filter((file) => file !== missing);
      expect(fileListProblems(rest, targets.values())).toEqual([`${missing} is missing`]);
    }
  });

  it.each([
    'dist/raft/ports/log.test.js',
    'dist/dev/mutations/one.js',
    'dist/dev/processes/scenarios/killed-leader.test.js',
    'dist/examples/kv/server.js',
    'dev/bench/run.js',
    'dist/vitest.config.js',
    'CONTRIBUTING.md',
    'docs/maintainers/formats.md',
  ])('rejects %s', (file) => {
    expect(fileListProblems([...complete, file], ['dist/index.js'])).toEqual([
      `${file} does not belong in the tarball`,
    ]);
  });

  it('requires the files that raft-kv imports, and rejects other example code', async () => {
    const problems = await exampleProblems(['examples/raft-kv/server.ts', 'examples/kv/app.ts']);
    expect(problems).toContain('examples/raft-kv/fsm.ts is missing');
    expect(problems).toContain('examples/kv/app.ts does not belong in the tarball');
    expect(problems.join()).not.toContain('server.ts');
  });

  it('reports links to files missing from the tarball', () => {
    const texts = new Map([
      ['README.md', '[a](docs/a.md) [b](docs/b.md#b) [c](https://example.com) [d](docs)'],
      ['docs/a.md', '[up](../README.md) [code](../raft/raft.ts) [c](c.md)'],
    ]);
    expect(deadLinks(texts, [...texts.keys()])).toEqual([
      'README.md:1: links to docs/b.md, which does not exist',
      'docs/a.md:1: links to docs/c.md, which does not exist',
    ]);
  });

  it('reports messages that cite pages missing from the tarball', () => {
    const sources = new Map([['dist/a.js', "'see docs/a.md', 'see docs/maintainers/formats.md'"]]);
    expect(deadCitations(sources, new Map([['docs/a.md', '']]))).toEqual([
      'dist/a.js: cites docs/maintainers/formats.md, which does not exist',
    ]);
  });

  it('finds no broken links in the published documents', () => {
    const shipped = allPaths()
      .filter((path) => /^(docs\/.*|[A-Z]+\.md|LICENSE|examples\/raft-kv\/.*)$/.test(path))
      .filter((path) => !MAINTAINER_PAGES.test(path));
    const documents = shipped.filter((path) => path.endsWith('.md'));
    const texts = new Map(documents.map((path) => [path, readText(path)] as const));
    expect(texts.size).toBeGreaterThan(10);
    expect(deadLinks(texts, shipped)).toEqual([]);
  });
});

describe('parsePackOutput', () => {
  const packed = { filename: 'quorate-1.0.0.tgz', unpackedSize: 1, files: [{ path: 'LICENSE' }] };

  it.each([
    { version: 11, output: [packed] },
    { version: 12, output: { quorate: packed } },
  ])('reads the output of npm $version', ({ output }) => {
    expect(parsePackOutput(`Ran 1 script.\n${JSON.stringify(output, null, 2)}\n`)).toEqual(packed);
  });
});
