// V8 runs a full collection whenever a few tens of megabytes of buffers accumulate; see gc.ts. Code
// that moves bulk data therefore frees each buffer that it has finished with. That is safe only if
// user code has never seen the buffer, so each stream and sink on its path must be unshared.

import { isNodeJS } from './is-node-js.ts';

/** The size of a TLS record. A smaller buffer is cheaper to leave to the collector. */
export const MIN_FREED_BYTES = 16 * 1024;

/** Missing on Node.js 20, where every buffer is left to the collector. */
const transfer: unknown = isNodeJS() && Reflect.get(ArrayBuffer.prototype, 'transfer');

const unshared = new WeakSet<object>();

/**
 * Declares that a stream or sink of this library neither keeps the chunks that pass through it nor
 * shows them to other code, and that no two chunks that it produces share memory. For a log store,
 * it declares that every read returns new copies. For a buffer, it declares that only the library
 * has seen it, and for an AppendEntries request, that nothing else needs the data of its entries.
 */
export function markUnshared(carrier: object): void {
  unshared.add(carrier);
}

/**
 * True after {@link markUnshared}, unless a method has been overridden on the object. A wrapper or
 * a proxy is another object, so it is never unshared.
 */
export function isUnshared(carrier: object): boolean {
  if (!unshared.has(carrier)) return false;
  const prototype: object = Object.getPrototypeOf(carrier);
  return Reflect.ownKeys(carrier).every((key) => !(key in prototype));
}

/**
 * Frees the memory of `bytes` now, which leaves every view of it empty. The caller must be its only
 * owner, and **no read or write may be in progress**, because the system would use freed memory.
 * Does nothing if `bytes` is small, or only a part of its buffer.
 */
export function freeBytes(bytes: Uint8Array): void {
  if (bytes.length < MIN_FREED_BYTES || typeof transfer !== 'function') return;
  if (bytes.length === bytes.buffer.byteLength) transfer.call(bytes.buffer, 0);
}
