/** `dev/interop/porting-codec.test.ts` compares the codec with Go. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { transformSync } from 'esbuild';
import { expect, it, onTestFinished, vi } from 'vitest';
import { parseGoJSON, stringifyGoJSON } from './codec.ts';

const { code } = transformSync(readFileSync('examples/go-json/codec.ts', 'utf8'), { loader: 'ts' });

/** Runs `program` after the codec in a 128 MB heap, and returns its output. */
function run(program: string): string {
  const input = `${code}\n${program}`;
  const args = ['--expose-gc', '--max-old-space-size=128', '--input-type=module'];
  return execFileSync(process.execPath, args, { input, encoding: 'utf8', stdio: 'pipe' }).trim();
}

it('rejects bytes even if JSON.parse would accept them', () => {
  expect(() => Reflect.apply(parseGoJSON, null, [Buffer.from('{}')])).toThrow('expected a string');
});

it.each([
  [String.raw`{"b":1,"\u0026":2,"a":3}`, '{"b":1,"&":2,"a":3}'],
  [String.raw`{"a":1,"b":2,"\u0061":3}`, '{"a":3,"b":2}'],
  [String.raw`{"a":1,"\u0061":2,"a":3}`, '{"a":3}'],
  [String.raw`{"\u005f_proto__":{"a":1}}`, '{"__proto__":{"a":1}}'],
  [String.raw`{ "\u0026" : [ ":", "\u0026", ": ]" ] }`, '{"&":[":","&",": ]"]}'],
])('reads %s as %s', (json, expected) => {
  // The surrogate selects the tokenizer.
  expect(JSON.stringify(parseGoJSON(`[${json},"\\ud800"]`))).toBe(`[${expected},"\ufffd"]`);
});

it.each([
  [String.raw`{"a":"line\n","b":["\u003c\"x\":1","C:\\"]}`, false],
  [String.raw`{"a\n":1}`, false],
  ['[9007199254740993]', true],
  [String.raw`["\uD800"]`, true],
])('tokenizes %s only if JSON.parse could misread it', (json, isTokenized) => {
  const parse = vi.spyOn(JSON, 'parse');
  onTestFinished(() => parse.mockRestore());
  parseGoJSON(json);
  expect(parse.mock.calls.length > 1).toBe(isTokenized);
});

it('keeps 5 MB of strings in about 5 MB of heap, without the rest of their commands', () => {
  const heapBytes = run(`
    gc();
    const before = process.memoryUsage().heapUsed;
    globalThis.state = Array.from({ length: 5000 }, (_, i) => {
      const command = { Value: String(i).padEnd(1000, 'v'), Other: 'x'.repeat(2000), ID: 2n ** 60n };
      return parseGoJSON(stringifyGoJSON(command)).Value;
    });
    gc();
    console.log(String(process.memoryUsage().heapUsed - before));`);
  expect(Number(heapBytes)).toBeGreaterThan(4e6);
  expect(Number(heapBytes)).toBeLessThan(7e6);
});

it('divides whole floats as floats, and keeps a large integer', () => {
  const output = run(`
    const { Total, Share, ID } = parseGoJSON('{"Total":7,"Share":2,"ID":9007199254740993}');
    console.log(stringifyGoJSON([Total / Share, ID]));`);
  expect(output).toBe('[3.5,9007199254740993]');
});

it('parses an 8 MB string of digits or escapes without overflowing the stack', () => {
  const output = run(`
    const texts = ['1'.repeat(8e6), '"'.repeat(4e6), '"' + 'x'.repeat(8e6)];
    console.log(texts.map((text) => parseGoJSON(stringifyGoJSON(text)) === text).join());`);
  expect(output).toBe('true,true,true');
});

it('parses a snapshot of 200,000 records without exhausting the heap', () => {
  const output = run(`
    const record = '{"A":"a","B":"b","C":"c","D":"d"},';
    console.log(String(parseGoJSON('[' + record.repeat(2e5) + '9007199254740993]').at(-1)));`);
  expect(output).toBe('9007199254740993');
});

it('parses the deepest nesting that Go accepts', () => {
  const output = run(`
    const json = '[9007199254740993,' + '['.repeat(9999) + ']'.repeat(10000);
    console.log(String(parseGoJSON(json)[0]));`);
  expect(output).toBe('9007199254740993');
});

it.each(['{12345678901234567890:1}', '"\\ud8zz"'])('rejects the invalid JSON %s', (json) => {
  expect(() => parseGoJSON(json)).toThrow(SyntaxError);
});

it('writes a Map as an object, and rejects NaN', () => {
  const output = stringifyGoJSON(
    new Map<unknown, unknown>([
      ['__proto__', 1n],
      [2n, 3],
    ]),
  );
  expect(output).toBe('{"2":3,"__proto__":1}');
  expect(() => stringifyGoJSON([Number.NaN])).toThrow('unsupported value: NaN');
});
