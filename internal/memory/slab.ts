import { copyRange, LARGEST_INLINE_BYTES } from './copy-range.ts';
import { fillYoungHeap } from './gc.ts';

/** Size of a block for small copies. A single copy keeps its whole block alive. */
const SLAB_BYTES = 8192;
/** Larger copies get their own buffer. */
const LARGEST_SHARED_BYTES = 1024;
const ENTRY_SLAB_BYTES = 65_536;
const LARGEST_SHARED_ENTRY_BYTES = 8192;
/** Small enough for `Buffer.allocUnsafe` to use its pool. A multiple of the alignment. */
const USER_BLOCK_BYTES = 4088;
const USER_ALIGNMENT_BYTES = 8;
/**
 * A large incoming command needs this many buffers, for chunks and messages, in addition to its
 * copy.
 */
const BUFFERS_PER_COPY = 4;

/** Node's `Buffer` overrides `slice` to return a view instead of a copy. */
const copyingSlice = Uint8Array.prototype.slice;

/** The unused part of a block from the `Buffer` pool. */
interface UserBlock {
  readonly buffer: ArrayBufferLike;
  offset: number;
  readonly end: number;
}

let slab = new ArrayBuffer(SLAB_BYTES);
let used = 0;
let entrySlab = new ArrayBuffer(0);
let entrySlabUsedBytes = 0;
let userBlock: UserBlock | null = null;

/** Copies `bytes` from `start` to `end` into a buffer of their own. Keeps the class of `bytes`. */
export function unpooledCopy(bytes: Uint8Array, start = 0, end = bytes.length): Uint8Array {
  return copyingSlice.call(bytes, start, end);
}

/** Like {@link unpooledCopy}, but returns a plain `Uint8Array`. For copies that are short-lived. */
export function ownCopy(bytes: Uint8Array, start: number, end: number): Uint8Array {
  if (end - start > LARGEST_SHARED_BYTES) fillYoungHeap(end - start);
  return new Uint8Array(bytes.subarray(start, end));
}

/**
 * Like {@link unpooledCopy}, for internal use. Medium-sized copies share a slab: a separate buffer for
 * each would take four times as long, mostly in garbage collection.
 */
export function pooledCopy(bytes: Uint8Array, start = 0, end = bytes.length): Uint8Array {
  const size = end - start;
  if (size <= LARGEST_INLINE_BYTES) return unpooledCopy(bytes, start, end);
  const source = size === bytes.length ? bytes : bytes.subarray(start, end);
  if (size > LARGEST_SHARED_BYTES) {
    fillYoungHeap(BUFFERS_PER_COPY * size);
    // Unlike `slice`, the constructor does not fill the memory with zeros first.
    return new Uint8Array(source);
  }
  const copy = allocate(size);
  copy.set(source);
  return copy;
}

/**
 * Like {@link pooledCopy}, for the data of a log entry. Entries are released in the order in which
 * they were allocated, so larger ones can share a block without keeping much unused memory alive.
 */
export function copyEntryData(bytes: Uint8Array, start = 0, end = bytes.length): Uint8Array {
  const size = end - start;
  if (size <= LARGEST_SHARED_BYTES || size > LARGEST_SHARED_ENTRY_BYTES) {
    return pooledCopy(bytes, start, end);
  }
  return copyToEntrySlab(bytes, start, end, BUFFERS_PER_COPY);
}

/** Like {@link copyEntryData}, for an entry from a store, which has passed through no other buffer. */
export function copyStoredData(bytes: Uint8Array, start: number, end: number): Uint8Array {
  const size = end - start;
  if (size <= LARGEST_SHARED_BYTES) return pooledCopy(bytes, start, end);
  if (size > LARGEST_SHARED_ENTRY_BYTES) return ownCopy(bytes, start, end);
  return copyToEntrySlab(bytes, start, end, 1);
}

function copyToEntrySlab(
  bytes: Uint8Array,
  start: number,
  end: number,
  buffersPerCopy: number,
): Uint8Array {
  const size = end - start;
  if (entrySlabUsedBytes + size > entrySlab.byteLength) {
    fillYoungHeap(buffersPerCopy * ENTRY_SLAB_BYTES);
    // Zeroed, or a store that clones an entry's whole buffer would save the process's old memory.
    entrySlab = new ArrayBuffer(ENTRY_SLAB_BYTES);
    entrySlabUsedBytes = 0;
  }
  const copy = new Uint8Array(entrySlab, entrySlabUsedBytes, size);
  entrySlabUsedBytes += size;
  copy.set(size === bytes.length ? bytes : bytes.subarray(start, end));
  return copy;
}

/** Allocates `size` zeroed bytes. Small allocations are non-overlapping views of a shared slab. */
export function allocate(size: number): Uint8Array {
  if (size > LARGEST_SHARED_BYTES) return new Uint8Array(size);
  if (used + size > SLAB_BYTES) {
    slab = new ArrayBuffer(SLAB_BYTES);
    used = 0;
  }
  used += size;
  return new Uint8Array(slab, used - size, size);
}

/**
 * Returns a copy that user code may retain and mutate. Medium-sized copies use Node's `Buffer` pool
 * if available: misuse of their `.buffer` cannot corrupt log entries, they are aligned for any
 * typed array, and Node prevents transferring that pool to a worker thread.
 */
export function copyForUser(bytes: Uint8Array, start = 0, end = bytes.length): Uint8Array {
  const length = end - start;
  if (length === 0 || length > LARGEST_SHARED_BYTES) {
    return new Uint8Array(length === bytes.length ? bytes : bytes.subarray(start, end));
  }
  const copy = allocateForUser(length);
  copyRange(bytes, start, end, copy, 0);
  return copy;
}

function allocateForUser(length: number): Uint8Array {
  if (length <= LARGEST_INLINE_BYTES) return new Uint8Array(length);
  if (userBlock === null || userBlock.offset + length > userBlock.end) userBlock = newUserBlock();
  if (userBlock === null) return new Uint8Array(length);
  const bytes = new Uint8Array(userBlock.buffer, userBlock.offset, length);
  userBlock.offset += Math.ceil(length / USER_ALIGNMENT_BYTES) * USER_ALIGNMENT_BYTES;
  return bytes;
}

/**
 * Takes room for several copies from the `Buffer` pool, because a `Buffer` for each would double
 * the cost. Returns null without a pool: transferring one copy would then detach its neighbors.
 */
function newUserBlock(): UserBlock | null {
  if (globalThis.Buffer === undefined) return null;
  const { buffer, byteOffset } = globalThis.Buffer.allocUnsafe(USER_BLOCK_BYTES);
  const isPooled = buffer.byteLength > USER_BLOCK_BYTES;
  return isPooled ? { buffer, offset: byteOffset, end: byteOffset + USER_BLOCK_BYTES } : null;
}
