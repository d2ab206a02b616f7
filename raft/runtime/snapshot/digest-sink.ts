import { concatBytes } from '../../../internal/bytes.ts';
import { crc32 } from '../../../internal/checksum/crc32.ts';
import type { TimeSlices } from '../../../internal/time/time-slicer.ts';
import type { ItemDigest } from '../../typed/item-digest.ts';
import { MemorySink } from './persist.ts';

/** The first byte of the output of `v8.serialize`. */
const V8_HEADER = 0xff;
/** The format versions that may follow it. Node.js 20 to 26 write version 15. */
const V8_VERSIONS = { first: 13, last: 31 };

function looksLikeV8([header, version = 0]: Uint8Array): boolean {
  return header === V8_HEADER && version >= V8_VERSIONS.first && version <= V8_VERSIONS.last;
}

/**
 * Reduces a snapshot to its size and CRC-32, and keeps its bytes only while they are few. It keeps
 * all the output of `v8.serialize`, whose digest proves nothing, and which is whole in memory anyway.
 */
export class DigestSink extends MemorySink {
  withdrawStored: (() => void) | null = null;
  /** If set, it receives the bytes too. */
  items: ItemDigest | null = null;
  readonly #maxKeptBytes: number;
  #crc = 0;
  #isV8 = false;

  /** See {@link MemorySink} for `maxBytes` and `slices`. */
  constructor(maxKeptBytes = 0, maxBytes?: number, slices?: TimeSlices) {
    super(maxBytes, slices);
    this.#maxKeptBytes = maxKeptBytes;
  }

  /** True if the snapshot was too large to keep. */
  get isLarge(): boolean {
    return this.sizeBytes > this.#maxKeptBytes;
  }

  /** True if the snapshot looks like the output of one call of `v8.serialize`. */
  get isV8(): boolean {
    return this.#isV8;
  }

  /** Frees the bytes that {@link bytes} does not return. */
  dropIfLarge(): void {
    this.items = null;
    if (this.isLarge) this.chunks.length = 0;
  }

  /** Called after a late write. Passes that on to the sink that has stored the bytes, if any. */
  withdraw(): void {
    this.withdrawStored?.();
  }

  /** Returns the snapshot, or `null` if it was too large to keep. */
  bytes(): Uint8Array | null {
    return this.isLarge ? null : concatBytes(this.chunks);
  }

  /** The result does not depend on how the bytes were divided among writes. */
  equals(other: DigestSink): boolean {
    return this.sizeBytes === other.sizeBytes && this.#crc === other.#crc;
  }

  protected override accept(chunk: Uint8Array, offset: number): void {
    this.#crc = crc32(chunk, 0, chunk.length, this.#crc);
    this.items?.add(chunk);
    // A second header shows a stream of records, which is not whole in memory.
    if (offset === 0) this.#isV8 = looksLikeV8(chunk);
    else if (this.#isV8 && !this.isLarge && looksLikeV8(chunk)) this.#isV8 = false;
    if (this.isLarge && !this.#isV8) this.chunks.length = 0;
    else super.accept(chunk, offset);
  }
}
