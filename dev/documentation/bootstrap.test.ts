import { expect, it } from 'vitest';
import { allPaths, readText } from '../lint/source-tree.ts';
import { codeBlocks } from './code-blocks.ts';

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
