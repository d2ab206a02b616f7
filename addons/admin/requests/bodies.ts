import type { Server } from '../../../index.ts';
import { concatBytes } from '../../../internal/bytes.ts';
import { viewValue } from '../../../internal/codec/read-value.ts';
import type { ValueLimits } from '../../../internal/codec/value-format.ts';
import { writeValue } from '../../../internal/codec/write-value.ts';
import { escapeName, printable } from '../../../internal/text.ts';
import { isBytes, isPlainObject } from '../../../internal/type-guards.ts';
import { assertBytes, assertString, type Validator } from '../../../internal/validators.ts';
import { wrapError } from '../../../raft/internal.ts';
import { ChunkedBytes, LONG_BYTES, longBytesHeader } from '../protocol/frames.ts';

const LIMITS: ValueLimits = { maxDepth: 8, maxElements: 100_000 };
const NIL_BYTES = 1;

/** Encodes a request or response body as msgpack bytes, because frames allow little nesting. */
export function encodeBody(value: unknown): Uint8Array {
  const [key, last] = (isPlainObject(value) && Object.entries(value).at(-1)) || [];
  if (!(isPlainObject(value) && key !== undefined && isBytes(last) && last.length >= LONG_BYTES)) {
    return new Uint8Array(writeValue(value ?? null, LIMITS));
  }
  // msgpackr would first copy a long byte string into a new buffer of four times its size.
  const head = writeValue({ ...value, [key]: null }, LIMITS).subarray(0, -NIL_BYTES);
  return concatBytes([head, longBytesHeader(last.length), last]);
}

/** Like {@link encodeBody} for a response, but takes ownership of `bytes` instead of copying. */
export function encodeOwnedBytes(bytes: Uint8Array): Uint8Array | ChunkedBytes {
  if (bytes.length < LONG_BYTES) return encodeBody(bytes);
  return new ChunkedBytes([longBytesHeader(bytes.length), bytes]);
}

/**
 * Throws `ERR_MALFORMED_MESSAGE` for a body that `read` does not accept. Byte strings in the result
 * are views of `body`.
 */
export function decodeBody<T>(name: string, body: unknown, read: Validator<T>): T {
  try {
    return read(name, viewValue(assertBytes(name, body), LIMITS));
  } catch (error) {
    throw wrapError('ERR_MALFORMED_MESSAGE', 'failed to read a message', error);
  }
}

/** Reads an empty request or response body. */
export const readNothing: Validator<null> = () => null;

/** Reads a string for display, sanitizing terminal control characters. */
export const readPrintable: Validator<string> = (name, value) =>
  printable(assertString(name, value));

/** Reads a server ID for display. A request can name the server by the result. */
export const readID: Validator<string> = (name, value) => escapeName(assertString(name, value));

/** Returns the member that a request names, by its ID or by what {@link readID} made of it. */
export function findMember(members: readonly Server[], id: string): Server | undefined {
  return members.find((one) => one.id === id) ?? members.find((one) => escapeName(one.id) === id);
}
