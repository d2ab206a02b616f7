/** A read transaction of LMDB. */
export interface ReadTransaction {
  done(): void;
}

/** A file of LMDB with one database. See `BinaryDatabase` for why it is declared here. */
export interface LMDBFile {
  getBinary(key: Uint8Array): Uint8Array | undefined;
  getRange(range: {
    readonly start?: Uint8Array;
    readonly end?: Uint8Array;
    readonly transaction?: ReadTransaction;
  }): Iterable<{ readonly key: Uint8Array; readonly value: Uint8Array }>;
  useReadTransaction(): ReadTransaction;
  /** Lets the next read see the newest transaction. */
  resetReadTxn(): void;
  /** Another thread writes what `queue` puts and removes, in one transaction, and syncs it. */
  batch(queue: () => void): Promise<unknown>;
  put(key: Uint8Array, value: Uint8Array): unknown;
  remove(key: Uint8Array): unknown;
  close(): Promise<void>;
}
