/**
 * A file of LMDB with one database. A key has a character for each byte. See `BinaryDatabase` for
 * why it is declared here.
 */
export interface LMDBFile {
  getBinary(key: string): Buffer | undefined;
  getRange(range: {
    readonly start: string;
    readonly end: string;
  }): Iterable<{ readonly key: string; readonly value: Buffer }>;
  getStats(): object;
  /** Lets the next read see the newest transaction. */
  resetReadTxn(): void;
  /** Another thread writes what `queue` puts and removes, in one transaction, and syncs it. */
  batch(queue: () => void): Promise<unknown>;
  /** With `append`, the key must be higher than all others, and the result rejects with the batch. */
  put(key: string, value: Buffer, options: { readonly append?: boolean }): Promise<unknown>;
  put(key: string, value: Buffer): unknown;
  remove(key: string): unknown;
  close(): Promise<void>;
}

/**
 * The options of lmdb-js for an {@link LMDBFile}. By default each key and value of a range gets
 * memory of its own, which costs more than reading it.
 */
export const FILE_ENCODERS = {
  keyEncoder: {
    readKey: (source: Buffer, start: number, end: number) => source.toString('latin1', start, end),
    writeKey(key: string, target: Uint8Array, start: number): number {
      for (let at = 0; at < key.length; at += 1) target[start + at] = key.charCodeAt(at);
      return start + key.length;
    },
  },
  encoder: {
    encode: (value: Buffer) => value,
    /** lmdb-js uses `bytes` again, and overrides its `length`. */
    decode(bytes: Uint8Array): Buffer {
      const value = Buffer.allocUnsafe(bytes.length);
      value.set(new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length));
      return value;
    },
  },
};
