import { msgpackCodec } from '../../../internal/codec/msgpack-codec.ts';

/**
 * An encoded value that owns its memory. Short values are strings with one character per byte: a
 * string has 16 bytes of overhead, whereas a `Uint8Array` has about 200 and slows down garbage
 * collection.
 */
export type PackedBytes = string | Uint8Array;

const MAX_SHORT_BYTES = 256;
/** Holds the bytes of a short value while it is decoded. */
const scratch = new Uint8Array(MAX_SHORT_BYTES);
/** A reusable array per length, so that building a string allocates nothing else. */
const codesByLength: number[][] = [];

/** Copies `length` bytes, beginning at `start`. */
export function pack(source: Uint8Array, start: number, length: number): PackedBytes {
  if (length > MAX_SHORT_BYTES) return source.slice(start, start + length);
  const codes = codesByLength[length] ?? new Array<number>(length).fill(0);
  codesByLength[length] = codes;
  for (let at = 0; at < length; at += 1) codes[at] = source[start + at] ?? 0;
  return String.fromCharCode(...codes);
}

/** Writes the bytes into `target` at offset `start`. */
export function unpackInto(target: Uint8Array, start: number, bytes: PackedBytes): void {
  if (typeof bytes !== 'string') target.set(bytes, start);
  else for (let at = 0; at < bytes.length; at += 1) target[start + at] = bytes.charCodeAt(at);
}

/** Decodes a value, which shares nothing with `bytes`. */
export function unpackValue(bytes: PackedBytes): unknown {
  if (typeof bytes !== 'string') return msgpackCodec.decode(bytes);
  unpackInto(scratch, 0, bytes);
  return msgpackCodec.decode(scratch.subarray(0, bytes.length));
}
