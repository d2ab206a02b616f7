import {
  MAX_KEY_LENGTH,
  PARTS_OF_BYTES,
  TIMESTAMP_EXTENSION,
  UNDEFINED_EXTENSION,
  type ValueLimits,
} from './value-format.ts';
import { classOf, Refusal, refuseExtraKeys, refuseSymbolKeys } from './value-refusal.ts';

/** Ends the work on a small value that refers to the same arrays again and again. */
const MAX_BYTES = 256 * 1024 * 1024;
const FIRST_BUFFER_BYTES = 8192;
/** A larger buffer is not kept for the next value. */
const KEPT_BUFFER_BYTES = 1024 * 1024;
/** The most that a header, a number or a date takes. */
const FIXED_BYTES = 15;
/** Up to this length, a loop copies ASCII faster than a call of `TextEncoder`. */
const SHORT_STRING_LENGTH = 64;

/** With the flag `u`, a whole pair is one character, which is no surrogate. */
const LONE_SURROGATE = /\p{Surrogate}/u;

const textEncoder = new TextEncoder();

function stringHeaderBytes(sizeBytes: number): number {
  if (sizeBytes < 32) return 1;
  if (sizeBytes <= 0xff) return 2;
  return sizeBytes <= 0xffff ? 3 : 5;
}

class ValueWriter {
  #bytes = new Uint8Array(FIRST_BUFFER_BYTES);
  #view = new DataView(this.#bytes.buffer);
  #at = 0;
  #parts = 0;
  #limits: ValueLimits = { maxDepth: 0, maxParts: 0 };

  get bufferBytes(): number {
    return this.#bytes.length;
  }

  write(value: unknown, limits: ValueLimits): Uint8Array {
    this.#at = 0;
    this.#parts = 0;
    this.#limits = limits;
    if (value === undefined) throw new Refusal('undefined');
    this.#value(value, 0);
    return new Uint8Array(this.#view.buffer, 0, this.#at);
  }

  #value(value: unknown, depth: number): void {
    this.#reserve(FIXED_BYTES);
    if (typeof value === 'string') this.#string(value);
    else if (typeof value === 'number') this.#number(value);
    else if (typeof value === 'boolean') this.#byte(value ? 0xc3 : 0xc2);
    else if (typeof value === 'bigint') this.#bigint(value);
    else if (value === null) this.#byte(0xc0);
    else if (value === undefined) this.#head(0xd4, UNDEFINED_EXTENSION << 8, 2);
    else if (typeof value !== 'object') throw new Refusal(`a ${typeof value}`);
    else {
      // `instanceof` is false for the objects of another realm, so `classOf` tells the types.
      const name = classOf(value);
      if (name === 'Object') this.#object(value as Record<string, unknown>, depth + 1);
      else if (name === 'Array') this.#array(value as unknown[], depth + 1);
      else if (name === 'Date') this.#date(value as Date);
      else this.#binary(value as Uint8Array);
    }
  }

