import { concatBytes } from '../../../internal/bytes.ts';
import { crc32 } from '../../../internal/checksum/crc32.ts';
import type { TimeSlices } from '../../../internal/time/time-slicer.ts';
import { MemorySink } from './persist.ts';

/** Reduces a snapshot to its size and CRC-32, and keeps its bytes only while they are few. */
export class DigestSink extends MemorySink {
  withdrawStored: (() => void) | null = null;
  readonly #maxKeptBytes: number;
  #crc = 0;

  /** See {@link MemorySink} for `maxBytes` and `slices`. */
  constructor(maxKeptBytes = 0, maxBytes?: number, slices?: TimeSlices) {
    super(maxBytes, slices);
    this.#maxKeptBytes = maxKeptBytes;
  }

  /** True if the snapshot was too large to keep. */
  get isLarge(): boolean {
    return this.sizeBytes > this.#maxKeptBytes;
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
    if (this.isLarge) this.chunks.length = 0;
    else super.accept(chunk, offset);
  }
}
