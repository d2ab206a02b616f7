/**
 * Reads and writes the data of hashicorp/go-msgpack. Copy this file into your service.
 * See docs/migration/go-encoding.md.
 *
 * It is not part of the API, because only your application knows which Go strings hold text, bytes
 * or times. The library's `rawStrings` and `useBigInt64` options are not enough: it would still
 * write `Date.now()` as a float and a `Map` as an empty map.
 */

import { randomUUID } from 'node:crypto';
import { setImmediate } from 'node:timers/promises';
import * as msgpack from '@msgpack/msgpack';
import { Timestamp } from 'quorate';

// Set this to true if your handle sets TimeNotBuiltin, or if you use go-msgpack v0.5.
const TIME_NOT_BUILTIN = false;
const YEAR_1_TO_1970_SECONDS = 62_135_596_800;

const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });
const scalars = new msgpack.Encoder(); // with useBigInt64, it would write Date.now() as a float
const bigints = new msgpack.Encoder({ useBigInt64: true });
const floats = new msgpack.Encoder({ forceIntegerToFloat: true });
const decoding: msgpack.DecoderOptions = {
  rawStrings: true,
  useBigInt64: true,
  // Escape map keys, because the library mangles bytes, sorts integers and rejects "__proto__".
  keyDecoder: {
    canBeCached: () => true,
    decode: (data, at, size) => `$${Buffer.from(data.subarray(at, at + size)).toString('latin1')}`,
  },
  mapKeyConverter: (key) => (typeof key === 'string' ? key : `#${asBigInt(key)}`),
  // With WriteExt, a time is an extension. Keep its bytes, because a Date has no nanoseconds.
  extensionCodec: {
    tryToEncode: () => null,
    decode: (data, type) => (type === -1 ? data : expected('a time extension')),
  },
};

function expected(what: string): never {
  throw new TypeError(`go-msgpack: expected ${what}`);
}

function unescapeKeys(value: unknown): unknown {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return value;
  if (Array.isArray(value)) return value.map(unescapeKeys);
  const toKey = (key: string) =>
    key.startsWith('$') ? Buffer.from(key.slice(1), 'latin1') : BigInt(key.slice(1));
  return new Map(Object.entries(value).map(([key, item]) => [toKey(key), unescapeKeys(item)]));
}

/** Decodes one value. Convert the result with the `as` function for its Go type. */
export const decode = (data: Uint8Array) => unescapeKeys(msgpack.decode(data, decoding));

/** Decodes consecutive values, such as those in a snapshot. Throws if the last one is truncated. */
export async function* decodeStream(reader: AsyncIterable<Uint8Array>): AsyncGenerator<unknown> {
  // The library ignores a truncated last value, so append a marker that must arrive intact.
  const marker = Buffer.from(randomUUID());
  let unfinishedBytes = 0;
  // The library copies an unfinished value for every chunk, so let the chunks grow with the value.
  async function* marked() {
    const chunks: Uint8Array[] = [];
    let heldBytes = 0;
    for await (const chunk of reader) {
      chunks.push(chunk);
      heldBytes += chunk.length;
      unfinishedBytes += chunk.length;
      if (heldBytes < unfinishedBytes / 8) continue;
      heldBytes = 0;
      yield Buffer.concat(chunks.splice(0));
    }
    yield Buffer.concat([...chunks, encode(marker)]);
  }
  let count = 0;
  for await (const value of msgpack.decodeMultiStream(marked(), decoding)) {
    if (value instanceof Uint8Array && marker.equals(value)) return;
    unfinishedBytes = 0;
    yield unescapeKeys(value);
    if (++count % 64 === 0) await setImmediate(); // let heartbeats run
  }
  expected('the rest of a truncated stream');
}

// As in Go, a field that is nil or missing has its zero value.
export const asBytes = (v: unknown) =>
  v == null ? null : v instanceof Uint8Array ? Buffer.from(v) : expected('bytes');
export const asBigInt = (v: unknown) => (typeof v === 'bigint' ? v : BigInt(asNumber(v)));
export const asString = (v: unknown) => utf8.decode(asBytes(v) ?? undefined);
export const asArray = (v: unknown): unknown[] | null =>
  v == null ? null : Array.isArray(v) ? v : expected('an array');
