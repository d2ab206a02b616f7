import { hexByte, MsgpackError } from './error.ts';

/**
 * Longest message that is received, in bytes: 1024 entries (the most one AppendEntries may carry)
 * of 512 KiB (the suggested largest command).
 */
export const MAX_MESSAGE_BYTES = 512 * 1024 * 1024;
/** Longest string or byte slice that is received, in bytes. */
export const MAX_RAW_BYTES = 128 * 1024 * 1024;

/** Whole length of the values whose first byte, 0xc0 to 0xdf, says it; 0 for the others. */
const FIXED_BYTES = [
  1, 0, 1, 1, 0, 0, 0, 0, 0, 0, 5, 9, 2, 3, 5, 9, 2, 3, 5, 9, 3, 4, 6, 10, 18, 0, 0, 0, 0, 0, 0, 0,
];
/** Width of the length that follows the first byte, 0xc0 to 0xdf; 0 where none does. */
const LENGTH_BYTES = [
  0, 0, 0, 0, 1, 2, 4, 1, 2, 4, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 2, 4, 2, 4, 2, 4,
];

/** The big-endian number of `width` bytes that starts at `at`. */
function lengthAt(bytes: Uint8Array, at: number, width: number): number {
  let length = 0;
  for (let i = at; i < at + width; i += 1) length = length * 256 + (bytes[i] ?? 0);
  return length;
}

/**
 * Finds the end of a message without decoding it: messages have no length prefix, and arrive in
 * chunks.
 *
 * Between two chunks it keeps only its position and the number of values that are still missing. An
 * array of n elements is one missing value less and n more. Payloads are skipped, and nothing is
 * recursive.
 */
export class Scanner {
  readonly #maxValues: number;
  #position = 0;
  #missing = 0;
  #seen = 0;

  /** @param maxValues most values of a message, with those in its arrays and maps */
  constructor(maxValues = MAX_MESSAGE_BYTES) {
    this.#maxValues = maxValues;
  }

  /** Prepares for `values` values, one behind the other. */
  expect(values: number): void {
    this.#position = 0;
    this.#missing = values;
    this.#seen = 0;
  }

  /** How far the scan came, from the start of the first value; their length once all are there. */
  get position(): number {
    return this.#position;
  }

  /**
   * Continues to scan the values that start at `bytes[start]`; the bytes before `end` have arrived.
   * True when all values are complete. Throws {@link MsgpackError} at an invalid byte and at a
   * length beyond the limits, before memory is allocated for it.
   */
  scan(bytes: Uint8Array, start: number, end: number): boolean {
    let at = start + this.#position;
    let missing = this.#missing;
    let seen = this.#seen;
    const maxValues = this.#maxValues;
    for (; missing > 0 && at < end && seen < maxValues; seen += 1) {
      const head = bytes[at] ?? 0;
      if (head < 0x80 || head >= 0xe0) {
        at += 1;
        missing -= 1;
      } else if (head < 0xa0) {
        at += 1;
        missing += (head & 0x0f) * (head < 0x90 ? 2 : 1) - 1;
      } else if (head < 0xc0) {
        at += 1 + (head & 0x1f);
        missing -= 1;
      } else {
        const fixed = FIXED_BYTES[head - 0xc0] ?? 0;
        const width = LENGTH_BYTES[head - 0xc0] ?? 0;
        if (fixed === 0 && at + 1 + width > end) break;
        const length = lengthAt(bytes, at + 1, width);
        missing -= 1;
        if (head >= 0xdc) missing += length * (head >= 0xde ? 2 : 1);
        at += fixed > 0 ? fixed : 1 + width + payloadBytes(head, length);
      }
    }
    this.#position = at - start;
    this.#missing = missing;
    this.#seen = seen;
    // A value takes a byte at least, so a false count is refused as soon as it arrives.
    if (this.#position + missing > MAX_MESSAGE_BYTES) {
      throw new MsgpackError(
        `expected a message of at most ${MAX_MESSAGE_BYTES} bytes, ` +
          `got one of at least ${this.#position + missing}`,
      );
    }
    if (seen + missing > maxValues) {
      throw new MsgpackError(`expected at most ${maxValues} values, got ${seen + missing} or more`);
    }
    return missing === 0 && at <= end;
  }
}

/** Bytes behind the header of a string, byte slice or extension; 0 for arrays and maps. */
function payloadBytes(head: number, length: number): number {
  if (head === 0xc1) {
    throw new MsgpackError(`expected the first byte of a value, got ${hexByte(head)}`);
  }
  if (head >= 0xdc) return 0;
  if (length > MAX_RAW_BYTES) {
    throw new MsgpackError(`expected at most ${MAX_RAW_BYTES} bytes in a row, got ${length}`);
  }
  const isExtension = head >= 0xc7 && head <= 0xc9;
  return isExtension ? length + 1 : length;
}
