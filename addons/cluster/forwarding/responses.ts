/** Carries a command's response or failure to the caller, the same whether or not it leads. */

import { wellFormed } from '../../../internal/bytes.ts';
import { COMMAND_LIMITS } from '../../../internal/codec/msgpack-codec.ts';
import { readValue } from '../../../internal/codec/read-value.ts';
import { writeValue } from '../../../internal/codec/write-value.ts';
import { receivedError } from '../../../internal/raft-error.ts';
import { isError } from '../../../internal/type-guards.ts';
import { assertString } from '../../../internal/validators.ts';
import { asError, codeOf, wrapError } from '../../../raft/internal.ts';
import { MAX_RESPONSE_BYTES, truncateErrorText } from '../../admin/protocol/frames.ts';
import { oncePerCause } from './write.ts';

/** A larger frame would close the connection, and leave the other writes on it in doubt. */
export const MAX_ENCODED_BYTES = MAX_RESPONSE_BYTES - 4096;
/** A string of this length is certainly within the size limit. */
const SHORT_TEXT_LENGTH = 1024;
/** An error's name, message and code. */
const ERROR_FIELDS = 3;
/** Tags carry the values that plain MessagePack cannot. */
export const TAGGED = { ...COMMAND_LIMITS, hasTags: true };

/** Unlike `String`, it does not throw for an object without `toString`. */
function textOf(value: unknown): string {
  return typeof value === 'string' ? value : asError(value).message;
}

/** Encodes `fields`. An error's path begins with `name`, in place of the last field's position. */
export function writeFields(name: string, fields: readonly unknown[]): Uint8Array {
  try {
    return writeValue(fields, TAGGED);
  } catch (error) {
    const position = `[${fields.length - 1}]`;
    if (!(isError(error) && error.message.startsWith(position))) throw error;
    throw new TypeError(name + error.message.slice(position.length));
  }
}

/** Returns `[value]`, or the `[name, message, code]` of an error. */
function toArray(response: unknown): unknown[] {
  if (!isError(response)) return [response];
  const code: unknown = Reflect.get(response, 'code');
  const isPlain = typeof code === 'string' || typeof code === 'number';
  return [textOf(response.name), wellFormed(textOf(response.message)), isPlain ? code : null];
}

function toError([name, message, code]: readonly unknown[]): Error {
  const error = Object.assign(new Error(String(message)), { name: String(name) });
  return code === null ? error : Object.assign(error, { code });
}

/**
 * Returns `null` for `undefined`. Throws `ERR_NOT_CLONEABLE`.
 *
 * @param roomBytes how much more the leader may hold. A short response always fits
 */
export function encodeResponse(
  response: unknown,
  roomBytes = MAX_ENCODED_BYTES,
): Uint8Array | null {
  if (response === undefined) return null;
  try {
    const bytes = writeFields('response', toArray(response)).slice();
    if (bytes.length > MAX_ENCODED_BYTES) {
      throw new Error(`expected at most ${MAX_ENCODED_BYTES} bytes, got ${bytes.length}`);
    }
    if (bytes.length <= Math.max(roomBytes, SHORT_TEXT_LENGTH)) return bytes;
    throw new Error('the leader holds too many large responses');
  } catch (error) {
    const failure = 'the command was applied, but its response cannot be sent';
    throw wrapError('ERR_NOT_CLONEABLE', failure, error);
  }
}

/** Reverses {@link encodeResponse}. Throws `ERR_NOT_CLONEABLE`. */
export function decodeResponse(bytes: Uint8Array | null): unknown {
  if (bytes === null) return undefined;
  try {
    const fields = readValue(bytes, TAGGED);
    if (!Array.isArray(fields)) throw new Error('expected an array');
    return fields.length === 1 ? fields[0] : toError(fields);
  } catch (error) {
    const failure = 'the command was applied, but its response cannot be read';
    throw wrapError('ERR_NOT_CLONEABLE', failure, error);
  }
}

/** Returns what a follower would receive. Throws `ERR_NOT_CLONEABLE`. */
export function copyResponse(response: unknown): unknown {
  const isUnchanged =
    response === null ||
    typeof response === 'boolean' ||
    (Number.isSafeInteger(response) && !Object.is(response, -0)) ||
    (typeof response === 'string' && response.length <= SHORT_TEXT_LENGTH);
  return isUnchanged ? response : decodeResponse(encodeResponse(response));
}

/**
 * Returns a failure's code and message, and then the name, message and code of any `cause`, and of
 * that one's. The first is what a handler threw, and the second says why its command failed.
 */
export function encodeFailure(error: Error): unknown[] {
  const { cause } = error;
  const causes = isError(cause) ? [cause, cause.cause].filter(isError).flatMap(toArray) : [];
  return [codeOf(error) || 'ERR_REMOTE', error.message, ...causes].map((field) =>
    typeof field === 'string' ? truncateErrorText(field) : field,
  );
}

/** Reverses {@link encodeFailure}. */
export function decodeFailure([code, message, ...causes]: readonly unknown[]): Error {
  const error = receivedError(assertString('code', code), assertString('message', message));
  if (causes.length === 0) return error;
  const cause = toError(causes);
  if (causes.length > ERROR_FIELDS) cause.cause = toError(causes.slice(ERROR_FIELDS));
  return Object.assign(error, { cause });
}

/** Returns the failure that a follower would receive. */
export const copyFailure = oncePerCause((error) => decodeFailure(encodeFailure(error)));
