import type { WritableFile } from './file-system.ts';

/**
 * A bulk write syncs after each step of this size. A log append on the same disk waits behind the
 * data that is being synced, so larger steps add latency. Smaller steps need more cache flushes.
 */
export const SYNC_STEP_BYTES = 3 * 2 ** 20;

/**
 * Syncs a large file in steps. The next step is written while the previous one is being synced, and
 * then waits for it, so at most two steps are ever unsynced. Calls must not overlap.
 */
export class BulkFile implements WritableFile {
  readonly #file: WritableFile;
  readonly #stepBytes: number;
  #writtenBytes = 0;
  /**
   * The latest step's sync. If it fails, it is never replaced: the kernel reports a disk error only
   * once, so a later sync could succeed although data was lost.
   */
  #syncing: Promise<void> = Promise.resolve();

  constructor(file: WritableFile, stepBytes = SYNC_STEP_BYTES) {
    this.#file = file;
    this.#stepBytes = stepBytes;
  }

  async write(bytes: Uint8Array): Promise<void> {
    for (let offset = 0; offset < bytes.length;) {
      const roomBytes = this.#stepBytes - (this.#writtenBytes % this.#stepBytes);
      const part = bytes.subarray(offset, offset + roomBytes);
      await this.#file.write(part);
      offset += part.length;
      this.#writtenBytes += part.length;
      if (part.length < roomBytes) return;
      await this.#syncing;
      this.#syncing = this.#file.sync();
      // The next step or sync() reports the error.
      this.#syncing.catch(() => {});
    }
  }

  async sync(): Promise<void> {
    await this.#syncing;
    await this.#file.sync();
  }

  async close(): Promise<void> {
    await this.#syncing.catch(() => {});
    await this.#file.close();
  }
}
