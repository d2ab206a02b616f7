import { bytesEqual, utf8ToString } from '../../../internal/bytes.ts';
import { asError, codeOf } from '../../../raft/errors.ts';
import type { SharedRead } from '../../../raft/ports/log.ts';
import { isTracked, type Log } from '../../../raft/ports/log.ts';
import { TAKES_POOLED_LOGS } from '../../../raft/ports/pooled-log.ts';
import {
  decodeUint64,
  decodeValue,
  encodeUint64,
  encodeValue,
  type KeyedRecord,
} from '../../../store/entry-codec.ts';
import type { KeyDatabase, SegmentEnd } from '../../../store/stable-keys.ts';
import type { SegmentLog } from '../../../store/wal/segment-log.ts';
import { openSegments, WALStore } from '../../../store/wal/wal-store.ts';
import type { Profile } from '../world/profile.ts';
import type { SimProcess } from '../world/scheduler.ts';
import type { SimDisk } from './disk.ts';
import { freezeLog } from './disk-log-store.ts';
import { STORE_DIRECTORY } from './file-log-tracker.ts';
import { SimFileSystem } from './sim-file-system.ts';

/** The size to which segments shrink on a small disk. */
const MIN_SEGMENT_BYTES = 8_000;

/** A stand-in for LMDB that maps each transaction to one simulated disk write. */
class SimDatabase implements KeyDatabase {
  readonly path = STORE_DIRECTORY;
  readonly #disk: SimDisk;
  readonly #process: SimProcess;

  constructor(disk: SimDisk, process: SimProcess) {
    this.#disk = disk;
    this.#process = process;
  }

  get acknowledged(): SegmentEnd {
    return this.#disk.watermark;
  }

  /** Durable immediately, since no store could detect a loss beyond a lagging watermark. */
  acknowledge(end: SegmentEnd): void {
    this.#disk.watermark = end;
  }

  /** A no-op: only one process uses a simulated disk at a time. */
  checkOwner(): void {}

  getRecord(key: Uint8Array): Uint8Array | undefined {
    const name = utf8ToString(key);
    const { visible } = this.#disk;
    if (!visible.has(name)) return undefined;
    return encodeValue(key, visible.bytes(name) ?? encodeUint64(visible.number(name))).record;
  }

  putRecords(records: readonly KeyedRecord[]): Promise<void> {
    const writes = new Map<string, Uint8Array | number>();
    for (const { key, record } of records) {
      const name = utf8ToString(key);
      const value = decodeValue(key, record, name);
      // Invariants read terms as numbers. All other values are strings with no leading zero byte.
      const isNumber = value.length === 8 && value[0] === 0;
      writes.set(name, isNumber ? decodeUint64(value, name) : value);
    }
    return this.#disk.write(this.#process, { kind: 'keys', writes });
  }

  async writeError(thrown: unknown): Promise<Error> {
    return asError(thrown);
  }

  async close(): Promise<void> {}
}

function isSame(log: Log, stored: Log | undefined): boolean {
  return (
    stored !== undefined &&
    log.index === stored.index &&
    log.term === stored.term &&
    log.type === stored.type &&
    bytesEqual(log.data, stored.data)
  );
}

/** Runs a read starting at index `first`, and records any corruption that it detects. */
async function trackCorruption<T>(
  disk: SimDisk,
  first: number,
  read: () => Promise<T>,
): Promise<T> {
  try {
    return await read();
  } catch (error) {
    if (codeOf(error) === 'ERR_STORE_CORRUPT' && disk.isCorrupt) disk.recordCorruptionSeen(first);
    throw error;
  }
}

/** The write-ahead log on simulated files. Checks that reads return what was stored. */
export class SimWALStore extends WALStore {
  readonly #disk: SimDisk;

  static {
    TAKES_POOLED_LOGS.add(SimWALStore.prototype.storeLogs);
  }

  private constructor(disk: SimDisk, database: KeyDatabase, log: SegmentLog) {
    super(database, log);
    this.#disk = disk;
  }

  /** Opens or creates the disk's store in a new process. */
  static open(
    disk: SimDisk,
    process: SimProcess,
    { segmentBytes, readDelayMs }: Pick<Profile, 'segmentBytes' | 'readDelayMs'>,
  ): Promise<SimWALStore> {
    const database = new SimDatabase(disk, process);
    const files = new SimFileSystem(disk, process, readDelayMs);
    const owner = String(disk.epoch);
    return trackCorruption(disk, Number.POSITIVE_INFINITY, async () => {
      const minSegmentBytes = Math.min(segmentBytes, MIN_SEGMENT_BYTES);
      const log = await openSegments({ files, database, owner, segmentBytes, minSegmentBytes });
      const { firstIndex: first, lastIndex: last } = log;
      const [end] = last === 0 ? [] : await log.read(last, last, 0);
      disk.log.opened({ first, last, lastTerm: end?.term ?? 0 });
      return new SimWALStore(disk, database, log);
    });
  }

  override storeLogs(logs: readonly Log[]): Promise<void> {
    const write = { kind: 'store', logs: logs.map(freezeLog) } as const;
    return this.#disk.log.watch(write, () => super.storeLogs(logs));
  }

  override deleteRange(min: number, max: number): Promise<void> {
    return this.#disk.log.watch({ kind: 'delete', min, max }, () => super.deleteRange(min, max));
  }

  override replaceTail(from: number, logs: readonly Log[]): Promise<void> {
    const write = { kind: 'replace', from, logs: logs.map(freezeLog) } as const;
    return this.#disk.log.watch(write, () => super.replaceTail(from, logs));
  }

  override getTrackedIndexes(): readonly number[] {
    const found = super.getTrackedIndexes();
    const { visible, name, log } = this.#disk;
    const isRight = (index: number): boolean => {
      const entry = visible.entry(index);
      return entry === undefined || isTracked(entry.type) === found.includes(index);
    };
    for (let index = this.firstIndex(); index !== 0 && index <= this.lastIndex(); index += 1) {
      if (!isRight(index)) log.violated(`${name} reports the wrong type for entry ${index}`);
    }
    return found;
  }

  override async getLogRange(
    first: number,
    last: number,
    maxBytes: number,
    shared?: SharedRead,
  ): Promise<Log[]> {
    const { visible, name, log } = this.#disk;
    const before = Array.from({ length: last - first + 1 }, (_, i) => visible.entry(first + i));
    const logs = await trackCorruption(this.#disk, first, () =>
      super.getLogRange(first, last, maxBytes, shared),
    );
    for (const [i, found] of logs.entries()) {
      // Entries may be replaced while they are read.
      if (isSame(found, before[i]) || isSame(found, visible.entry(first + i))) continue;
      log.violated(
        `${name} returned entry ${found.index} (term ${found.term}) that differs from stored entry ${first + i}`,
      );
    }
    return logs;
  }
}
