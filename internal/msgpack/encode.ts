import { concatBytes } from '../bytes.ts';
import type { Timestamp } from '../time/timestamp.ts';
import { MsgpackError } from './error.ts';
import { encodeBinaryTime, encodeCompactTime } from './timestamp.ts';

const textEncoder = new TextEncoder();

/** Memory that small results are cut from, in bytes: the most that one of them can keep alive. */
const SLAB_BYTES = 8192;
/** Results that are likely larger get memory of their own. */
const LARGEST_CUT_BYTES = 1024;

let slab = new Uint8Array(SLAB_BYTES);
let cutBytes = 0;

/**
 * Allocates `bytes` bytes. Messages of a few hundred bytes share a block of memory: a buffer for
 * each would cost more than writing the message.
 */
function newRoom(bytes: number): Uint8Array {
  if (bytes > LARGEST_CUT_BYTES) return new Uint8Array(bytes);
  if (cutBytes + bytes > SLAB_BYTES) {
    slab = new Uint8Array(SLAB_BYTES);
    cutBytes = 0;
  }
  cutBytes += bytes;
  return slab.subarray(cutBytes - bytes, cutBytes);
}

/** How times are written; both are understood. */
export type TimeFormat = 'binary' | 'compact';

/**
 * Writes the msgpack dialect of hashicorp/go-msgpack v2 with its old-spec settings: strings and
 * byte slices alike in the "raw" family (never str8, never bin), numbers in the fewest bytes that
 * their Go type, signed or unsigned, takes.
 */
export class Encoder {
  #bytes: Uint8Array;
  #length = 0;
  /** What comes before the bytes from `#partStart` on. */
  readonly #parts: Uint8Array[] = [];
  #partStart = 0;
  readonly #largestCopied: number;
  readonly #timeFormat: TimeFormat;

  /**
   * @param sizeHint bytes the result will likely take, without those that are not copied; a good
   *   guess saves copying
   * @param largestCopied byte slices above this size become parts of their own, see `parts`
   */
  constructor(sizeHint = 256, timeFormat: TimeFormat = 'binary', largestCopied = Infinity) {
    this.#bytes = newRoom(sizeHint);
    this.#timeFormat = timeFormat;
    this.#largestCopied = largestCopied;
  }

  /** What was written; the encoder must not be used any more. */
  finish(): Uint8Array {
    return this.#parts.length === 0 ? this.#rest() : concatBytes(this.parts());
  }

  /** What was written, in parts; large ones are what was given, which must not change. */
  parts(): readonly Uint8Array[] {
    return [...this.#parts, this.#rest()];
  }

  #rest(): Uint8Array {
    return this.#bytes.subarray(this.#partStart, this.#length);
  }

  /** Bytes that are encoded already. */
  verbatim(bytes: Uint8Array): void {
    if (bytes.length > this.#largestCopied) {
      this.#parts.push(this.#rest(), bytes);
      this.#partStart = this.#length;
      return;
    }
    const at = this.#length;
    this.#length += bytes.length;
    if (this.#length > this.#bytes.length) this.#grow();
    // For a key, the call of set() costs more than the copying.
    if (bytes.length > 32) this.#bytes.set(bytes, at);
    else for (let i = 0; i < bytes.length; i += 1) this.#bytes[at + i] = bytes[i] ?? 0;
  }

  nil(): void {
    this.byte(0xc0);
  }

  bool(value: boolean): void {
    this.byte(value ? 0xc3 : 0xc2);
  }

  byte(value: number): void {
    this.#length += 1;
    if (this.#length > this.#bytes.length) this.#grow();
    this.#bytes[this.#length - 1] = value;
  }

  /** A number of one of Go's unsigned types. */
  uint(value: number): void {
    if (!Number.isSafeInteger(value) || value < 0) {
      throw new MsgpackError(`expected a whole number from 0 to 2^53-1, got ${value}`);
    }
    if (value <= 0x7f) this.byte(value);
    else if (value <= 0xff) this.#number(0xcc, value, 1);
    else if (value <= 0xffff) this.#number(0xcd, value, 2);
    else if (value <= 0xffff_ffff) this.#number(0xce, value, 4);
    else this.#number(0xcf, value, 8);
  }

  /**
   * A number of one of Go's signed types: 200 takes two bytes more here, as its sign bit counts.
   */
  int(value: number): void {
    if (!Number.isSafeInteger(value)) {
      throw new MsgpackError(`expected a whole number within 2^53-1 of 0, got ${value}`);
    }
    if (value >= -32 && value <= 0x7f) this.byte(value);
    else if (value >= -0x80 && value < 0x80) this.#number(0xd0, value, 1);
    else if (value >= -0x8000 && value < 0x8000) this.#number(0xd1, value, 2);
    else if (value >= -0x8000_0000 && value < 0x8000_0000) this.#number(0xd2, value, 4);
    else this.#number(0xd3, value, 8);
  }

  /** A byte slice; `null` is Go's nil. */
  bytes(value: Uint8Array | null): void {
    if (value === null) {
      this.nil();
      return;
    }
    const { length } = value;
    if (length < 32) this.byte(0xa0 | length);
    else if (length <= 0xffff) this.#number(0xda, length, 2);
    else this.#number(0xdb, length, 4);
    this.verbatim(value);
  }

  /** A string, as UTF-8. */
  string(value: string): void {
    // Fast path for the empty error of a reply: `TextEncoder` would cost more than the rest.
    if (value === '') this.byte(0xa0);
    else this.bytes(textEncoder.encode(value));
  }

  arrayHeader(count: number): void {
    if (count < 16) this.byte(0x90 | count);
    else if (count <= 0xffff) this.#number(0xdc, count, 2);
    else this.#number(0xdd, count, 4);
  }

  mapHeader(count: number): void {
    if (count < 16) this.byte(0x80 | count);
    else if (count <= 0xffff) this.#number(0xde, count, 2);
    else this.#number(0xdf, count, 4);
  }

  time(value: Timestamp): void {
    this.bytes(this.#timeFormat === 'binary' ? encodeBinaryTime(value) : encodeCompactTime(value));
  }

  /** The byte `head` and a number of `width` bytes, the highest first. */
  #number(head: number, value: number, width: 1 | 2 | 4 | 8): void {
    const start = this.#length;
    this.#length += 1 + width;
    if (this.#length > this.#bytes.length) this.#grow();
    this.#bytes[start] = head;
    // Each byte takes the lowest 8 bits of its number. Shifting would truncate it to 32 bits.
    let rest = value;
    for (let at = start + width; at > start; at -= 1, rest = Math.floor(rest / 256)) {
      this.#bytes[at] = rest;
    }
  }

  /** Moves what was written to where `#length` bytes fit. */
  #grow(): void {
    const grown = new Uint8Array(Math.max(this.#length, this.#bytes.length * 2));
    grown.set(this.#bytes);
    this.#bytes = grown;
  }
}
