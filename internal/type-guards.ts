/**
 * Cross-realm type guards. Jest runs all packages in a `node:vm` context with its own `Error`,
 * `Date` and `Map`, where `instanceof` is false for objects created by Node itself.
 */

/** True if `value` has the method `name`. Used to detect optional capabilities. */
export function hasMethod<Name extends string>(
  value: unknown,
  name: Name,
): value is Record<Name, (...args: readonly unknown[]) => unknown> {
  return typeof Object(value)[name] === 'function';
}

/** True when `value` is a promise. Synchronous results need not wait for a microtask. */
export function isPromiseLike<T>(value: T | PromiseLike<T>): value is PromiseLike<T> {
  return (
    typeof value === 'object' &&
    value !== null &&
    'then' in value &&
    typeof value.then === 'function'
  );
}

/** True for a built-in object from another realm. Skips `toString` for same-realm objects. */
function isForeign(value: unknown, className: string): boolean {
  if (typeof value !== 'object' || value === null || value instanceof Object) return false;
  return Object.prototype.toString.call(value) === `[object ${className}]`;
}

/**
 * True for an error from any realm. A plain object with a `message` may be a result, so it does not
 * count.
 */
export function isError(value: unknown): value is Error {
  return value instanceof Error || isForeign(value, 'Error') || isForeign(value, 'DOMException');
}

/** True for a `Uint8Array` or a `Buffer` of any realm. */
export function isBytes(value: unknown): value is Uint8Array {
  return value instanceof Uint8Array || isForeign(value, 'Uint8Array');
}

/** True for an `ArrayBuffer` of any realm. */
export function isArrayBuffer(value: unknown): value is ArrayBuffer {
  return value instanceof ArrayBuffer || isForeign(value, 'ArrayBuffer');
}

/** True for a `Date` of any realm. */
export function isDate(value: unknown): value is Date {
  return value instanceof Date || isForeign(value, 'Date');
}

/** True for a `RegExp` of any realm. */
export function isRegExp(value: unknown): value is RegExp {
  return value instanceof RegExp || isForeign(value, 'RegExp');
}

/** True for a `Map` of any realm. */
export function isMap(value: unknown): value is Map<unknown, unknown> {
  return value instanceof Map || isForeign(value, 'Map');
}

/** True for a `Set` of any realm. */
export function isSet(value: unknown): value is Set<unknown> {
  return value instanceof Set || isForeign(value, 'Set');
}

/** True for an object literal of any realm, and for an object without a prototype. */
export function isPlainObject(value: unknown): value is Record<string, unknown> {
  if (typeof value !== 'object' || value === null) return false;
  const prototype: object | null = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}
