import { checkObject, describe, invalidArgument } from '../../internal/checks.ts';
import { type Clock, systemClock } from '../../internal/time/clock.ts';
import type { SnapshotWorkers } from './pool.ts';
import type { SliceBudget } from './slices.ts';

const MAX_SLICE_MS = 5;
/** Measured: with 5 the writes beside a snapshot fell to 60 % of what they are without one. */
const SLICE_MS = 2;
/** Measured: with 0.2 the writes beside a snapshot fell to 64 % of what they are without one. */
export const SNAPSHOT_SHARE = 0.1;
/** A state that is being restored serves no requests, so a restore may use more. */
export const RESTORE_SHARE = 0.2;

/** Which threads to use, and how much time the main thread may spend. */
export interface WorkerOptions {
  /** The thread pool. Default: one that the whole process shares, with up to four threads. */
  readonly workers?: SnapshotWorkers;
  /**
   * The longest time in milliseconds that the main thread works on a snapshot without a pause,
   * above 0 and at most 5. One large item may take longer. Default: 2.
   */
  readonly sliceMs?: number;
  /**
   * The share of its time that the main thread may spend on a snapshot, above 0 and at most 1.
   * Default: 0.1, and 0.2 for a restore.
   */
  readonly share?: number;
  /** @internal The clock. Default: the machine's. */
  readonly clock?: Clock;
  /** Cancels the work, which then rejects with `ERR_SNAPSHOT_CANCELLED`, and ends its thread. */
  readonly signal?: AbortSignal;
}

/** How a worker turns items into bytes. */
export interface WorkerEncoding {
  /**
   * A module that the worker imports, an absolute URL: it exports `encode` and `decode` of a
   * `Codec`. Default: msgpack, as `typedFSM` has it.
   */
  readonly codec?: URL | string;
  /** Compresses with gzip; the reader detects this from the first byte. Default: no compression. */
  readonly compress?: 'gzip';
}

/** The options of `workerSnapshot`. */
export interface WorkerSnapshotInit<Item> extends WorkerOptions {
  /** The state as it is now, item by item. Later commands must not show in it. */
  readonly source: Iterable<Item> | AsyncIterable<Item>;
  /** How items become bytes. Default: msgpack, not compressed. */
  readonly encode?: WorkerEncoding;
  /**
   * Returns the buffers of an item that are not used elsewhere (those of a log entry always are).
   * They are moved to the worker; all other bytes are copied once, on the main thread.
   */
  transfer?(item: Item): readonly ArrayBuffer[];
  /** Called once when the snapshot is no longer needed. */
  release?(): void;
}

/** The options of `workerRestore`. */
export interface WorkerRestoreInit<Item> extends WorkerOptions {
  /** The stream that `FSM.restore` received. */
  readonly reader: AsyncIterable<Uint8Array>;
  /** How bytes become items: the codec that wrote them. Default: msgpack. */
  readonly decode?: Pick<WorkerEncoding, 'codec'>;
  /** Takes one item. */
  apply(item: Item): void;
}

/** Validates the time limits in `options`; throws `ERR_INVALID_ARGUMENT`. */
export function paceOf(options: WorkerOptions, usualShare: number): SliceBudget {
  checkObject('options', 'an object', options);
  const { sliceMs = SLICE_MS, share = usualShare, clock = systemClock } = options;
  check('sliceMs', sliceMs, MAX_SLICE_MS);
  check('share', share, 1);
  return { clock, sliceMs, share };
}

function check(name: string, value: number, most: number): void {
  if (value > 0 && value <= most) return;
  const text = `expected ${name} to be a number above 0 and at most ${most}`;
  throw invalidArgument(`${text}, got ${describe(value)}`);
}

/** The module URL that a worker gets for a codec; null for msgpack. */
export function moduleOf(encoding: Pick<WorkerEncoding, 'codec'> | undefined): string | null {
  const codec = encoding?.codec;
  return codec === undefined ? null : String(codec);
}
