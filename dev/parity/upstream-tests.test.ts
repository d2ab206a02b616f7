import { expect, it } from 'vitest';
import { allSources, isTest, readText } from '../lint/source-tree.ts';

const page = readText('docs/maintainers/upstream-tests.md');
const listed: string[] = page.match(/(?<=^- `)[^`]+/gm) ?? [];
const exempt: string[] = page.match(/(?<=^- `)[^`]+(?=` has no counterpart, because )/gm) ?? [];
const mirrored = allSources()
  .filter(({ path }) => isTest(path) || path.startsWith('testing/conformance/'))
  .flatMap(({ text }) => text.match(/(?<=^ *\/\/ Go: ).*/gm) ?? [])
  .flatMap((comment) => comment.split(', '));

it('has a counterpart for every upstream test and bug, or a reason for having none', () => {
  expect(listed).toEqual(expect.arrayContaining(['TestRaft_LeaderFail', 'hashicorp/raft#695']));
  expect(listed.filter((name) => !mirrored.includes(name) && !exempt.includes(name))).toEqual([]);
});

it('names only upstream tests that exist', () => {
  const tests = mirrored.filter((name) => /^([\w-]+\/)?Test/.test(name));
  expect(tests.filter((name) => !listed.includes(name))).toEqual([]);
});
