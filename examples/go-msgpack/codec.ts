/**
 * Reads and writes the data of hashicorp/go-msgpack. Copy this file into your service.
 * See docs/migration/go-encoding.md.
 *
 * It is not part of the API, because only your application knows which Go strings hold text, bytes
 * or times. It uses no MessagePack library, because those cannot write bytes as a string, and alter
 * map keys that are not text.
 */

import { isUtf8 } from 'node:buffer';
import { setImmediate } from 'node:timers/promises';
import { Timestamp } from 'quorate';

// Set this to true if your handle sets TimeNotBuiltin, or if you use go-msgpack v0.5.
const TIME_NOT_BUILTIN = false;
const YEAR_1_TO_1970_SECONDS = 62_135_596_800;
/** Up to this length, a loop converts ASCII faster than a call into Node.js. */
const SHORT_TEXT = 32;

const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });
/** A reusable array for each length of short text. */
const charCodes = Array.from({ length: SHORT_TEXT + 1 }, (_, size) => Array<number>(size).fill(0));
/** Recent map keys by hash, because every record repeats its field names. */
const recentKeys = new Array<string>(1024).fill('');

function expected(what: string): never {
  throw new TypeError(`go-msgpack: expected ${what}`);
}

class Truncated extends RangeError {
  override message = 'go-msgpack: expected the rest of a truncated value';
}

class Input {
  at = 0;
  readonly data: Buffer;
  readonly #memory: ArrayBufferLike;
  readonly #offset: number;

