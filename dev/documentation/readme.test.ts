// `all-pages.slow.test.ts` type-checks and runs the example, and compares its output.
import { describe, expect, it } from 'vitest';
import { readText } from '../lint/source-tree.ts';
import { codeBlocks } from './code-blocks.ts';

const MAX_LINES = 60;
const MAX_LINE_LENGTH = 100;

describe("the README's first example", () => {
  const blocks = codeBlocks('README.md', readText('README.md'));
  const program = blocks.find(({ language }) => language === 'ts')?.text ?? '';

  it(`fits in ${MAX_LINES} lines of ${MAX_LINE_LENGTH} columns`, () => {
    const lines = program.trimEnd().split('\n');
    expect(lines.length).toBeLessThanOrEqual(MAX_LINES);
    expect(lines.filter((line) => line.length > MAX_LINE_LENGTH)).toEqual([]);
  });

  it.each([
    'newLMDBStore',
    'newFileSnapshotStore',
    'newTCPTransport',
    'raft.registerObserver',
    'raft.addVoter',
    'raft.apply',
    'raft.barrier',
  ])('calls %s', (name) => {
    expect(program).toContain(`${name}(`);
  });
});
