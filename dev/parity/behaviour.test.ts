import ts from 'typescript';
import { expect, it } from 'vitest';
import { allSources, isTest, readText, type Source } from '../lint/source-tree.ts';

/** A tag that refers to a hashicorp/raft behavior (S1), test (test 1) or bug (#695). */
const TAG = '(?:S\\d+|test \\d+|#\\d+)';
const TAGS = `${TAG}(?:, ${TAG})*`;

function tagsIn(text: string, pattern: string): string[] {
  return [...text.matchAll(new RegExp(pattern, 'gm'))].flatMap(([, it = '']) => it.split(', '));
}

const COVERS = `// Covers (${TAGS})$`;
const TEST_CALL = /^(?:it|test|describe)\b/;
/** A trailing list of tags, or a numbered reference anywhere. Sections of the paper are allowed. */
const TAGGED_TITLE = new RegExp(`\\(${TAGS}\\)$|\\b(?:S|test |rule |invariant )\\d+\\b`);

interface Test {
  readonly path: string;
  readonly title: string;
  /** The tags in the comment directly above the test. */
  readonly tags: readonly string[];
}

/** Lists the tests and groups of tests in a file. */
function testsIn({ path, text }: Source): Test[] {
  const file = ts.createSourceFile(path, text, ts.ScriptTarget.Latest);
  const found: Test[] = [];
  const visit = (node: ts.Node): void => {
    if (ts.isExpressionStatement(node) && ts.isCallExpression(node.expression)) {
      const [title] = node.expression.arguments;
      if (title !== undefined && TEST_CALL.test(node.getText(file))) {
        const comments = text.slice(node.pos, node.getStart(file));
        const unquoted = title.getText(file).replace(/^['"`]|['"`]$/g, '');
        found.push({ path, title: unquoted, tags: tagsIn(comments, COVERS) });
      }
    }
    ts.forEachChild(node, visit);
  };
  visit(file);
  return found;
}

const sections = readText('docs/maintainers/behaviour.md').split('\n## ');

function tagsUnder(heading: string, pattern: string): string[] {
  return tagsIn(sections.find((text) => text.startsWith(`${heading}\n`)) ?? '', pattern);
}

const NUMBERED = '^(\\d+)\\. ';
const listed = [
  ...tagsUnder('Required behavior', NUMBERED).map((number) => `S${number}`),
  ...tagsUnder('Upstream tests', NUMBERED).map((number) => `test ${number}`),
  ...tagsUnder('Upstream bugs fixed in quorate', `^- (${TAG}): `),
];
const exempt = tagsUnder('Exemptions', `^- (${TAGS}): `);
const sources = allSources();
const tests = sources.filter(({ path }) => isTest(path)).flatMap(testsIn);
const suites = sources.filter(
  ({ path }) => path.startsWith('testing/conformance/') && !isTest(path),
);
const tested = [
  ...tests.flatMap(({ tags }) => tags),
  ...suites.flatMap(({ text }) => tagsIn(text, COVERS)),
];

it('covers every listed hashicorp/raft behavior, test and bug, or documents an exemption', () => {
  expect(listed).toEqual(expect.arrayContaining(['S204', 'test 167', '#695']));
  expect(listed.filter((tag) => !tested.includes(tag) && !exempt.includes(tag))).toEqual([]);
});

it('uses only behavior and test tags that are listed in behaviour.md', () => {
  const named = [...tested, ...exempt].filter((tag) => !tag.startsWith('#'));
  expect(named.filter((tag) => !listed.includes(tag))).toEqual([]);
});

it('keeps tags out of test titles, which reporters print', () => {
  expect(tests.filter(({ title }) => TAGGED_TITLE.test(title))).toEqual([]);
});
