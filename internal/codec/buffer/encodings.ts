/** The encodings of Node.js's `Buffer`, including what they make of invalid input. */

/** Converts between text and bytes. */
export interface Encoding {
  encode(text: string): Uint8Array;
  decode(bytes: Uint8Array): string;
  /** Returns the length of the longest prefix that has no partial character, up to `maxBytes`. */
  prefixBytes?(bytes: Uint8Array, maxBytes: number): number;
}

const textEncoder = new TextEncoder();
const textDecoder = new TextDecoder('utf-8', { ignoreBOM: true });

function textOf(length: number, codeAt: (index: number) => number): string {
  let text = '';
  for (let at = 0; at < length; at += 1) text += String.fromCharCode(codeAt(at));
  return text;
}

const latin1: Encoding = {
  encode: (text) => Uint8Array.from({ length: text.length }, (_, at) => text.charCodeAt(at)),
  decode: (bytes) => textOf(bytes.length, (at) => bytes[at] ?? 0),
};

const BASE64_DIGITS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/';

/** Accepts both alphabets, skips other characters, and stops at the padding. */
function fromBase64(text: string): Uint8Array {
  const bytes: number[] = [];
  let [bits, count] = [0, 0];
  for (const character of text.replaceAll('-', '+').replaceAll('_', '/')) {
    if (character === '=') break;
    const digit = BASE64_DIGITS.indexOf(character);
    if (digit < 0) continue;
    bits = (bits << 6) | digit;
    count += 6;
    if (count < 8) continue;
    count -= 8;
    bytes.push(bits >> count);
  }
  return Uint8Array.from(bytes);
}

function hexDigitOf(byte: number, place: number): number {
  return '0123456789abcdef'.charCodeAt(place === 0 ? byte >> 4 : byte & 15);
}

/** Stops at the first pair that is invalid. */
function fromHex(text: string): Uint8Array {
  const pairs = text.matchAll(/[\da-f]{2}/giy);
  return Uint8Array.from(pairs, ([pair]) => Number.parseInt(pair, 16));
}

export const utf16le: Encoding = {
  encode: (text) =>
    Uint8Array.from(
      { length: 2 * text.length },
      (_, at) => text.charCodeAt(at >> 1) >> (8 * (at & 1)),
    ),
  decode: (bytes) =>
    textOf(bytes.length >> 1, (at) => (bytes[2 * at] ?? 0) + 256 * (bytes[2 * at + 1] ?? 0)),
  prefixBytes: (_, maxBytes) => maxBytes & ~1,
};

const utf8: Encoding = {
  encode: (text) => textEncoder.encode(text),
  decode: (bytes) => textDecoder.decode(bytes),
  prefixBytes(bytes, maxBytes) {
    let end = maxBytes;
    while ((bytes[end] ?? 0) >> 6 === 0b10) end -= 1;
    return end;
  },
};

const ENCODINGS = new Map<string, Encoding>([
  ...['utf8', 'utf-8'].map((name) => [name, utf8] as const),
  ...['utf16le', 'utf-16le', 'ucs2', 'ucs-2'].map((name) => [name, utf16le] as const),
  ...['latin1', 'binary'].map((name) => [name, latin1] as const),
  [
    'ascii',
    { ...latin1, decode: (bytes) => textOf(bytes.length, (at) => (bytes[at] ?? 0) & 0x7f) },
  ],
  ['base64', { encode: fromBase64, decode: (bytes) => bytes.toBase64() }],
  [
    'base64url',
    {
      encode: fromBase64,
      decode: (bytes) => bytes.toBase64({ alphabet: 'base64url', omitPadding: true }),
    },
  ],
  [
    'hex',
    {
      encode: fromHex,
      decode: (bytes) => textOf(2 * bytes.length, (at) => hexDigitOf(bytes[at >> 1] ?? 0, at & 1)),
    },
  ],
]);

/** True for the name of an encoding, in any case. */
export function isEncoding(name: unknown): boolean {
  return typeof name === 'string' && ENCODINGS.has(name.toLowerCase());
}

/** Throws a `TypeError` for an unknown name. */
export function encodingOf(name = 'utf8'): Encoding {
  const encoding = ENCODINGS.get(String(name).toLowerCase());
  if (encoding === undefined) throw new TypeError(`Unknown encoding: ${name}`);
  return encoding;
}
