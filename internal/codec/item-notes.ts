/**
 * What is known about an item's objects only after it has been encoded. A note is a tagged value
 * around the whole item, `{ tag: [numbers, item] }`, so the item's own bytes stay as they are.
 */

import { MsgpackError } from '../msgpack/error.ts';

/** These numbers are part of the stored formats. They continue those of `Tag`. */
export const NoteTag = {
  /** The numbers of the objects to freeze. */
  Frozen: 6,
  /** Pairs of an object's number and an ID. Dates with one ID are one object. Comes first. */
  SharedDates: 7,
} as const;

/** A map with one entry, the tag, an array of two, and a `bin 32` with its length. */
const HEAD_BYTES = 8;
const NUMBER_BYTES = 4;
const NONE: readonly number[] = [];

/** Returns a copy of an encoded item with a note around it. */
export function withNote(tag: number, numbers: readonly number[], item: Uint8Array): Uint8Array {
  const sizeBytes = NUMBER_BYTES * numbers.length;
  const bytes = new Uint8Array(HEAD_BYTES + sizeBytes + item.length);
  setUint32(bytes, 0, 0x8100_92c6 + (tag << 16));
  setUint32(bytes, HEAD_BYTES - NUMBER_BYTES, sizeBytes);
  for (const [at, one] of numbers.entries()) setUint32(bytes, HEAD_BYTES + NUMBER_BYTES * at, one);
  bytes.set(item, HEAD_BYTES + sizeBytes);
  return bytes;
}

/** A `DataView` would move a small array out of the heap, which costs more than the whole note. */
function setUint32(bytes: Uint8Array, offset: number, value: number): void {
  for (let at = 0; at < NUMBER_BYTES; at += 1) bytes[offset + at] = value >>> (24 - 8 * at);
}

/** True if an encoded item begins with a note. */
export function hasNote(bytes: Uint8Array): boolean {
  return bytes[0] === 0x81 && (bytes[1] === NoteTag.Frozen || bytes[1] === NoteTag.SharedDates);
}

/** Splits off the note with this tag, if the bytes begin with it. Throws a `MsgpackError`. */
export function takeNote(tag: number, bytes: Uint8Array): [readonly number[], Uint8Array] {
  if (bytes[0] !== 0x81 || bytes[1] !== tag) return [NONE, bytes];
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const hasHead = bytes.length > HEAD_BYTES && bytes[2] === 0x92 && bytes[3] === 0xc6;
  const sizeBytes = hasHead ? view.getUint32(HEAD_BYTES - NUMBER_BYTES) : 0;
  const unitBytes = tag === NoteTag.SharedDates ? 2 * NUMBER_BYTES : NUMBER_BYTES;
  const end = HEAD_BYTES + sizeBytes;
  if (sizeBytes === 0 || sizeBytes % unitBytes > 0 || end >= bytes.length)
    throw new MsgpackError(`the content of tag ${tag} is invalid`);
  const numbers: number[] = [];
  for (let at = HEAD_BYTES; at < end; at += NUMBER_BYTES) numbers.push(view.getUint32(at));
  return [numbers, bytes.subarray(end)];
}
