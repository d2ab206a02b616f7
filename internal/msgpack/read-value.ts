import { hexByte, MsgpackError } from './error.ts';
import {
  MAX_KEY_LENGTH,
  PARTS_OF_BYTES,
  TIMESTAMP_EXTENSION,
  UNDEFINED_EXTENSION,
  type ValueLimits,
} from './value-format.ts';

/** Up to this size, a loop reads ASCII faster than a call of `TextDecoder`. */
const SHORT_STRING_BYTES = 40;
/** V8 keeps an object's numbered properties in a table once one of them had this number. */
const SPARSE_INDEX = 2 ** 30;

const textDecoder = new TextDecoder('utf-8', { ignoreBOM: true, fatal: true });
/** For numbers of 8 bytes: a `DataView` of each input would cost more than copying them. */
const scratch = new DataView(new ArrayBuffer(8));

class ValueReader {
  readonly #bytes: Uint8Array;
  readonly #limits: ValueLimits;
  #at = 0;
  #parts = 0;
  /** The parts that all headers so far have announced. */
  #announced = 0;

  constructor(bytes: Uint8Array, limits: ValueLimits) {
    this.#bytes = bytes;
    this.#limits = limits;
  }

  read(): unknown {
    const value = this.#value(0);
    if (value === undefined) throw new MsgpackError('expected a value, got undefined');
    const rest = this.#bytes.length - this.#at;
    if (rest > 0) throw new MsgpackError(`expected one value, got ${rest} bytes after it`);
    return value;
  }

