import { hasMethod } from '../../internal/type-guards.ts';
import type { SnapshotSink } from '../../raft/ports/snapshot.ts';

/** A state.bin with a path that worker threads can open. */
export interface StateFile {
  /** A path that `node:fs` can open. */
  readonly path: string;
  /** The file size in bytes. */
  readonly sizeBytes: number;
  /** The file's 8-byte CRC-64. */
  readonly crc: Uint8Array;
}

/** The size and checksum of a snapshot's data. */
export type FileSummary = Omit<StateFile, 'path'>;

/** Operations on snapshot files in a worker thread. */
export interface FileWorkers {
  /** Computes a file's size and CRC-64. Rejects if the read or the worker thread fails. */
  checksumOf(path: string): Promise<FileSummary>;
}

/** A snapshot sink whose file can be written directly by a worker thread. */
export interface WorkerSnapshotSink extends SnapshotSink {
  /**
   * Calls `write` to write the entire state, bypassing {@link SnapshotSink.write}. Does nothing and
   * resolves with false if the sink does not support this. If `write` rejects, its error propagates
   * and the snapshot must be canceled.
   *
   * @param write fills the file at `path`, which exists and is empty, and makes it durable.
   *   Resolves with its length and CRC-64 (8 bytes)
   */
  writeInWorkerThread(
    write: (path: string) => Promise<{ sizeBytes: number; crc: Uint8Array }>,
  ): Promise<boolean>;
}

/** A function that writes the file of a {@link WorkerSnapshotSink}. */
export type WriteStateFile = Parameters<WorkerSnapshotSink['writeInWorkerThread']>[0];

/** Returns whether a worker thread can write the sink's file. */
export function isWorkerSnapshotSink(sink: SnapshotSink): sink is WorkerSnapshotSink {
  return hasMethod(sink, 'writeInWorkerThread');
}
