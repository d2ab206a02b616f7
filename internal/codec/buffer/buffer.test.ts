import { createRequire } from 'node:module';
import { expect, it } from 'vitest';
import { fc, runs } from '../../../dev/fixtures/fast-check.ts';
import { corrected } from './buffer.ts';

// With the slash, Node.js loads the package instead of its own module.
const BrowserBuffer: typeof Buffer = corrected(createRequire(import.meta.url)('buffer/').Buffer);

/** Few values, so that searches succeed and characters are often cut or malformed. */
const anyByte = fc.constantFrom(
  0,
  0x61,
  0x61,
  0x80,
  0x9f,
  0xa0,
  0xbb,
  0xbf,
  0xc3,
  0xed,
  0xef,
  0xf0,
  0xff,
);
const bytesUpTo = (maxLength: number) =>
  fc.array(anyByte, { maxLength, size: 'max' }).map((bytes) => Uint8Array.from(bytes));
const anyCharacter = fc.constantFrom(...'aaF61Y=-_+/ \nÿš€😀\ufeff\0', '\ud83d', '\ude00');
const textUpTo = (maxLength: number) => fc.string({ unit: anyCharacter, maxLength });
const anyEncoding = fc.constantFrom(
  ...'utf8 UTF-8 utf16le ucs-2 latin1 binary ascii hex base64 base64url unknown'.split(' '),
  undefined,
);
const anyBound = fc.oneof(
  { arbitrary: fc.nat(6), weight: 4 },
  fc.integer({ min: -20, max: 20 }),
  fc.constantFrom(undefined, 1.5, -0.5, -1.5, Number.NaN, Infinity, -Infinity, 2 ** 32 + 1),
);
const anyEdge = fc
  .tuple(fc.constantFrom(0, 7, 8, 15, 16, 23, 24, 31, 32, 39, 40, 47, 48), fc.nat(4), fc.boolean())
  .map(([bits, step, isNegative]) => (isNegative ? -1 : 1) * 2 ** bits + step / 2 - 1);
const anyNumber = fc.oneof(anyEdge, fc.integer(), fc.double(), fc.constant(Number.NaN));
const anyBigint = fc.bigInt({ min: -(2n ** 64n), max: 2n ** 65n });
const anyNeedle = fc.oneof(anyByte, anyEdge, textUpTo(2), bytesUpTo(3));

const bounds = (maxLength: number) => fc.array(anyBound, { maxLength });
const anyField = fc.tuple(
  anyBound.map((offset) => offset ?? 0),
  anyBound,
);
const boundsAndEncoding = fc
  .tuple(bounds(2), fc.array(anyEncoding, { maxLength: 1 }))
  .map((parts) => parts.flat());
/** Node.js converts such an end of a search to an integer in C++, where the CPU decides the result. */
const hasFiniteEnd = ([, end]: unknown[]) => typeof end !== 'number' || Number.isFinite(end);
const list = (first: fc.Arbitrary<unknown>, rest: fc.Arbitrary<unknown[]>) =>
  fc.tuple(first, rest).map(([one, others]) => [one, ...others]);

/** The arguments of each method. The first pattern that matches its name applies. */
const ARGUMENTS: readonly [RegExp, fc.Arbitrary<unknown[]>][] = [
  [/^to(?:Locale)?String$/, list(anyEncoding, bounds(2))],
  [/^(?:indexOf|lastIndexOf|includes)$/, list(anyNeedle, boundsAndEncoding.filter(hasFiniteEnd))],
  [/^(?:equals|compare|copy)$/, list(bytesUpTo(8), bounds(4))],
  [/^write$/, list(textUpTo(8), boundsAndEncoding)],
  [/^fill$/, fc.oneof(list(textUpTo(4), boundsAndEncoding), list(anyNeedle, bounds(2)))],
  [/^readU?int[LB]E$/i, anyField],
  [/^writeU?int[LB]E$/i, list(anyNumber, anyField)],
  [/^writeBig/, list(anyBigint, bounds(1))],
  [/^write/, list(anyNumber, bounds(2))],
  [/^(?:read.*|slice|subarray|swap\d+|toJSON)$/, bounds(2)],
];
/** Node.js does not document these, or has deprecated them. */
const UNDOCUMENTED = /^(?:constructor|parent|offset|inspect|\w+(?:Slice|Write))$/;

/** Returns the result or the class of the error, and the bytes that the call may have changed. */
function outcomeOf(Class: typeof Buffer, call: (copy: <T>(value: T) => T) => unknown) {
  const inputs: unknown[] = [];
  const plain = (value: unknown): unknown =>
    value instanceof Uint8Array ? { isBuffer: Class.isBuffer(value), bytes: [...value] } : value;
  const copy = <T>(value: T): T => {
    const copied = structuredClone(value);
    inputs.push(copied);
    return copied;
  };
  try {
    return { result: plain(call(copy)), inputs: inputs.map(plain) };
  } catch (error) {
    return { error: error instanceof RangeError ? 'RangeError' : 'TypeError' };
  }
}

function expectSame(call: (Class: typeof Buffer, copy: <T>(value: T) => T) => unknown): void {
  const [expected, got] = [Buffer, BrowserBuffer].map((Class) =>
    outcomeOf(Class, (copy) => call(Class, copy)),
  );
  expect(got).toEqual(expected);
}

const names = Object.getOwnPropertyNames(Buffer.prototype).filter((one) => !UNDOCUMENTED.test(one));

it.each(names)('has the %s of Node.js', async (name) => {
  const [, anyArguments] = ARGUMENTS.find(([pattern]) => pattern.test(name)) ?? [];
  if (anyArguments === undefined) throw new Error('Node.js has a new method: add its arguments');
  const property = fc.property(bytesUpTo(16), anyArguments, (bytes, args) =>
    expectSame((Class, copy) => {
      // The buffer is a view that does not start at 0, like the result of `subarray`.
      const { buffer } = copy(Uint8Array.of(7, 7, ...bytes, 7));
      const self = Class.from(buffer, 2, bytes.length);
      return Reflect.apply(Reflect.get(self, name), self, args.map(copy));
    }),
  );
  await fc.assert(property, runs(/^(?:read|write)./.test(name) ? 30 : 300));
});

it.each(['from', 'byteLength'] as const)('has the Buffer.%s of Node.js for text', async (name) => {
  const property = fc.property(textUpTo(12), anyEncoding, (...args) =>
    expectSame((Class) => Reflect.apply(Class[name], Class, args)),
  );
  await fc.assert(property, runs(300));
});

it('corrects the buffers that a state machine creates', () => {
  const cut = BrowserBuffer.from('😀').subarray(0, 3);
  expect(BrowserBuffer.concat([cut, Uint8Array.of(0x21)]).toString()).toBe('\ufffd!');
});

it("leaves Node.js's own class alone", () => {
  const { from } = Buffer;
  expect(corrected(Buffer).from).toBe(from);
});