  #value(depth: number): unknown {
    const head = this.#uint(1);
    if (head <= 0x7f) return head;
    if (head <= 0x8f) return this.#object(head & 0x0f, depth + 1);
    if (head <= 0x9f) return this.#array(head & 0x0f, depth + 1);
    if (head <= 0xbf) return this.#string(head & 0x1f);
    if (head >= 0xe0) return head - 0x100;
    if (head >= 0xde) return this.#object(this.#uint(2 << (head - 0xde)), depth + 1);
    if (head >= 0xdc) return this.#array(this.#uint(2 << (head - 0xdc)), depth + 1);
    if (head >= 0xd9) return this.#string(this.#uint(1 << (head - 0xd9)));
    if (head >= 0xd4) return this.#extension(1 << (head - 0xd4));
    if (head >= 0xca) return this.#number(head);
    if (head >= 0xc7) return this.#extension(this.#uint(1 << (head - 0xc7)));
    if (head >= 0xc4) return this.#binary(this.#uint(1 << (head - 0xc4)));
    if (head === 0xc1) throw new MsgpackError(`expected a msgpack value, got ${hexByte(head)}`);
    return head === 0xc0 ? null : head === 0xc3;
  }

  #array(length: number, depth: number): unknown[] {
    this.#announce(length, depth);
    const array = new Array<unknown>(length);
    for (let index = 0; index < length; index += 1) array[index] = this.#value(depth);
    return array;
  }

  #object(size: number, depth: number): object {
    this.#announce(2 * size, depth);
    const object: Record<string, unknown> = {};
    let isSparse = false;
    for (let left = size; left > 0; left -= 1) {
      const key = this.#value(depth);
      if (typeof key !== 'string' || key.length > MAX_KEY_LENGTH) {
        throw new MsgpackError(`expected a string of at most ${MAX_KEY_LENGTH} characters as key`);
      }
      // For `{ 1000: 0 }`, which has 7 bytes, V8 would allocate an array of 12 KB.
      if (!isSparse && key.charCodeAt(0) <= 0x39) {
        object[SPARSE_INDEX] = null;
        delete object[SPARSE_INDEX];
        isSparse = true;
      }
      const value = this.#value(depth);
      if (key === '__proto__') defineOwn(object, key, value);
      else object[key] = value;
    }
    return object;
  }

  #string(sizeBytes: number): string {
    const start = this.#skip(sizeBytes);
    if (sizeBytes <= SHORT_STRING_BYTES) {
      const codes = new Array<number>(sizeBytes);
      let allBits = 0;
      for (let index = 0; index < sizeBytes; index += 1) {
        const code = this.#bytes[start + index] ?? 0;
        codes[index] = code;
        allBits |= code;
      }
      if (allBits <= 0x7f) return String.fromCharCode(...codes);
    }
    try {
      return textDecoder.decode(this.#bytes.subarray(start, this.#at));
    } catch {
      throw new MsgpackError(`expected a string in UTF-8, got ${sizeBytes} bytes that are not`);
    }
  }

  #binary(sizeBytes: number): Uint8Array {
    this.#count(PARTS_OF_BYTES);
    const start = this.#skip(sizeBytes);
    // The `slice` of a Node `Buffer` would share its memory.
    return new Uint8Array(this.#bytes.subarray(start, this.#at));
  }

  #number(head: number): number | bigint {
    if (head === 0xcb) return this.#eightBytes().getFloat64(0);
    if (head === 0xcf) return this.#eightBytes().getBigUint64(0);
    if (head === 0xd3) return this.#eightBytes().getBigInt64(0);
    if (head === 0xca) {
      scratch.setUint32(0, this.#uint(4));
      return scratch.getFloat32(0);
    }
    const width = 1 << (head & 3);
    const value = this.#uint(width);
    const shift = 32 - 8 * width;
    return head < 0xd0 ? value : (value << shift) >> shift;
  }

  #extension(sizeBytes: number): Date | undefined {
    const type = this.#uint(1);
    if (type === UNDEFINED_EXTENSION && sizeBytes === 1 && this.#uint(1) === 0) return undefined;
    if (type === TIMESTAMP_EXTENSION) {
      if (sizeBytes === 4) return dateOf(this.#uint(4), 0);
      if (sizeBytes === 8) {
        const high = this.#uint(4);
        return dateOf((high & 3) * 2 ** 32 + this.#uint(4), high >>> 2);
      }
      if (sizeBytes === 12) {
        const nanoseconds = this.#uint(4);
        return dateOf(Number(this.#eightBytes().getBigInt64(0)), nanoseconds);
      }
    }
    throw new MsgpackError(`expected a time or undefined, got an extension of type ${type}`);
  }

  /** Checks the header of an array or an object, before memory is allocated for it. */
  #announce(parts: number, depth: number): void {
    const { maxDepth } = this.#limits;
    if (depth > maxDepth) throw new MsgpackError(`expected at most ${maxDepth} levels, got more`);
    this.#count(parts);
    // Each part has at least one byte. Headers inside each other must not count on the same bytes.
    this.#announced += parts;
    const { length } = this.#bytes;
    if (this.#announced < length) return;
    throw new MsgpackError(`expected ${this.#announced} parts, got only ${length} bytes`);
  }

  #count(parts: number): void {
    const { maxParts } = this.#limits;
    this.#parts += parts;
    if (this.#parts <= maxParts) return;
    throw new MsgpackError(`expected at most ${maxParts} parts, got more`);
  }

  #eightBytes(): DataView {
    scratch.setUint32(0, this.#uint(4));
    scratch.setUint32(4, this.#uint(4));
    return scratch;
  }

  #uint(width: number): number {
    let value = 0;
    for (let at = this.#skip(width); at < this.#at; at += 1) {
      value = value * 256 + (this.#bytes[at] ?? 0);
    }
    return value;
  }

  /** Advances by `sizeBytes`, and returns where they start. */
  #skip(sizeBytes: number): number {
    const start = this.#at;
    const rest = this.#bytes.length - start;
    if (sizeBytes > rest) throw new MsgpackError(`expected ${sizeBytes} more bytes, got ${rest}`);
    this.#at = start + sizeBytes;
    return start;
  }
}

/** Makes a property as `JSON.parse` does: assigning `__proto__` would replace the prototype. */
function defineOwn(object: object, key: string, value: unknown): void {
  const descriptor = { value, enumerable: true, writable: true, configurable: true };
  Object.defineProperty(object, key, descriptor);
}

function dateOf(seconds: number, nanoseconds: number): Date {
  const date = new Date(seconds * 1000 + Math.floor(nanoseconds / 1e6));
  if (nanoseconds < 1e9 && !Number.isNaN(date.getTime())) return date;
  throw new MsgpackError(`expected the time of a Date, got ${seconds} s and ${nanoseconds} ns`);
}

/**
 * Decodes exactly one msgpack value, which shares no memory with `bytes`. Time and memory are in
 * proportion to the bytes. Throws a `MsgpackError` for what `writeValue` would refuse.
 */
export function readValue(bytes: Uint8Array, limits: ValueLimits): unknown {
  return new ValueReader(bytes, limits).read();
}