export const asEntries = (v: unknown): [unknown, unknown][] | null =>
  v == null ? null : v instanceof Map ? [...v] : expected('a map');
export const asStruct = (v: unknown): Record<string, unknown> =>
  Object.fromEntries((asEntries(v) ?? []).map(([name, field]) => [asString(name), field]));

export function asNumber(v: unknown): number {
  if (typeof v === 'bigint' && Number.isSafeInteger(Number(v))) return Number(v);
  return v == null ? 0 : typeof v === 'number' ? v : expected('a float or a safe integer');
}

export function asTime(v: unknown): Timestamp {
  const data = asBytes(v);
  if (data === null) return Timestamp.zero;
  if (data.length < 15) {
    const { sec, nsec } = msgpack.decodeTimestampToTimeSpec(data);
    return new Timestamp(sec, nsec);
  }
  const seconds = Number(data.readBigInt64BE(1)) - YEAR_1_TO_1970_SECONDS;
  return new Timestamp(seconds, data.readInt32BE(9));
}

function timeBytes({ unixSeconds: sec, nanoseconds: nsec }: Timestamp): Uint8Array {
  if (Number.isNaN(sec)) expected('a valid date');
  if (!TIME_NOT_BUILTIN) return msgpack.encodeTimeSpecToTimestamp({ sec, nsec });
  const data = Buffer.alloc(15); // the format of Time.MarshalBinary
  data.writeUInt8(1, 0); // version
  data.writeBigInt64BE(BigInt(sec + YEAR_1_TO_1970_SECONDS), 1);
  data.writeInt32BE(nsec, 9);
  data.writeInt16BE(-1, 13); // UTC
  return data;
}

// The library cannot write bytes as a string, or a map whose keys are not text.
function withHeader(fixCode: number, code16: number, size: number, parts: Uint8Array[]) {
  let header = [code16 + 1, size >>> 24, size >>> 16, size >>> 8, size];
  if (size < 65_536) header = size < 16 ? [fixCode + size] : [code16, size >>> 8, size];
  return Buffer.concat([Buffer.from(header), ...parts]);
}

/** A number that `encode` writes as a `float64` even if it is whole, for an `interface{}`. */
export class Float64 extends Number {}

/**
 * Converts parsed JSON, or a decoded `interface{}` that came from JSON. Numbers become Float64s, and
 * objects become Maps.
 */
export function asJSONValue(v: unknown): unknown {
  if (typeof v === 'number' || typeof v === 'bigint' || v instanceof Number) return new Float64(v);
  if (typeof v !== 'object' || v === null) return v;
  if (v instanceof Uint8Array) return asString(v);
  if (Array.isArray(v)) return v.map(asJSONValue);
  if (v instanceof Map)
    return new Map([...v].map(([key, item]) => [asJSONValue(key), asJSONValue(item)]));
  const isPlain = Object.prototype.toString.call(v) === '[object Object]';
  return isPlain ? asJSONValue(new Map(Object.entries(v))) : expected('a JSON value');
}

/** Encodes one value. Throws if Go has no equivalent. */
export function encode(v: unknown): Uint8Array {
  if (typeof v === 'string') return encode(Buffer.from(v));
  if (typeof v === 'bigint') {
    return v >= -(2n ** 63n) && v < 2n ** 64n ? bigints.encode(v) : expected('a 64-bit integer');
  }
  if (typeof v !== 'object' || v === null) return scalars.encode(v);
  // A Float64 that was sent between threads arrives as a plain Number object.
  if (v instanceof Number) return floats.encode(v.valueOf());
  if (v instanceof Date) return encode(timeBytes(Timestamp.from(v)));
  if (v instanceof Uint8Array) return withHeader(0xa0, 0xda, v.length, [v]);
  if (Array.isArray(v)) return withHeader(0x90, 0xdc, v.length, Array.from(v, encode));
  if (v instanceof Map) return withHeader(0x80, 0xde, v.size, [...v].flat().map(encode));
  return Symbol.toStringTag in v ? expected('a plain object') : encode(new Map(Object.entries(v)));
}