  #array(array: readonly unknown[], depth: number): void {
    const { length } = array;
    this.#count(length, depth);
    if (length < 16) this.#byte(0x90 | length);
    else this.#size(0xdc, length);
    for (let index = 0; index < length; index += 1) {
      try {
        const element = array[index];
        if (element === undefined && !(index in array)) throw new Refusal('a hole in an array');
        this.#value(element, depth);
      } catch (thrown) {
        throw thrown instanceof Refusal ? thrown.inside(array, index) : thrown;
      }
    }
    refuseExtraKeys(array, length, 'an array');
  }

  #object(object: Readonly<Record<string, unknown>>, depth: number): void {
    const keys = Object.keys(object);
    refuseSymbolKeys(object);
    this.#count(2 * keys.length, depth);
    if (keys.length < 16) this.#byte(0x80 | keys.length);
    else this.#size(0xde, keys.length);
    for (const key of keys) {
      try {
        if (key.length > MAX_KEY_LENGTH) {
          throw new Refusal(`a key of more than ${MAX_KEY_LENGTH} characters`);
        }
        this.#string(key);
        this.#value(object[key], depth);
      } catch (thrown) {
        throw thrown instanceof Refusal ? thrown.inside(object, key) : thrown;
      }
    }
  }

  #string(text: string): void {
    const { length } = text;
    this.#reserve(FIXED_BYTES + 3 * length);
    // The header is as long as ASCII needs it. Other text may need a longer one, and is moved.
    const start = this.#at + stringHeaderBytes(length);
    const bytes = this.#bytes;
    let sizeBytes = 0;
    for (; length <= SHORT_STRING_LENGTH && sizeBytes < length; sizeBytes += 1) {
      const code = text.charCodeAt(sizeBytes);
      if (code > 0x7f) break;
      bytes[start + sizeBytes] = code;
    }
    if (sizeBytes < length) {
      sizeBytes = textEncoder.encodeInto(text, bytes.subarray(start)).written;
      if (sizeBytes > length && LONE_SURROGATE.test(text)) {
        throw new Refusal('a string with half of a surrogate pair');
      }
      const target = this.#at + stringHeaderBytes(sizeBytes);
      if (target > start) bytes.copyWithin(target, start, start + sizeBytes);
    }
    if (sizeBytes < 32) this.#byte(0xa0 | sizeBytes);
    else if (sizeBytes <= 0xff) this.#head(0xd9, sizeBytes, 1);
    else this.#size(0xda, sizeBytes);
    this.#at += sizeBytes;
  }

  /** Whole numbers of more than 32 bits are doubles: the formats of 64 bits are for bigints. */
  #number(value: number): void {
    if (value >>> 0 === value && !Object.is(value, -0)) {
      if (value <= 0x7f) this.#byte(value);
      else if (value <= 0xff) this.#head(0xcc, value, 1);
      else this.#size(0xcd, value);
    } else if (value < 0 && (value | 0) === value) {
      if (value >= -32) this.#byte(value);
      else if (value >= -0x80) this.#head(0xd0, value, 1);
      else if (value >= -0x8000) this.#head(0xd1, value, 2);
      else this.#head(0xd2, value, 4);
    } else {
      this.#byte(0xcb);
      // The bits of a NaN depend on the processor that has computed it.
      if (Number.isNaN(value)) this.#view.setBigUint64(this.#at, 0x7ff8n << 48n);
      else this.#view.setFloat64(this.#at, value);
      this.#at += 8;
    }
  }

  #bigint(value: bigint): void {
    if (BigInt.asIntN(64, value) === value) this.#byte(0xd3);
    else if (BigInt.asUintN(64, value) === value) this.#byte(0xcf);
    else throw new Refusal('a bigint of more than 64 bits');
    this.#view.setBigUint64(this.#at, value);
    this.#at += 8;
  }

  /** The form of 12 bytes, which holds every date. */
  #date(date: Date): void {
    refuseExtraKeys(date, 0, 'a Date');
    const timeMs = date.getTime();
    if (Number.isNaN(timeMs)) throw new Refusal('an invalid Date');
    const seconds = Math.floor(timeMs / 1000);
    this.#head(0xc7, 12, 1);
    this.#head(TIMESTAMP_EXTENSION, (timeMs - seconds * 1000) * 1e6, 4);
    this.#view.setBigInt64(this.#at, BigInt(seconds));
    this.#at += 8;
  }

  #binary(bytes: Uint8Array): void {
    const { length } = bytes;
    this.#count(PARTS_OF_BYTES, 0);
    this.#reserve(FIXED_BYTES + length);
    if (length <= 0xff) this.#head(0xc4, length, 1);
    else this.#size(0xc5, length);
    this.#bytes.set(bytes, this.#at);
    this.#at += length;
  }

  #count(parts: number, depth: number): void {
    const { maxDepth, maxParts } = this.#limits;
    this.#parts += parts;
    if (this.#parts > maxParts) throw new Refusal(`more than ${maxParts} parts in all`);
    if (depth > maxDepth) throw new Refusal(`more than ${maxDepth} levels`);
  }

  /** A size in two bytes after `head`, or in four after the head that follows it in msgpack. */
  #size(head: number, size: number): void {
    if (size <= 0xffff) this.#head(head, size, 2);
    else this.#head(head + 1, size, 4);
  }

  #head(head: number, value: number, width: 1 | 2 | 4): void {
    this.#byte(head);
    for (let shift = 8 * (width - 1); shift >= 0; shift -= 8) this.#byte(value >> shift);
  }

  #byte(value: number): void {
    this.#bytes[this.#at] = value;
    this.#at += 1;
  }

  #reserve(sizeBytes: number): void {
    if (this.#at + sizeBytes <= this.#bytes.length) return;
    if (this.#at > MAX_BYTES) throw new Refusal(`more than ${MAX_BYTES} bytes in all`);
    const larger = new Uint8Array(Math.max(this.#at + sizeBytes, 2 * this.#bytes.length));
    larger.set(this.#bytes.subarray(0, this.#at));
    this.#bytes = larger;
    this.#view = new DataView(larger.buffer);
  }
}

/** `null` while it is in use: a getter in the value may encode another value. */
let idleWriter: ValueWriter | null = null;

/**
 * Encodes a value as msgpack. The result is valid until the next call: most callers copy it behind
 * a header, and a buffer of its own would cost more than the encoding. Throws a `TypeError` with
 * the path of the first part that `readValue` would not give back, such as `set[1].tags: a Set`.
 */
export function writeValue(value: unknown, limits: ValueLimits): Uint8Array {
  const writer = idleWriter ?? new ValueWriter();
  idleWriter = null;
  try {
    return writer.write(value, limits);
  } catch (thrown) {
    throw thrown instanceof Refusal ? thrown.toError() : thrown;
  } finally {
    if (writer.bufferBytes <= KEPT_BUFFER_BYTES) idleWriter = writer;
  }
}
