import { expect, it } from 'vitest';
import { parseJSON } from './parse-json.ts';

// JSON.parse fails this test on Node.js 26 (nodejs/node#63785).
it('reads an escaped key after a key that matches the start of its source text', () => {
  const values = [
    { zone: 1, '\\': 2 },
    { zone: 1, '\n': 2 },
  ];
  expect(values.map((value) => parseJSON(JSON.stringify(value)))).toEqual(values);
});

it.each([
  String.raw`{"b":1,"\u0026":2,"7":3,"0":{"1":null}}`,
  String.raw`{"a":1,"\u0061":2,"a":3}`,
  String.raw`{"\u005f_proto__":{"a":[{"b":1}]}}`,
  String.raw`{ "\u0026" : [ ":", "\\", "\": " ] }`,
])('reads %s as JSON.parse does', (json) => {
  expect(JSON.stringify(parseJSON(json))).toBe(JSON.stringify(JSON.parse(json)));
});

it('reads deep nesting without overflowing the stack', () => {
  expect(parseJSON(`${'['.repeat(20_000)}"\\n"${']'.repeat(20_000)}`)).toHaveLength(1);
});
