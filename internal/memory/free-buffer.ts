// Every unused buffer brings V8's next full collection closer; see gc.ts. Code that moves bulk data
// therefore frees each buffer that it has finished with. That is safe only if user code has never seen
// the buffer, which ownership.ts decides.

import { invalidArgument } from '../checks.ts';
import { isNodeJS } from '../is-node-js.ts';
import { isArrayBuffer } from '../type-guards.ts';

/** The size of a TLS record. A smaller buffer is cheaper to leave to the collector. */
export const MIN_FREED_BYTES = 16 * 1024;

const NO_BYTES = new Uint8Array(0);

/**
 * Frees the memory of `bytes` now, which leaves every view of it empty. The caller must be its only
 * owner, and **no read or write may be in progress**, because the system would use freed memory.
 * Does nothing if `bytes` is small or only a part of its buffer.
 */
export function freeBuffer(bytes: Uint8Array): void {
  if (bytes.length < MIN_FREED_BYTES || !isNodeJS()) return;
  const { buffer } = bytes;
  if (bytes.length === buffer.byteLength && isArrayBuffer(buffer)) buffer.transfer(0);
}

/**
 * True if the memory of `bytes` is gone, because it was freed, or transferred to another thread.
 * Such an array has length 0, so code that only reads it would take it for empty data.
 */
export function isFreed(bytes: Uint8Array | null | undefined): boolean {
  return bytes?.length === 0 && !isReadable(bytes);
}

/** Unlike `ArrayBuffer.prototype.detached`, this also covers a resizable buffer that has shrunk. */
function isReadable(empty: Uint8Array): boolean {
  try {
    NO_BYTES.set(empty);
    return true;
  } catch {
    return false;
  }
}

/** Creates the `ERR_INVALID_ARGUMENT` error for an array that {@link isFreed}. */
export function freedError(name: string): Error {
  return invalidArgument(`${name} is detached: its ArrayBuffer was transferred or freed`);
}

/** Throws {@link freedError} if `bytes` {@link isFreed}. */
export function assertNotFreed(name: string, bytes: Uint8Array | null): void {
  if (isFreed(bytes)) throw freedError(name);
}
