// This sub-path loads no native code, unlike the package's root.
import { Unpackr } from 'msgpackr/unpack';
import { MsgpackError } from '../../internal/msgpack/error.ts';
import { scanValue } from './scan-value.ts';
import { KEPT_BYTES, type ValueLimits } from './value-format.ts';

/** V8 keeps an object's numbered properties in a table once one of them had this number. */
const SPARSE_INDEX = 2 ** 30;
const NIL = Uint8Array.of(0xc0);

const asObjects = new Unpackr({ useRecords: false, mapsAsObjects: true, copyBuffers: true });
const asViews = new Unpackr({ useRecords: false, mapsAsObjects: true, copyBuffers: false });
const asMaps = new Unpackr({ useRecords: false, mapsAsObjects: false, copyBuffers: true });

/**
 * Replaces each `Map` by an object, for the keys that msgpackr must not assign: it would rename
 * `__proto__`, and for `{ 1000: 0 }`, which has 7 bytes, V8 would allocate an array of 12 KB.
 */
function withObjects(value: unknown): unknown {
  if (Array.isArray(value)) {
    for (const [index, element] of value.entries()) value[index] = withObjects(element);
  }
  if (!(value instanceof Map)) return value;
  const object: Record<string, unknown> = {};
  let isSparse = false;
  for (const [key, part] of value) {
    if (!isSparse && key.charCodeAt(0) <= 0x39) {
      object[SPARSE_INDEX] = null;
      delete object[SPARSE_INDEX];
      isSparse = true;
    }
    if (key === '__proto__') defineOwn(object, key, withObjects(part));
    else object[key] = withObjects(part);
  }
  return object;
}

/** Makes a property as `JSON.parse` does: assigning `__proto__` would replace the prototype. */
function defineOwn(object: object, key: string, value: unknown): void {
  const descriptor = { value, enumerable: true, writable: true, configurable: true };
  Object.defineProperty(object, key, descriptor);
}

/**
 * Decodes exactly one msgpack value, which shares no memory with `bytes`. Time and memory are in
 * proportion to the bytes. Throws a `MsgpackError` for what `writeValue` would refuse.
 */
export function readValue(bytes: Uint8Array, limits: ValueLimits): unknown {
  return read(asObjects, bytes, limits);
}

/** As {@link readValue}, but a `Uint8Array` in the value may be a part of `bytes`. */
export function viewValue(bytes: Uint8Array, limits: ValueLimits): unknown {
  return read(asViews, bytes, limits);
}

function read(unpackr: Unpackr, bytes: Uint8Array, limits: ValueLimits): unknown {
  const { hasSpecialKey } = scanValue(bytes, limits);
  // msgpackr adds a property to its input, and gives the parts of a `Buffer` as `Buffer`s.
  const input = new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);
  const value: unknown = hasSpecialKey ? withObjects(asMaps.unpack(input)) : unpackr.unpack(input);
  if (input.buffer.byteLength > KEPT_BYTES) asObjects.unpack(NIL);
  if (value === undefined) throw new MsgpackError('expected a value, got undefined');
  return value;
}
