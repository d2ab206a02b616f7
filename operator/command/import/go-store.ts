import type { Log } from '../../../raft/ports/log.ts';

/** A store of a Go server: its log store, its stable store, or both. */
export interface GoStore {
  /** The name of the Go library. */
  readonly library: string;
  /** Its BoltDB file. */
  readonly path: string;
  /** The stable keys. */
  readonly values: ReadonlyMap<string, Buffer>;
  /** Decodes the eight bytes that `SetUint64` wrote. */
  toNumber(value: Buffer): number;
  /** Reads the entries from the first on, a few at a time. Throws `DamagedSource`. */
  entries(): Iterable<Log>;
}
