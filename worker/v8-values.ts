import { createHash } from 'node:crypto';
import { DefaultDeserializer, serialize } from 'node:v8';

/** Throws unless `bytes` are exactly one value. `v8.deserialize` would ignore what follows it. */
function decode(bytes: Uint8Array): unknown {
  const deserializer = new DefaultDeserializer(bytes);
  deserializer.readHeader();
  const value: unknown = deserializer.readValue();
  try {
    deserializer.readRawBytes(1);
  } catch {
    return value;
  }
  throw new RangeError('more data follows the value');
}

function digestOf(value: unknown): string {
  return createHash('sha256').update(serialize(value)).digest('hex');
}

/**
 * True if both are the output of `v8.serialize` for the same value, with the same order and the same
 * shared objects. V8 writes a whole number as a double once any object of that shape has held a
 * fraction in the thread, so equal values compare equal only if one thread encodes both.
 *
 * It does not use the FSM's `restore`, which would hide the very data that it loses.
 */
export function isSameV8Value(one: Uint8Array, other: Uint8Array): boolean {
  try {
    // The first pass only settles the shapes, which last while an object has them.
    let value = decode(one);
    value = decode(one);
    const expected = digestOf(value);
    value = decode(other);
    return digestOf(value) === expected;
  } catch {
    return false;
  }
}
