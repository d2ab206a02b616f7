import { copyTime, Timestamp } from '../../internal/time/timestamp.ts';
import {
  isArrayBuffer,
  isBytes,
  isDate,
  isError,
  isMap,
  isRegExp,
  isSet,
} from '../../internal/type-guards.ts';

/**
 * Deep-copies a value returned by a state machine. Errors and other instances keep their class and
 * own properties, but lose `#private` fields, which cannot be read. Functions and objects such as
 * promises and streams are shared rather than copied.
 *
 * Never throws, because the command has already been applied. If a getter throws, returns the
 * original value.
 *
 * `structuredClone` would lose an error's class and `code`.
 */
export function copyValue<T>(value: T): T {
  if (typeof value !== 'object' || value === null) return value;
  try {
    // The copy has the same class and properties.
    return deepCopy(value) as T;
  } catch {
    return value;
  }
}

/** Iterative, so deep nesting cannot overflow the stack. */
function deepCopy(root: object): unknown {
  const copies = new Map<object, object>();
  const copyOf = (value: unknown): unknown => {
    if (typeof value !== 'object' || value === null) return value;
    const known = copies.get(value);
    if (known !== undefined) return known;
    const empty = emptyLike(value);
    if (empty === null) return copyLeaf(value);
    copies.set(value, empty);
    return empty;
  };
  const result = copyOf(root);
  // The loop also visits what `fill` adds to the map.
  for (const [source, copy] of copies) fill(copy, source, copyOf);
  return result;
}

/** Returns an empty object of the same class, or `null` if the value is not a container. */
function emptyLike(value: object): object | null {
  const prototype: object | null = Object.getPrototypeOf(value);
  if (prototype === Object.prototype) return {};
  if (Array.isArray(value)) return Object.setPrototypeOf(new Array(value.length), prototype);
  if (isMap(value)) return Object.setPrototypeOf(new Map(), prototype);
  if (isSet(value)) return Object.setPrototypeOf(new Set(), prototype);
  if (value instanceof DOMException) return new DOMException(value.message, value.name);
  if (isError(value)) return Object.setPrototypeOf(new Error(), prototype);
  const isOrdinary = Object.prototype.toString.call(value) === '[object Object]';
  return isOrdinary ? Object.create(prototype) : null;
}

function copyLeaf(value: object): object {
  // `structuredClone` would copy the entire backing buffer, and lose these classes.
  if (isBytes(value)) return Uint8Array.prototype.slice.call(value);
  if (value instanceof Timestamp) return copyTime(value);
  if (isDate(value)) return new Date(value);
  const isCloned = ArrayBuffer.isView(value) || isArrayBuffer(value) || isRegExp(value);
  if (isCloned) return structuredClone(value);
  return value instanceof URL ? new URL(value.href) : value;
}

function fill(copy: object, source: object, copyOf: (value: unknown) => unknown): void {
  if (isMap(source)) {
    for (const [key, value] of source) Map.prototype.set.call(copy, copyOf(key), copyOf(value));
  } else if (isSet(source)) {
    for (const value of source) Set.prototype.add.call(copy, copyOf(value));
  }
  for (const key of Reflect.ownKeys(source)) {
    if (key === 'length' && Array.isArray(source)) continue;
    const value = copyOf(Reflect.get(source, key));
    const enumerable = Object.prototype.propertyIsEnumerable.call(source, key);
    // An assignment is faster, but would call an inherited setter such as `__proto__`.
    if (enumerable && !(key in copy)) Reflect.set(copy, key, value);
    else
      Object.defineProperty(copy, key, { value, enumerable, writable: true, configurable: true });
  }
}
