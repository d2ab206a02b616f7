import type { MessagePort } from 'node:worker_threads';
import type { StateFile } from '../file/state-file.ts';

/** Computes the checksum of a file. */
export interface ChecksumTask {
  readonly kind: 'checksum';
  readonly path: string;
}

/** Encodes items and writes them to a file, or sends the bytes back. */
export interface EncodeTask {
  readonly kind: 'encode';
  /** Receives slices of items. */
  readonly slices: MessagePort;
  /** The output: a path, or a port to the main thread. */
  readonly target: string | MessagePort;
  readonly compress: boolean;
  /** The module of a codec; msgpack when it is null. */
  readonly codec: string | null;
}

/** Reads and decodes items and sends them back. */
export interface DecodeTask {
  readonly kind: 'decode';
  /** The input: a file, or a port from the main thread. */
  readonly source: StateFile | MessagePort;
  /** Sends slices of items. */
  readonly slices: MessagePort;
  /** The module of a codec; msgpack when it is null. */
  readonly codec: string | null;
}

/** A task of a worker thread. */
export type Task = ChecksumTask | EncodeTask | DecodeTask;

/** Length and checksum of what a worker read or wrote; unused for a decoding. */
export type FileSummary = Omit<StateFile, 'path'>;

/** The result of a task. An error would lose its code between threads. */
export type TaskOutcome =
  | { readonly ok: true; readonly file: FileSummary }
  | { readonly ok: false; readonly code: string | null; readonly message: string };
