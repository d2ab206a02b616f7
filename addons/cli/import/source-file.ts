import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import type { Log } from '../../../index.ts';
import { asError } from '../../../raft/internal.ts';

/** Thrown when a Go server's files are corrupt. */
export class CorruptSourceError extends Error {}

/** A Go server's file, opened read-only. */
export class SourceFile {
  readonly path: string;
  readonly descriptor: number;
  readonly sizeBytes: number;

  constructor(path: string) {
    this.path = path;
    this.descriptor = openSync(path, 'r');
    this.sizeBytes = fstatSync(this.descriptor).size;
  }

  /** Reads exactly `length` bytes at `position` into a new buffer. */
  read(position: number, length: number): Buffer {
    const end = position + length;
    if (end > this.sizeBytes)
      throw this.corruptionError(`expected ${end} bytes, got ${this.sizeBytes}`);
    const bytes = Buffer.allocUnsafe(length);
    for (let done = 0; done < length;) {
      const count = readSync(this.descriptor, bytes, done, length - done, position + done);
      if (count === 0) throw this.corruptionError('the file was truncated while being read');
      done += count;
    }
    return bytes;
  }

  /** Creates a corruption error for this file. */
  corruptionError(what: string): CorruptSourceError {
    return new CorruptSourceError(`${this.path}: ${what}`);
  }

  /** Runs a decoder, and reports a failure as corruption of `what`. */
  decode<T>(what: string, decoder: () => T): T {
    try {
      return decoder();
    } catch (error) {
      throw this.corruptionError(`${what}: ${asError(error).message}`);
    }
  }

  close(): void {
    closeSync(this.descriptor);
  }
}

/** Reads a little-endian uint64. Values above 2^53 lose precision. */
export function uint64At(bytes: Buffer, offset: number): number {
  return bytes.readUInt32LE(offset) + bytes.readUInt32LE(offset + 4) * 2 ** 32;
}

/** A Go server's log store, stable store, or both. */
export interface GoStore {
  /** The name of the Go library. */
  readonly library: string;
  /** The path of the BoltDB file. */
  readonly path: string;
  /** The stable keys. */
  readonly values: ReadonlyMap<string, Buffer>;
  /** Decodes the eight bytes that `SetUint64` wrote. */
  toNumber(value: Buffer): number;
  /** Streams the entries in order. Throws `CorruptSourceError`. */
  entries(): Iterable<Log>;
}
