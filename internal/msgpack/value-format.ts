/** What `writeValue` and `readValue` agree on, so that each accepts what the other one does. */

/** Limits for one value. */
export interface ValueLimits {
  /** Arrays and objects inside each other. */
  readonly maxDepth: number;
  /**
   * Elements of all arrays, and keys and values of all objects. A part may have one byte in
   * msgpack, and about 64 in memory.
   */
  readonly maxParts: number;
}

/** What a `Uint8Array` counts in addition: an empty one takes 200 bytes of memory. */
export const PARTS_OF_BYTES = 3;

/**
 * The longest key of an object, in characters. V8 hashes a string of 16,384 or more by its length
 * alone, so it would compare each such key with all the others.
 */
export const MAX_KEY_LENGTH = 16_000;

/** The extension type of `undefined`, as in msgpackr and notepack. Its data is one byte, 0. */
export const UNDEFINED_EXTENSION = 0;
/** The extension type of the timestamps of msgpack: -1. */
export const TIMESTAMP_EXTENSION = 0xff;
