import { createContext, runInContext } from 'node:vm';
import { describe, expect, it } from 'vitest';
import * as shapes from './type-guards.ts';

const SAMPLES = {
  isError: ['new Error()', 'new TypeError()', 'new AggregateError([])'],
  isBytes: ['new Uint8Array(1)'],
  isArrayBuffer: ['new ArrayBuffer(1)'],
  isDate: ['new Date(0)'],
  isRegExp: ['/a/'],
  isMap: ['new Map()'],
  isSet: ['new Set()'],
  isPlainObject: ['({ name: "Error", message: "a", code: "b" })', 'Object.create(null)'],
};
const OTHERS = ['null', 'undefined', '"a"', '[]', 'new Int8Array(1)', 'new (class A {})()'];

const context = createContext();

describe.each([
  ['this realm', (code: string): unknown => new Function(`return ${code}`)()],
  ['another realm', (code: string): unknown => runInContext(code, context)],
])('type guards with values from %s', (_realm, make) => {
  it.each(Object.entries(SAMPLES))('accepts only the matching type: %s', (name, own) => {
    const guard = Reflect.get(shapes, name);
    const all = [...Object.values(SAMPLES).flat(), ...OTHERS];
    expect(all.filter((code) => guard(make(code)))).toEqual(own);
  });
});

describe('isPromiseLike', () => {
  it.each([
    ['a promise', Promise.resolve(1), true],
    // biome-ignore lint/suspicious/noThenProperty: this is what is tested
    ['a thenable', { then: () => {} }, true],
    // biome-ignore lint/suspicious/noThenProperty: this is what is tested
    ['an object whose then is not a function', { then: 1 }, false],
    ['null', null, false],
    ['a number', 7, false],
    ['undefined', undefined, false],
  ])('classifies %s: %s', (_what, value, expected) => {
    expect(shapes.isPromiseLike(value)).toBe(expected);
  });
});
