/** Carries an FSM's response to the caller. It arrives the same whether or not the caller leads. */

import { wellFormed } from '../../internal/bytes.ts';
import { msgpackCodec } from '../../internal/codec/msgpack-codec.ts';
import { isError } from '../../internal/type-guards.ts';
import { wrapError } from '../../raft/internal.ts';
import { MAX_RESPONSE_BYTES } from '../admin/protocol/frames.ts';

/** A larger frame would close the connection, and leave the other writes on it in doubt. */
export const MAX_ENCODED_BYTES = MAX_RESPONSE_BYTES - 4096;
/** Strings that survive encoding, and are certainly within the size limit. */
const PLAIN_TEXT = /^[^\ud800-\udfff]{0,1024}$/;

/** Returns `[value]`, or the `[name, message, code]` of an error. */
function toArray(response: unknown): unknown[] {
  if (!isError(response)) return [response];
  const code: unknown = Reflect.get(response, 'code');
  const isPlain = typeof code === 'string' || typeof code === 'number';
  return [String(response.name), wellFormed(String(response.message)), isPlain ? code : null];
}

/** Returns `null` for `undefined`. Throws `ERR_NOT_CLONEABLE`. */
export function encodeResponse(response: unknown): Uint8Array | null {
  if (response === undefined) return null;
  try {
    const bytes = msgpackCodec.encode(toArray(response));
    if (bytes.length <= MAX_ENCODED_BYTES) return bytes;
    throw new Error(`expected at most ${MAX_ENCODED_BYTES} bytes, got ${bytes.length}`);
  } catch (error) {
    const failure = 'the command was applied, but its response cannot be sent';
    throw wrapError('ERR_NOT_CLONEABLE', failure, error);
  }
}

/** Reverses {@link encodeResponse}. Throws `ERR_NOT_CLONEABLE`. */
export function decodeResponse(bytes: Uint8Array | null): unknown {
  if (bytes === null) return undefined;
  try {
    const fields = msgpackCodec.decode(bytes);
    if (!Array.isArray(fields)) throw new Error('expected an array');
    if (fields.length === 1) return fields[0];
    const [name, message, code] = fields;
    return Object.assign(new Error(message), { name }, code === null ? {} : { code });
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
    (typeof response === 'string' && PLAIN_TEXT.test(response));
  return isUnchanged ? response : decodeResponse(encodeResponse(response));
}
