/**
 * Copies the application's values between threads with the structured clone algorithm. Unlike
 * `postMessage`, this keeps the properties of errors, copies only the visible part of a `Buffer`,
 * and confines a failure to one value.
 */
import { types } from 'node:util';
import { DefaultDeserializer, serialize } from 'node:v8';
import { RaftError } from '../internal/raft-error.ts';
import { isError } from '../internal/type-guards.ts';

/** A value that `postMessage` always accepts: a primitive, or the bytes of any other value. */
export type EncodedValue = undefined | null | boolean | number | bigint | string | Uint8Array;

/** A value with the properties of each error in it. Cloning preserves the errors' identity. */
interface Parcel {
  readonly value: unknown;
  readonly errors: ReadonlyMap<Error, PropertyDescriptorMap>;
}

/**
 * True for a `Blob`, a `URL` or a similar object, whose contents the serializer cannot see. It
 * would write `{}` without an error.
 */
function isOpaque(value: object): boolean {
  if (!(Symbol.toStringTag in value) || isError(value) || Object.keys(value).length > 0)
    return false;
  return !(types.isAnyArrayBuffer(value) || types.isBoxedPrimitive(value));
}

/** Visits the objects in a value, and throws for one that would arrive empty. */
function checkParts(root: unknown, childrenOfError: (error: Error) => unknown[]): void {
  // Iterating over a set also visits the items that are added meanwhile.
  const parts = new Set<object>();
  const visit = (part: unknown): void => {
    if (typeof part === 'object' && part !== null && !ArrayBuffer.isView(part)) parts.add(part);
  };
  visit(root);
  for (const part of parts) {
    if (types.isNativeError(part)) childrenOfError(part).forEach(visit);
    else if (types.isMap(part)) [...part].flat().forEach(visit);
    else if (types.isSet(part)) part.forEach(visit);
    else if (!isOpaque(part)) Object.values(part).forEach(visit);
    else throw new TypeError(`${Object.prototype.toString.call(part)} could not be cloned`);
  }
}

function canClone(value: unknown): boolean {
  try {
    serialize(value);
    return true;
  } catch {
    return false;
  }
}

/** Returns the properties that cloning an error would drop. Omits those that cannot be cloned. */
function propertiesOf(error: Error): PropertyDescriptorMap {
  const properties: PropertyDescriptorMap = {};
  for (const key of ['name', 'message', 'stack', ...Object.getOwnPropertyNames(error)]) {
    try {
      const value: unknown = Reflect.get(error, key);
      serialize(value);
      checkParts(value, () => []);
      const enumerable = Object.prototype.propertyIsEnumerable.call(error, key);
      properties[key] = { value, enumerable, writable: true, configurable: true };
    } catch {
      // The value cannot be cloned, or its getter has thrown.
    }
  }
  return properties;
}

/** Replaces an error that cloning would reject, or would turn into a plain object. */
function cloneableError(error: Error): Error {
  if (types.isNativeError(error) && canClone(error)) return error;
  return Object.defineProperties(new Error(), propertiesOf(error));
}

function findErrors(root: unknown): Parcel['errors'] {
  const errors = new Map<Error, PropertyDescriptorMap>();
  checkParts(root, (error) => {
    const properties = propertiesOf(error);
    errors.set(error, properties);
    return Object.values(properties).map(({ value }) => value);
  });
  return errors;
}

/** Captures the current state of a value. Throws if it cannot be cloned, which an error always can. */
export function encodeValue(value: unknown): EncodedValue {
  if (value === undefined || value === null) return value;
  switch (typeof value) {
    case 'boolean':
    case 'number':
    case 'bigint':
    case 'string':
      return value;
    default: {
      const root = isError(value) ? cloneableError(value) : value;
      return serialize({ value: root, errors: findErrors(root) } satisfies Parcel);
    }
  }
}

/** Gives each typed array its own memory. By default, they would be views of the message. */
class CopyingDeserializer extends DefaultDeserializer {
  _readHostObject(): ArrayBufferView {
    const read: () => ArrayBufferView = Reflect.get(
      DefaultDeserializer.prototype,
      '_readHostObject',
    );
    const view = read.call(this);
    const { buffer } = new Uint8Array(view.buffer, view.byteOffset, view.byteLength).slice();
    return Buffer.isBuffer(view)
      ? Buffer.from(buffer)
      : Reflect.construct(view.constructor, [buffer]);
  }
}

/** Reverses {@link encodeValue}. Throws if the value is nested too deeply for this thread's stack. */
export function decodeValue(encoded: EncodedValue): unknown {
  if (typeof encoded !== 'object' || encoded === null) return encoded;
  const deserializer = new CopyingDeserializer(encoded);
  deserializer.readHeader();
  const { value, errors }: Parcel = deserializer.readValue();
  for (const [error, properties] of errors) {
    Object.defineProperties(error, properties);
    if (error.name === 'RaftError') Object.setPrototypeOf(error, RaftError.prototype);
  }
  return value;
}
