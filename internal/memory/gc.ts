// Buffers are allocated outside V8's heap, so they barely fill the young generation, whose cheap
// collections would free them. They do count against the old generation's headroom: the growth that
// V8 allows before the next full collection, whose cost rises with the application's heap.
//
// The headroom is not fixed. V8 sets it anew as it collects, and with a small heap and 4 KiB
// commands, it can be as little as 14 MB. Under a steady load, a server therefore switches between
// fewer than 50 and about 150 full collections per GiB of commands.

import { isNodeJS } from '../is-node-js.ts';

const EXTERNAL_MEMORY_FLAG = '--external-memory-accounted-in-global-limit';
/** At V8's default of 1.3, buffers use up the headroom before the young generation is full. */
const GROWTH_FLAG = '--external-memory-max-growing-factor=2';
/** V8 has no feature test for flags, and prints an error if it is given an unknown one. */
const NODE_MAJOR_WITH_FLAG = 26;

/**
 * V8 sets the headroom in proportion to the live memory, which leaves too little with a small heap.
 * This much ballast raises it.
 */
const BALLAST_BYTES = 64 << 20;
/**
 * V8 caps the headroom according to the heap limit. Under a low cap, the ballast leaves no room
 * for other buffers, and costs up to 60% of the throughput. V8 reports only the sum of both
 * generations' limits. 256 MiB corresponds to `--max-old-space-size=160`.
 */
const SMALL_HEAP_LIMIT_BYTES = 256 << 20;

const FILLER_BYTES = 4096;
/** An array of doubles, which V8 clones with a single `memcpy`. */
const FILLER = new Array<number>(FILLER_BYTES / Float64Array.BYTES_PER_ELEMENT).fill(0.5);
/** Bounds the cost of a single call. */
const MAX_FILLED_BYTES = 16 << 20;

/** Set by {@link tuneGC}. It is never written, so the operating system maps no pages for it. */
let ballast: ArrayBuffer | null = null;

/**
 * Exported so that a compiler cannot optimize the allocations away.
 * @lintignore
 */
export let filler: readonly unknown[] = [];

/**
 * Trades memory for fewer garbage collections. Call it once at startup, on the thread that runs
 * Raft. Repeated calls are harmless.
 *
 * With a large heap, such as millions of live objects, it makes slow spells rarer. With a small heap,
 * it makes no clear difference to throughput, and costs each server up to about 70 MB. A node that
 * needs it under large commands logs a warning, and sets `needsGCTuning` in its status.
 *
 * V8 collects the entire heap when new objects and buffers have used up the old generation's
 * headroom, which can be as little as 14 MB. That limits throughput under heavy load, and with a
 * large heap, the pauses can trigger leader elections. This function adds headroom in two ways:
 *
 * - It sets V8's `--external-memory-accounted-in-global-limit` flag, so that the headroom scales
 *   with all the memory in use, including buffers. `--external-memory-max-growing-factor=2` lets
 *   buffers grow by up to 100% between full collections, instead of 30%.
 * - It keeps an untouched 64 MiB `ArrayBuffer`, which Go programmers know as a memory ballast, to
 *   add to the memory in use. The ballast adds 64 MiB to `external` and `arrayBuffers` in
 *   `process.memoryUsage()`, but nothing to `rss` or `heapUsed`. It is omitted if V8's heap limit
 *   is 256 MiB or less.
 *
 * The flags apply to the whole process, so quorate never sets them implicitly. Unused buffers are
 * freed later, which can raise peak memory usage. The closest equivalent in Go is raising `GOGC`.
 *
 * @returns `true` if the flag is set, which requires Node.js 26. On any other runtime the function
 *   does nothing and returns `false`.
 */
export function tuneGC(): boolean {
  if (ballast === null && supportsFlag()) {
    const v8 = globalThis.process.getBuiltinModule('node:v8');
    v8.setFlagsFromString(EXTERNAL_MEMORY_FLAG);
    v8.setFlagsFromString(GROWTH_FLAG);
    ballast = new ArrayBuffer(hasRoomForBallast() ? BALLAST_BYTES : 0);
  }
  return ballast !== null;
}

/** True if this thread has not called {@link tuneGC}, and the call would have its full effect. */
export function canTuneGC(): boolean {
  return ballast === null && supportsFlag() && hasRoomForBallast();
}

function hasRoomForBallast(): boolean {
  const v8 = globalThis.process.getBuiltinModule('node:v8');
  return v8.getHeapStatistics().heap_size_limit > SMALL_HEAP_LIMIT_BYTES;
}

function supportsFlag(): boolean {
  return (
    isNodeJS() && Number.parseInt(globalThis.process.versions.node, 10) === NODE_MAJOR_WITH_FLAG
  );
}

/**
 * Allocates garbage in proportion to a short-lived buffer, so that a young-generation collection
 * frees the buffer before V8 resorts to a full one. Does nothing after {@link tuneGC}.
 *
 * This works only if the young generation fills before the buffers use up the old generation's
 * headroom. While that headroom is small, full collections come first, and the garbage is wasted.
 * `docs/maintainers/benchmark-method.md` has the measured gains.
 *
 * Use it for buffers that `freeBuffer` must not free, such as those that reach user code.
 */
export function fillYoungHeap(bufferBytes: number): void {
  if (ballast !== null) return;
  const totalBytes = Math.min(bufferBytes, MAX_FILLED_BYTES);
  for (let bytes = 0; bytes < totalBytes; bytes += FILLER_BYTES) filler = FILLER.slice();
}
