/**
 * The encoding of values that plain msgpack would change or cannot hold: a map with one
 * integer key, `{ tag: content }`. No object has such a key. Extension types are not used, because
 * msgpackr's decoders for them are process-wide and belong to the application.
 */

import { MsgpackError } from '../msgpack/error.ts';
import { Timestamp } from '../time/timestamp.ts';
import { isBytes } from '../type-guards.ts';
import { Buffer } from './buffer/buffer.ts';

/** These numbers are part of the stored formats. `NoteTag` continues them. */
export const Tag = {
  Buffer: 0,
  Timestamp: 1,
  String: 2,
  InvalidDate: 3,
  BigInt: 4,
  Reference: 5,
} as const;
export const MAX_TAG = Tag.Reference;

/** V8 keeps a typed array of up to this size on its heap. */
const MAX_ON_HEAP_BYTES = 64;

/** Returns a tagged value for msgpackr to encode. */
export function tagged(tag: number, content: unknown): Map<number, unknown> {
  return new Map([[tag, content]]);
}

/** Numbers a value's objects as they are decoded. */
export class DecodedObjects {
  readonly #objects: object[] = [];
  readonly #replace: ((object: object, number: number) => object) | undefined;

  /** @param replace can put another date in the place of a date */
  constructor(replace?: (object: object, number: number) => object) {
    this.#replace = replace;
  }

  /** Returns the object that takes this place. */
  add(object: object): object {
    const kept = this.#replace?.(object, this.#objects.length) ?? object;
    this.#objects.push(kept);
    return kept;
  }

  at(number: number): object | undefined {
    return this.#objects[number];
  }
}

/** `null` for a value whose objects need no numbers. */
export type Decoded = DecodedObjects | null;

/** Returns the value that {@link tagged} stands for, or throws a `MsgpackError`. */
export function untag(tag: number, content: unknown, decoded: Decoded): unknown {
  if (tag === Tag.Reference) {
    const target = typeof content === 'number' ? decoded?.at(content) : undefined;
    if (target !== undefined) return target;
    throw new MsgpackError('a reference must name an earlier object');
  }
  const value = valueOfTag(tag, content);
  if (value === null) throw new MsgpackError(`the content of tag ${tag} is invalid`);
  return typeof value === 'object' ? (decoded?.add(value) ?? value) : value;
}

function valueOfTag(tag: number, content: unknown): unknown {
  if (tag === Tag.Buffer) return isBytes(content) ? bufferOf(content) : null;
  if (tag === Tag.Timestamp) return Array.isArray(content) ? timestampOf(content) : null;
  if (tag === Tag.InvalidDate) return content === null ? new Date(Number.NaN) : null;
  if (typeof content !== 'string') return null;
  return tag === Tag.String ? stringOf(content) : bigintOf(content);
}

function bufferOf(bytes: Uint8Array): Uint8Array {
  if (bytes.length > MAX_ON_HEAP_BYTES)
    return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  // Reading `.buffer` would move these bytes out of the heap, which is slower than a copy.
  const copy = Buffer.alloc(bytes.length);
  copy.set(bytes);
  return copy;
}

function timestampOf(fields: readonly unknown[]): Timestamp | null {
  const [timeMs, nanoseconds, zone] = fields;
  const hasTime = typeof timeMs === 'number' && typeof nanoseconds === 'number';
  if (fields.length !== 3 || !hasTime || (zone !== null && typeof zone !== 'number')) return null;
  const time = new Timestamp(Math.floor(timeMs / 1000), nanoseconds, zone);
  // Unlike the timestamp's own setter, this leaves `nanoseconds` alone.
  if (time.getTime() !== timeMs) Date.prototype.setTime.call(time, timeMs);
  return time;
}

function stringOf(json: string): string | null {
  try {
    return json.startsWith('"') ? JSON.parse(json) : null;
  } catch {
    return null;
  }
}

function bigintOf(hex: string): bigint | null {
  if (!/^-?[0-9a-f]+$/.test(hex)) return null;
  return hex.startsWith('-') ? -BigInt(`0x${hex.slice(1)}`) : BigInt(`0x${hex}`);
}
