import { describe, expect, it } from 'vitest';
import { sourceOf } from './source-tree.ts';
import * as style from './style.ts';

const judge = (rule: (source: ReturnType<typeof sourceOf>) => string[], text: string) =>
  rule(sourceOf('a/b.ts', text));

/** A function of `lines` lines in all. */
function functionOf(lines: number): string {
  return `function f() {\n${'  g();\n'.repeat(lines - 2)}}\n`;
}

describe('fileChanges', () => {
  it.each([
    ["import { rename as move } from 'node:fs/promises';", 'rename'],
    ["import fs from 'node:fs'; fs.promises.rm(path);", 'rm'],
    ["import 'node:fs'; this.#file.datasync();", 'datasync'],
    ["import 'node:fs'; writeFile(path, text, { flush: true });", 'flush'],
  ])('finds %s', (text, name) => {
    expect(judge(style.fileChanges, text)).toEqual([`a/b.ts:1: ${name}`]);
  });
});

describe('longFunctions', () => {
  it('measures from the head to the closing brace', () => {
    expect(judge(style.longFunctions, functionOf(69))).toEqual([]);
    expect(judge(style.longFunctions, `x;\n${functionOf(70)}`)).toEqual([
      'a/b.ts:2: a function of 70 lines, fewer than 70 wanted',
    ]);
  });

  it('measures methods, arrows and the bodies of tests', () => {
    const body = '{\n'.concat('  g();\n'.repeat(80), '}');
    for (const text of [
      `class A { m() ${body} }`,
      `const f = () => ${body};`,
      `it('x', () => ${body});`,
      `describe('x', () => { it('y', () => ${body}); });`,
    ]) {
      expect(judge(style.longFunctions, text), text).toHaveLength(1);
    }
  });

  it('does not count the doc comment, nor the body of a describe', () => {
    expect(judge(style.longFunctions, `/**${'\n *'.repeat(80)}\n */\nfunction f() {}`)).toEqual([]);
    const body = `{\n${'  g();\n'.repeat(80)}}`;
    expect(judge(style.longFunctions, `describe('x', () => ${body});`)).toEqual([]);
    expect(judge(style.longFunctions, `describe.each([1])('x', () => ${body});`)).toEqual([]);
  });
});

describe('packedLines', () => {
  it.each([
    ['x = { ...{ a, b }, c };', 1],
    ['x = [...[a, b], c];', 1],
    ['x = { ...a, ...(b && { c }) };', 0],
    ['x = [...[...a].sort(), ...(b ? [c] : [])];', 0],
  ])('in %s: %i', (text, count) => {
    expect(judge(style.packedLines, text)).toHaveLength(count);
  });
});

describe('impurities', () => {
  it.each([
    ['async function f() {}', ['async']],
    ['const f = async () => 1;', ['async']],
    ['await f();', ['await']],
    ['for await (const x of y) f(x);', ['for await']],
    ['const p: Promise<void> = q;', ['Promise']],
    ['Promise.resolve();', ['Promise']],
    ['Date.now();', ['Date']],
    ['new Date();', ['Date']],
    ['Math.random();', ['Math.random']],
    ['setTimeout(f, 1);', ['setTimeout']],
    ['performance.now();', ['performance']],
    ['console.log(1);', ['console']],
    ['globalThis.x;', ['globalThis']],
    ['f({ Date });', ['Date']],
  ])('finds what is impure in %s', (text, names) => {
    expect(judge(style.impurities, text)).toEqual(names.map((name) => `a/b.ts:1: ${name}`));
  });

  it('lets comments, strings and properties be', () => {
    const text = "// await a Promise\nf('Date', a.process, { process: 1 }, Math.max(1, 2));";
    expect(judge(style.impurities, text)).toEqual([]);
  });
});

describe('realmChecks', () => {
  it('finds instanceof with a class of the language, and lets our own pass', () => {
    for (const name of ['Error', 'TypeError', 'Uint8Array', 'Date', 'Map', 'Promise']) {
      expect(judge(style.realmChecks, `a instanceof ${name};`), name).toHaveLength(1);
    }
    expect(judge(style.realmChecks, 'a instanceof RaftError || a instanceof URL;')).toEqual([]);
  });
});
