import { SYNC_STEP_BYTES } from '../../../../internal/files/bulk-file.ts';
import type { Pair, RecordKey } from './record-ranges.ts';
import { checksumOf, type Records } from './records.ts';

/** A write also starts at this many records, because queuing them blocks the event loop. */
const WRITE_RECORDS = 20_000;

function ignorePutError(): void {}

/** Bulk-loads records into a new file that has no readers yet. Fastest in key order. */
export class BulkLoader {
  readonly #records: Records;
  #pairs: Pair[] = [];
  #sizeBytes = 0;
  /** Two reused buffers, for pending and in-flight records. Fresh allocations trigger full GCs. */
  #slab = Buffer.allocUnsafeSlow(SYNC_STEP_BYTES);
  #inFlightSlab = Buffer.allocUnsafeSlow(SYNC_STEP_BYTES);
  /** The highest key in the file. */
  #highest: RecordKey = '';
  #lastWrite: Promise<void> = Promise.resolve();

  constructor(records: Records) {
    this.#records = records;
  }

  /** Allocates memory for the record that is passed to `put` next. */
  readonly allocate = (length: number): Buffer => {
    const end = this.#sizeBytes + length;
    if (end > this.#slab.length) return Buffer.allocUnsafe(length);
    return this.#slab.subarray(this.#sizeBytes, end);
  };

  /** Fills in the checksum, and takes ownership of `record`. */
  put(key: RecordKey, record: Buffer): void {
    record.writeUInt32BE(checksumOf(key, record));
    this.#pairs.push([key, record]);
    this.#sizeBytes += record.length;
  }

  /** Resolves when more records may be added. A background thread writes the earlier ones. */
  async waitForCapacity(): Promise<void> {
    if (this.#sizeBytes >= SYNC_STEP_BYTES || this.#pairs.length >= WRITE_RECORDS)
      await this.#write();
    // If all items are already in memory, nothing else would yield to the event loop.
    else await new Promise(setImmediate);
  }

  /** Resolves when all records are on disk. */
  async end(): Promise<void> {
    if (this.#pairs.length > 0) await this.#write();
    await this.#lastWrite;
  }

  async #write(): Promise<void> {
    await this.#lastWrite;
    const pairs = this.#pairs;
    this.#lastWrite = this.#records.writeDirectly(this.#sizeBytes, (file) => {
      for (const [key, record] of pairs) {
        // In append mode, LMDB skips the search and leaves no half-empty pages.
        const append = key > this.#highest;
        if (append) this.#highest = key;
        file.put(key, record, { append }).catch(ignorePutError);
      }
    });
    this.#pairs = [];
    this.#sizeBytes = 0;
    [this.#slab, this.#inFlightSlab] = [this.#inFlightSlab, this.#slab];
  }
}
