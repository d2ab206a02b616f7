import { invalidArgument, throwInvalid } from '../../internal/checks.ts';
import { msgpackCodec } from '../../internal/codec/msgpack-codec.ts';
import { isPlainObject } from '../../internal/type-guards.ts';
import { assertBytes, type Validator } from '../../internal/validators.ts';
import { asError } from '../../raft/internal.ts';

const MAX_META_BYTES = 4096;

/** Validates an encoded `meta`, and returns a copy of the bytes. */
export const readMeta: Validator<Uint8Array> = (name, value) => {
  const bytes = assertBytes(name, value);
  if (bytes.length > MAX_META_BYTES) {
    throw invalidArgument(`${name} must be at most ${MAX_META_BYTES} bytes, got ${bytes.length}`);
  }
  const meta = msgpackCodec.decode(bytes);
  return isPlainObject(meta) ? bytes.slice() : throwInvalid(name, 'a plain object', meta);
};

/** Throws `ERR_INVALID_ARGUMENT`. */
export function encodeMeta(meta: unknown = {}): Uint8Array {
  let bytes: Uint8Array;
  try {
    bytes = msgpackCodec.encode(meta);
  } catch (error) {
    throw invalidArgument(`meta must be plain data: ${asError(error).message}`);
  }
  return readMeta('meta', bytes);
}

/** Returns a copy for one caller. Its type is the application's promise. */
export function decodeMeta<Meta>(bytes: Uint8Array | null | undefined): Meta | null {
  return bytes ? (msgpackCodec.decode(bytes) as Meta) : null;
}
