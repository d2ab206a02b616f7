import { describe, expect, it } from 'vitest';
import { mutants } from '../sim/mutants/index.ts';
import { allPaths, readText } from './source-tree.ts';

const PAGE = 'docs/rules.md';
const [, ...sections] = readText(PAGE).split(/^## /m);
const paths = allPaths();

/** The numbers of the rules that a text cites; a citation may go on in the next line. */
function citedIn(text: string): number[] {
  const oneLine = text.replace(/\n\s*(\*|\/\/)?\s*/g, ' ');
  return [...oneLine.matchAll(/\brules? (\d+)\b/gi)].map(([, number]) => Number(number));
}

describe('docs/rules.md', () => {
  it('has every rule that code, comments, tests and documents cite', () => {
    const numbers = sections.map((section) => Number(/^Rule (\d+): /.exec(section)?.[1]));
    expect(numbers).toEqual(numbers.map((_, i) => i + 1));
    const texts = paths.filter((path) => /\.(ts|md)$/.test(path) && path !== PAGE);
    const cited = texts.flatMap((path) => citedIn(readText(path)).map((rule) => ({ path, rule })));
    expect(cited.length).toBeGreaterThan(30);
    expect(cited.filter(({ rule }) => !numbers.includes(rule))).toEqual([]);
    const broken = mutants.flatMap(({ rule }) => rule ?? []);
    expect(broken.filter((rule) => !numbers.includes(rule))).toEqual([]);
  });

  it.each(sections.map((section) => [section.split(':', 1)[0], section]))(
    '%s names a file and a test that are there',
    (_rule, section = '') => {
      const files = /^- Files?: (.+)$/m.exec(section)?.[1]?.match(/(?<=`)[^`, ]+(?=`)/g) ?? [];
      const tests = [...section.matchAll(/^- Test: `(.+)` in\s+`(.+)`$/gm)];
      expect([files.length, tests.length]).not.toContain(0);
      expect(files.filter((path) => !paths.includes(path))).toEqual([]);
      expect(tests.filter(([, title = '', path = '']) => !readText(path).includes(title))).toEqual(
        [],
      );
    },
  );
});

it('no file cites R-numbers: no page lists them', () => {
  const texts = paths.filter((path) => /\.(ts|md)$/.test(path));
  expect(texts.filter((path) => /\bR\d+\b/.test(readText(path)))).toEqual([]);
});