  constructor(data: Uint8Array) {
    this.#memory = data.buffer;
    this.#offset = data.byteOffset;
    this.data = Buffer.from(this.#memory, this.#offset, data.length);
  }

  value(): unknown {
    const { data } = this;
    const code = this.#uint(1);
    if (code < 0x80) return code;
    if (code < 0x90) return this.#map(code - 0x80);
    if (code < 0xa0) return this.#array(code - 0x90);
    if (code < 0xc0) return this.#bytes(code - 0xa0);
    if (code === 0xc0) return null;
    if (code === 0xc1) return expected('a MessagePack value');
    if (code <= 0xc3) return code === 0xc3;
    if (code <= 0xc6) return this.#bytes(this.#uint(1 << (code - 0xc4)));
    if (code <= 0xc9) return this.#time(this.#uint(1 << (code - 0xc7)));
    if (code === 0xca) return data.readFloatBE(this.#take(4));
    if (code === 0xcb) return data.readDoubleBE(this.#take(8));
    if (code <= 0xce) return this.#uint(1 << (code - 0xcc));
    if (code === 0xcf) return data.readBigUInt64BE(this.#take(8));
    if (code <= 0xd2) return data.readIntBE(this.#take(1 << (code - 0xd0)), 1 << (code - 0xd0));
    if (code === 0xd3) return data.readBigInt64BE(this.#take(8));
    if (code <= 0xd8) return this.#time(1 << (code - 0xd4));
    if (code <= 0xdb) return this.#bytes(this.#uint(1 << (code - 0xd9)));
    if (code <= 0xdd) return this.#array(this.#uint(2 << (code - 0xdc)));
    return code <= 0xdf ? this.#map(this.#uint(2 << (code - 0xde))) : code - 0x100;
  }

  /** Moves past `size` bytes, and returns their offset. */
  #take(size: number): number {
    if (this.at + size > this.data.length) throw new Truncated();
    this.at += size;
    return this.at - size;
  }

  #uint(size: number): number {
    let value = 0;
    for (let at = this.#take(size); at < this.at; at++) value = value * 256 + (this.data[at] ?? 0);
    return value;
  }

  #bytes(size: number): Uint8Array {
    return new Uint8Array(this.#memory, this.#offset + this.#take(size), size);
  }

  /** With WriteExt, a time is an extension. Keeps its bytes, which are the same as without. */
  #time(size: number): Uint8Array {
    return this.#uint(1) === 0xff ? this.#bytes(size) : expected('a time extension');
  }

  #array(size: number): unknown[] {
    if (this.at + size > this.data.length) throw new Truncated();
    const items = new Array<unknown>(size);
    for (let i = 0; i < size; i++) items[i] = this.value();
    return items;
  }

  #map(size: number): Map<unknown, unknown> {
    const map = new Map<unknown, unknown>();
    for (let i = 0; i < size; i++) map.set(this.#key(), this.value());
    return map;
  }

  /** Returns text as a string, other strings as bytes, and an integer as a bigint. */
  #key(): unknown {
    const { data } = this;
    const start = this.at + 1;
    const size = (data[this.at] ?? 0) - 0xa0; // if it is a string of fewer than 32 bytes
    const slot = ((data[start] ?? 0) * 131 + (data[this.at + size] ?? 0) * 31 + size) & 1023;
    const recent = recentKeys[slot] ?? '';
    if (recent.length === size) {
      let same = 0;
      while (same < size && recent.charCodeAt(same) === data[start + same]) same++;
      if (same === size) {
        this.#take(1 + size);
        return recent;
      }
    }
    const key = this.value();
    if (!(key instanceof Uint8Array)) return asBigInt(key);
    if (!isUtf8(key)) return key;
    const text = asString(key);
    if (size < 32 && text.length === size) recentKeys[slot] = text; // only ASCII
    return text;
  }
}

/** Decodes one value. Convert the result with the `as` function for its Go type. */
export function decode(data: Uint8Array): unknown {
  const input = new Input(data);
  const value = input.value();
  return input.at === data.length ? value : expected('no more bytes after the value');
}

/** Decodes consecutive values, such as those in a snapshot. Throws if the last one is truncated. */
export async function* decodeStream(reader: AsyncIterable<Uint8Array>): AsyncGenerator<unknown> {
  let unfinished: Uint8Array = Buffer.alloc(0);
  // An unfinished value is decoded again from its start, so first wait for as many bytes again.
  async function* inputs() {
    const chunks: Uint8Array[] = [];
    let heldBytes = 0;
    for await (const chunk of reader) {
      chunks.push(chunk);
      heldBytes += chunk.length;
      if (heldBytes < unfinished.length) continue;
      heldBytes = 0;
      yield new Input(Buffer.concat([unfinished, ...chunks.splice(0)]));
    }
    if (heldBytes > 0) yield new Input(Buffer.concat([unfinished, ...chunks]));
  }
  let count = 0;
  for await (const input of inputs()) {
    let start = 0;
    for (; start < input.data.length; start = input.at) {
      let value: unknown;
      try {
        value = input.value();
      } catch (error) {
        if (error instanceof Truncated) break;
        throw error;
      }
      yield value;
      if (++count % 64 === 0) await setImmediate(); // let heartbeats run
    }
    unfinished = input.data.subarray(start);
  }
  if (unfinished.length > 0) expected('the rest of a truncated stream');
}

// As in Go, a field that is nil or missing has its zero value.
export function asBytes(v: unknown): Buffer | null {
  if (typeof v === 'string') return Buffer.from(v);
  return v == null ? null : v instanceof Uint8Array ? Buffer.from(v) : expected('bytes');
}

export function asString(v: unknown): string {
  if (typeof v === 'string') return v;
  if (!(v instanceof Uint8Array)) return v == null ? '' : expected('bytes');
  const codes = charCodes[v.length];
  if (codes === undefined) return utf8.decode(v);
  let bits = 0;
  for (let i = 0; i < codes.length; i++) {
    const byte = v[i] ?? 0;
    codes[i] = byte;
    bits |= byte;
  }
  return bits < 0x80 ? String.fromCharCode(...codes) : utf8.decode(v);
}

export const asBigInt = (v: unknown) => (typeof v === 'bigint' ? v : BigInt(asNumber(v)));
export const asArray = (v: unknown): unknown[] | null =>
  v == null ? null : Array.isArray(v) ? v : expected('an array');
export const asEntries = (v: unknown): [unknown, unknown][] | null =>
  v == null ? null : v instanceof Map ? [...v] : expected('a map');

export function asStruct(v: unknown): Record<string, unknown> {
  if (!(v instanceof Map)) return v == null ? {} : expected('a map');
  let fields: Record<string, unknown> = {};
  v.forEach((field, key) => {
    const name = asString(key);
    // An assignment would set the prototype.
    if (name === '__proto__') fields = { ...fields, [name]: field };
    else fields[name] = field;
  });
  return fields;
}

export function asNumber(v: unknown): number {
  if (typeof v === 'bigint' && Number.isSafeInteger(Number(v))) return Number(v);
  return v == null ? 0 : typeof v === 'number' ? v : expected('a float or a safe integer');
}

export function asTime(v: unknown): Timestamp {
  const data = asBytes(v);
  if (data === null) return Timestamp.zero;
  if (data.length === 4) return new Timestamp(data.readUInt32BE(), 0);
  if (data.length === 8) {
    return new Timestamp(data.readUIntBE(3, 5) % 2 ** 34, data.readUInt32BE() >>> 2);
  }
  if (data.length === 12) return new Timestamp(Number(data.readBigInt64BE(4)), data.readUInt32BE());
  if (data.length < 15) expected('a time');
  const seconds = Number(data.readBigInt64BE(1)) - YEAR_1_TO_1970_SECONDS;
  return new Timestamp(seconds, data.readInt32BE(9));
}

function timeBytes({ unixSeconds: sec, nanoseconds: nsec }: Timestamp): Uint8Array {
  if (Number.isNaN(sec)) expected('a valid date');
  const data = Buffer.allocUnsafe(15);
  if (TIME_NOT_BUILTIN) {
    data.writeUInt8(1, 0); // the version of Time.MarshalBinary
    data.writeBigInt64BE(BigInt(sec + YEAR_1_TO_1970_SECONDS), 1);
    data.writeInt32BE(nsec, 9);
    data.writeInt16BE(-1, 13); // UTC
    return data;
  }
  if (sec < 0 || sec >= 2 ** 34) {
    data.writeUInt32BE(nsec, 0);
    data.writeBigInt64BE(BigInt(sec), 4);
    return data.subarray(0, 12);
  }
  // 30 bits of nanoseconds and 34 bits of seconds. The first half is omitted if it is zero.
  const high = nsec * 4 + Math.floor(sec / 2 ** 32);
  data.writeUInt32BE(high, 0);
  data.writeUInt32BE(sec % 2 ** 32, 4);
  return data.subarray(high === 0 ? 4 : 0, 8);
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

class Output {
  data = Buffer.allocUnsafe(128);
  length = 0;

  value(v: unknown): void {
    if (typeof v === 'string') this.#text(v);
    else if (typeof v === 'number') this.#number(v);
    else if (typeof v === 'bigint') this.#bigint(v);
    else if (typeof v === 'boolean') this.#code(v ? 0xc3 : 0xc2);
    else if (v == null) this.#code(0xc0);
    else if (typeof v !== 'object') expected('a value that Go can decode');
    else if (Array.isArray(v)) {
      this.#header(0x90, 0xdc, v.length);
      for (const item of v) this.value(item);
    } else if (v instanceof Uint8Array) this.#bytes(v);
    // A Float64 that was sent between threads arrives as a plain Number object.
    else if (v instanceof Number) this.#float(v.valueOf());
    else if (v instanceof Date) this.#bytes(timeBytes(Timestamp.from(v)));
    else if (v instanceof Map) this.#map([...v.keys()], [...v.values()]);
    else if (Symbol.toStringTag in v) expected('a plain object');
    else this.#map(Object.keys(v), Object.values(v));
  }

  /** Adds `size` bytes, and returns their offset. May replace `data`. */
  #add(size: number): number {
    const at = this.length;
    this.length += size;
    if (this.length > this.data.length) {
      const larger = Buffer.allocUnsafe(this.length + at);
      larger.set(this.data);
      this.data = larger;
    }
    return at;
  }

  /** Writes a type code, and then an integer of up to four bytes. */
  #code(code: number, size = 0, value = 0): void {
    const at = this.#add(1 + size);
    this.data[at] = code;
    for (let i = 0; i < size; i++) this.data[at + size - i] = value >> (8 * i);
  }

  #header(fixCode: number, code16: number, size: number): void {
    if (size < 16) this.#code(fixCode + size);
    else if (size < 65_536) this.#code(code16, 2, size);
    else this.#code(code16 + 1, 4, size);
  }

