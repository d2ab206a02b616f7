import { expect, it } from 'vitest';
import { allSources, isTest, readText } from '../lint/source-tree.ts';

/** A test that mirrors an item names it in a comment, such as "Go: TestRaft_LeaderFail". */
interface Upstream {
  /** The upstream bugs that quorate fixes, with a description of each. */
  readonly fixedBugs: Readonly<Record<string, string>>;
  /** The prefixes `fuzzy/` and `raft-compat/` name separate Go modules in the upstream repository. */
  readonly tests: readonly string[];
  /** The reason for each item that no test mirrors. */
  readonly withoutCounterpart: Readonly<Record<string, string>>;
}

const upstream: Upstream = JSON.parse(readText('dev/parity/upstream-tests.json'));
const listed = [...Object.keys(upstream.fixedBugs), ...upstream.tests];
const exempt = Object.keys(upstream.withoutCounterpart);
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
