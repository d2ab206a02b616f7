/** What the check of a value and the scan of its bytes agree on, so that both accept the same. */

/** Limits for one value. */
export interface ValueLimits {
  /** Arrays and objects inside each other. */
  readonly maxDepth: number;
  /**
   * Elements of all arrays, and keys and values of all objects. A part may have one byte in
   * msgpack, and up to 100 in memory.
   */
  readonly maxParts: number;
}

/** What a `Uint8Array` counts in addition: an empty one takes 200 bytes of memory. */
export const PARTS_OF_BYTES = 3;
/** What an empty object counts in addition: decoding may first make a `Map` of 200 bytes. */
export const PARTS_OF_EMPTY_OBJECT = 2;

/**
 * The longest key of an object, in characters. V8 hashes a string of 16,384 or more by its length
 * alone, so it would compare each such key with all the others.
 */
export const MAX_KEY_LENGTH = 16_000;

/** msgpackr drops this character from the start of a long string. */
export const BYTE_ORDER_MARK = 0xfeff;

/** msgpackr refers to the last buffer that it has used. Above this size, it gets another one. */
export const KEPT_BYTES = 256 * 1024;