  #number(v: number): void {
    if (!Number.isSafeInteger(v)) this.#float(v);
    else if (v >= 2 ** 32 || v < -(2 ** 31)) this.#bigint(BigInt(v));
    else if (v >= -32 && v < 128) this.#code(v);
    else {
      const magnitude = v < 0 ? -2 * v - 1 : v;
      const step = magnitude < 256 ? 0 : magnitude < 65_536 ? 1 : 2;
      this.#code((v < 0 ? 0xd0 : 0xcc) + step, 1 << step, v);
    }
  }

  #bigint(v: bigint): void {
    if (v < -(2n ** 63n) || v >= 2n ** 64n) expected('a 64-bit integer');
    this.#code(v < 0n ? 0xd3 : 0xcf);
    const at = this.#add(8);
    this.data.writeBigUInt64BE(BigInt.asUintN(64, v), at);
  }

  #float(v: number): void {
    this.#code(0xcb);
    const at = this.#add(8);
    this.data.writeDoubleBE(v, at);
  }

  #bytes(v: Uint8Array): void {
    this.#header(0xa0, 0xda, v.length);
    const at = this.#add(v.length);
    this.data.set(v, at);
  }

  #text(v: string): void {
    if (v.length <= SHORT_TEXT && this.#ascii(v)) return;
    const size = Buffer.byteLength(v);
    this.#header(0xa0, 0xda, size);
    const at = this.#add(size);
    this.data.write(v, at);
  }

  /** Writes nothing, and returns false, unless `v` is ASCII. */
  #ascii(v: string): boolean {
    const start = this.length;
    this.#header(0xa0, 0xda, v.length);
    const at = this.#add(v.length);
    const { data } = this;
    let bits = 0;
    for (let i = 0; i < v.length; i++) {
      const char = v.charCodeAt(i);
      data[at + i] = char;
      bits |= char;
    }
    if (bits >= 0x80) this.length = start;
    return bits < 0x80;
  }

  #map(keys: unknown[], values: unknown[]): void {
    this.#header(0x80, 0xde, keys.length);
    for (let i = 0; i < keys.length; i++) {
      this.value(keys[i]);
      this.value(values[i]);
    }
  }
}

/** Encodes one value. Throws if Go has no equivalent. */
export function encode(v: unknown): Uint8Array {
  const output = new Output();
  output.value(v);
  return output.data.subarray(0, output.length);
}
