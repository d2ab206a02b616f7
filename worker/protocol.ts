/** The messages between the main thread and a worker thread. */
import type { MessagePort } from 'node:worker_threads';
import { assert } from '../internal/assert.ts';
import type { RaftError } from '../internal/raft-error.ts';
import { sharedTimestamp, Timestamp } from '../internal/time/timestamp.ts';
import { wrapError } from '../raft/errors.ts';
import { isLogType, type Log } from '../raft/ports/log.ts';
import type { RestoreReader, SnapshotMeta } from '../raft/ports/snapshot.ts';
import type { OwnedChunks, ReplayConfig } from '../raft/ports/snapshot-builder.ts';
import type { FileSummary, StateFile } from '../snapshot/file/state-file.ts';
import type { EncodedValue } from './cloned-values.ts';
import type { FSMModule } from './fsm-module.ts';

/**
 * Reports that the snapshot could not be written. It is returned instead of thrown, because an
 * error loses its code when it is cloned to the main thread.
 */
interface OutputFailure {
  readonly outputError: { readonly message: string; readonly code: string };
}

/** Reports that the FSM could not restore the base snapshot. It is returned for the same reason. */
interface RestoreFailure {
  readonly restoreError: Error;
}

interface BuildResult {
  readonly file: FileSummary;
  /** See `LateCalls.hasLeftSinkOpen`. */
  readonly hasLeftSinkOpen: boolean;
}

/** The functions that `thread-main.ts` exports to piscina. */
export interface ThreadTasks {
  load(module: FSMModule): Promise<void>;
  build(task: BuildTask): Promise<BuildResult | OutputFailure | RestoreFailure>;
  compare(snapshots: readonly [OwnedChunks, OwnedChunks]): Promise<boolean>;
  releaseMemory(input: null): Promise<void>;
  /** One function serves all requests, because piscina can reorder the first calls of different ones. */
  host(request: HostRequest): Promise<HostResponse>;
}

/** A request to the thread of a worker FSM. Each `port` carries {@link StreamRequest}s. */
export type HostRequest =
  | {
      readonly kind: 'start';
      readonly url: string;
      readonly argument: unknown;
      readonly events: MessagePort;
    }
  | { readonly kind: 'apply' | 'applyBatch'; readonly entries: Uint8Array }
  | { readonly kind: 'call'; readonly name: string; readonly parameters: EncodedValue }
  | { readonly kind: 'snapshot' | 'release'; readonly snapshotID: number }
  | {
      readonly kind: 'persist';
      readonly snapshotID: number;
      readonly sinkID: string;
      readonly port: MessagePort;
      readonly lateWritePort: MessagePort;
    }
  | RestoreRequest
  | { readonly kind: 'stop' | 'close' };

/** A request that passes a snapshot to the FSM method named by `kind`. */
export interface RestoreRequest {
  readonly kind: 'restore' | 'checkRestore';
  readonly meta: RestoreReader['meta'];
  /** The length of the snapshot, or null if it is unknown. */
  readonly sizeBytes: number | null;
  readonly port: MessagePort;
}

/** The outcome of a {@link HostRequest}. `index` identifies the entry on which `apply` failed. */
type HostResponse =
  | { readonly results: readonly EncodedValue[] }
  | { readonly error: EncodedValue; readonly index?: number };

/** Creates the error for a value that cannot cross to the main thread. */
export function notCloneableError(what: string, cause: unknown): RaftError {
  return wrapError('ERR_NOT_CLONEABLE', `${what} cannot be cloned`, cause);
}

/** One snapshot build. */
export interface BuildTask {
  /** Carries {@link StreamRequest}s. The main thread closes it to cancel the build. */
  readonly port: MessagePort;
  /** See `LateWritePorts`. */
  readonly lateWritePort: MessagePort;
  readonly base: {
    readonly meta: Pick<SnapshotMeta, 'id' | 'index' | 'term' | 'size'>;
    /** `null` if the data must be requested over `port`. */
    readonly file: StateFile | null;
  } | null;
  readonly config: ReplayConfig;
  readonly sinkID: string;
  /** An existing, empty file, or `null` if the snapshot must be sent over `port`. */
  readonly outputPath: string | null;
  readonly ignoresSpace: boolean;
}

/**
 * A request from a worker thread to the main thread, which responds in order. The worker thread
 * awaits each response before the next request, which provides backpressure in both directions.
 * The exception is `progress`, which it sends at most once per second.
 */
export type StreamRequest =
  | { readonly kind: 'read' | 'readEntries' | 'progress' }
  | { readonly kind: 'write'; readonly chunk: Uint8Array };

/** The next bytes of a read. `null` marks the end of the data, or acknowledges another request. */
export type StreamResponse =
  { readonly bytes: Uint8Array<ArrayBuffer> | null } | { readonly error: EncodedValue };

/** Byte offsets in the header that precedes the data and extensions of a packed entry. */
const INDEX = 0;
const TERM = 8;
const SECONDS = 16;
const NANOSECONDS = 24;
const DATA_LENGTH = 28;
const EXTENSIONS_LENGTH = 32;
const TYPE = 36;
const HEADER_BYTES = 37;

function packedBytes({ data, extensions }: Log): number {
  return HEADER_BYTES + (data?.length ?? 0) + (extensions?.length ?? 0);
}

/**
 * Packs entries into one transferable buffer. Structured cloning would be slower, drop the
 * nanoseconds of `appendedAt`, and copy the whole buffer that each `data` is a view of.
 */
export function packEntries(logs: readonly Log[]): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(logs.reduce((sum, log) => sum + packedBytes(log), 0));
  const view = new DataView(bytes.buffer);
  let offset = 0;
  for (const log of logs) {
    const { unixSeconds, nanoseconds } = Timestamp.from(log.appendedAt);
    const dataBytes = log.data?.length ?? 0;
    view.setFloat64(offset + INDEX, log.index);
    view.setFloat64(offset + TERM, log.term);
    view.setFloat64(offset + SECONDS, unixSeconds);
    view.setUint32(offset + NANOSECONDS, nanoseconds);
    view.setUint32(offset + DATA_LENGTH, dataBytes);
    view.setUint32(offset + EXTENSIONS_LENGTH, log.extensions?.length ?? 0);
    view.setUint8(offset + TYPE, log.type);
    if (log.data) bytes.set(log.data, offset + HEADER_BYTES);
    if (log.extensions) bytes.set(log.extensions, offset + HEADER_BYTES + dataBytes);
    offset += packedBytes(log);
  }
  return bytes;
}

/** Reverses {@link packEntries}, except for the details that `copyLog` hides from every FSM. */
export function unpackEntries(bytes: Uint8Array): Log[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const logs: Log[] = [];
  for (let offset = 0; offset < bytes.length;) {
    const dataStart = offset + HEADER_BYTES;
    const dataEnd = dataStart + view.getUint32(offset + DATA_LENGTH);
    const entryEnd = dataEnd + view.getUint32(offset + EXTENSIONS_LENGTH);
    const seconds = view.getFloat64(offset + SECONDS);
    const type = view.getUint8(offset + TYPE);
    assert(isLogType(type), 'an applied entry has a known type');
    logs.push({
      index: view.getFloat64(offset + INDEX),
      term: view.getFloat64(offset + TERM),
      type,
      data: bytes.subarray(dataStart, dataEnd),
      extensions: bytes.subarray(dataEnd, entryEnd),
      appendedAt: sharedTimestamp(seconds, view.getUint32(offset + NANOSECONDS), null),
    });
    offset = entryEnd;
  }
  return logs;
}
