import { expect, it } from 'vitest';
import { allPaths, readText } from '../lint/source-tree.ts';
import { codeBlocks, docCommentBlocks } from './code-blocks.ts';

const BOOTSTRAPS = /await [\w.]*bootstrapCluster\(/;
const RUNS_A_NODE = /newRaft\(|\.bootstrapCluster\(/;
const HAS_TEMPORARY_DATA = /newInmemStore\(|mkdtemp\(|makeClusterNoBootstrap\(/;

// Such a server creates a second cluster when it restarts after losing its disk.
it('shows no server that bootstraps its own persistent data', () => {
  const bootstrapping = allPaths()
    .filter((path) => path.endsWith('.md'))
    .flatMap((path) => codeBlocks(path, readText(path)))
    .filter(({ text }) => BOOTSTRAPS.test(text));
  expect(bootstrapping.map(({ document }) => document)).toContain('examples/reference/start.md');

  const unsafe = bootstrapping.filter(
    ({ text }) => RUNS_A_NODE.test(text) && !HAS_TEMPORARY_DATA.test(text),
  );
  expect(unsafe.map(({ document, line }) => `${document}:${line}`)).toEqual([]);
});

it('calls replica.init() in examples only on temporary data', () => {
  const initializing = allPaths()
    .filter((path) => /\.(md|ts|mjs)$/.test(path) && !path.includes('.test.'))
    .flatMap((path): readonly { document: string; text: string }[] => {
      const text = readText(path);
      if (path.endsWith('.md')) return codeBlocks(path, text);
      return path.startsWith('examples/')
        ? [{ document: path, text }]
        : docCommentBlocks(path, text);
    })
    .filter(({ text }) => text.includes('startReplica(') && text.includes('.init('));
  expect(initializing.map(({ document }) => document)).toContain('addons/replica/index.ts');

  const unsafe = initializing.filter(({ text }) => !HAS_TEMPORARY_DATA.test(text));
  expect(unsafe.map(({ document }) => document)).toEqual([]);
});
