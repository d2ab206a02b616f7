/** The encoding page's JSON functions. `dev/interop/porting-codec.test.ts` compares them with Go. */
import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { encodingExample } from './go-encoding.ts';

/** Runs `program` after the page's code in a 128 MB heap, and returns its output. */
function run(program: string): string {
  const input = `${encodingExample('parseGoJSON')}\n${program}`;
  const args = ['--expose-gc', '--max-old-space-size=128', '--input-type=module'];
  return execFileSync(process.execPath, args, { input, encoding: 'utf8', stdio: 'pipe' }).trim();
}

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
    const texts = ['1'.repeat(8e6), '"'.repeat(4e6)];
    console.log(texts.map((text) => parseGoJSON(stringifyGoJSON(text)) === text).join());`);
  expect(output).toBe('true,true');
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
  expect(() => run(`parseGoJSON(${JSON.stringify(json)})`)).toThrow('SyntaxError');
});

it('writes a Map as an object, and rejects NaN', () => {
  const output = run(`console.log(stringifyGoJSON(new Map([['__proto__', 1n], [2n, 3]])))`);
  expect(output).toBe('{"2":3,"__proto__":1}');
  expect(() => run('stringifyGoJSON([NaN])')).toThrow('unsupported value: NaN');
});
