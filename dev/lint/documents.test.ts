import { describe, expect, it } from 'vitest';
import { brokenAnchors, brokenPaths, missingNames } from './documents.ts';

describe('brokenAnchors', () => {
  it('finds links to headings that are not there, here and in other documents', () => {
    const texts = new Map([
      ['a.md', '# One: `two_three`, (four)\n[ok](#one-two_three-four) [no](#two) [b](docs/b.md#b)'],
      ['docs/b.md', '## b\n```\n# c\n```\n[no](#c) [up](../a.md#one) [web](https://x.org/#y)'],
    ]);
    expect(brokenAnchors(texts)).toEqual([
      'a.md: links to a.md#two, which is not there',
      'docs/b.md: links to docs/b.md#c, which is not there',
      'docs/b.md: links to a.md#one, which is not there',
    ]);
  });
});

describe('missingNames', () => {
  it('finds what is not in the file that a document names', () => {
    const read = () => 'function one() {}';
    const judge = (text: string) => missingNames('a.md', text, read);
    expect(judge('`one` in `b.ts`, `B.#one` in\n`b.ts`')).toEqual([]);
    expect(judge('`two` in `b.ts`')).toEqual(['a.md: says that two is in b.ts']);
    expect(judge('`two` in [`b.ts`](b.ts)')).toEqual(['a.md: says that two is in b.ts']);
  });
});

describe('brokenPaths', () => {
  const there = new Set(['raft/ports/log.ts', 'docs/a.md', 'README.md']);
  const judge = (text: string) => brokenPaths('docs/a.md', text, (path) => there.has(path));

  it('finds names of files and links that lead nowhere', () => {
    expect(judge('ok `raft/ports/log.ts`\nbad `raft/gone.ts`')).toEqual([
      'docs/a.md:2: names raft/gone.ts, which is not there',
    ]);
    expect(judge('[ok](a.md#x) [ok](../README.md) [ok](https://x.example) [bad](b.md)')).toEqual([
      'docs/a.md:1: links to docs/b.md, which is not there',
    ]);
  });

  it('does not read code blocks, and still counts their lines', () => {
    expect(judge('```ts\n`gone.ts`\n```\n`gone.ts`')).toEqual([
      'docs/a.md:4: names gone.ts, which is not there',
    ]);
  });
});
