import { throwInvalid } from '../../internal/checks.ts';
import { printable } from '../../internal/log/printable.ts';
import { type Reader, readString } from '../../internal/readers.ts';
import { wrapError } from '../../raft/errors.ts';
import { readValue } from '../../snapshot/value/read-value.ts';
import type { ValueLimits } from '../../snapshot/value/value-format.ts';
import { writeValue } from '../../snapshot/value/write-value.ts';

const LIMITS: ValueLimits = { maxDepth: 8, maxParts: 100_000 };

/** The body of a frame is flat, so a question or an answer travels as its msgpack bytes. */
export function encodeBody(value: unknown): Uint8Array {
  return Uint8Array.from(writeValue(value ?? null, LIMITS));
}

/** Throws `ERR_MALFORMED_MESSAGE` for a body that `read` does not accept. */
export function decodeBody<T>(name: string, body: unknown, read: Reader<T>): T {
  try {
    return read(name, readValue(readBytes(name, body), LIMITS));
  } catch (error) {
    throw wrapError('ERR_MALFORMED_MESSAGE', 'failed to read a message', error);
  }
}

/** Reads the body of a request or an answer that has no content. */
export const readNothing: Reader<null> = () => null;

/** Reads bytes. */
export const readBytes: Reader<Uint8Array> = (name, value) =>
  value instanceof Uint8Array ? value : throwInvalid(name, 'bytes', value);

/** Reads a string that a person will see, without the characters that control a terminal. */
export const readShown: Reader<string> = (name, value) => printable(readString(name, value));

/** Reads `null`, or what `read` accepts. */
export function orNull<T>(read: Reader<T>): Reader<T | null> {
  return (name, value) => (value === null ? null : read(name, value));
}

/**
 * Reads an object. Another release may know other fields: those without a reader are ignored, and
 * missing ones come from `defaults`.
 */
export function objectOf<T>(
  readers: { readonly [Key in keyof T]-?: Reader<T[Key]> },
  defaults: Partial<T> = {},
): Reader<T> {
  const entries = Object.entries<Reader<unknown>>(readers);
  return (name, value) => {
    if (typeof value !== 'object' || value === null) throwInvalid(name, 'an object', value);
    const given: Record<string, unknown> = { ...defaults, ...Object(value) };
    return Object(
      Object.fromEntries(entries.map(([key, read]) => [key, read(`${name}.${key}`, given[key])])),
    );
  };
}
