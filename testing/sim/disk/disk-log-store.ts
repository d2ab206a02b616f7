import { copyBytes, utf8ToString } from '../../../internal/bytes.ts';
import { ErrLogNotFound } from '../../../raft/errors.ts';
import type {
  Log,
  LogStore,
  MaybePromise,
  RangeReadingLogStore,
  TailReplacingLogStore,
} from '../../../raft/ports/log.ts';
import type { AtomicStableStore, StableStore, StableWrite } from '../../../raft/ports/stable.ts';
import type { SimProcess } from '../world/scheduler.ts';
import type { SimDisk } from './disk.ts';
import { ModelShrinker } from './model-shrinker.ts';

/** Returns a frozen copy of an entry. */
export function freezeLog({ index, term, type, data, extensions, appendedAt }: Log): Log {
  return Object.freeze({
    index,
    term,
    type,
    data: data && copyBytes(data),
    extensions: extensions && copyBytes(extensions),
    appendedAt,
  });
}

/**
 * A process's log store and stable store on a simulated disk. It implements only the required
 * methods, so replacing a tail takes two writes and persisting a vote takes three.
 */
export class DiskStore implements LogStore, StableStore {
  readonly measureSpace: LogStore['measureSpace'];
  readonly #disk: SimDisk;
  readonly #process: SimProcess;
  readonly #readDelayMs: number;

  /** @param readDelayMs log read latency; 0 makes reads synchronous */
  constructor(disk: SimDisk, process: SimProcess, readDelayMs: number) {
    this.#disk = disk;
    this.#process = process;
    this.#readDelayMs = readDelayMs;
    const { capacity } = disk;
    if (capacity === null) return;
    const shrinker = new ModelShrinker(disk, capacity, process);
    const measure = () => ({ ...capacity.measureLog(), keepsFreePages: true, ...shrinker.offer() });
    this.measureSpace = async () => this.read(measure);
  }

  firstIndex(): MaybePromise<number> {
    return this.read(() => this.#disk.visible.firstIndex);
  }

  lastIndex(): MaybePromise<number> {
    return this.read(() => this.#disk.visible.lastIndex);
  }

  getLog(index: number): MaybePromise<Log> {
    return this.read(() => this.entry(index));
  }

  storeLog(log: Log): Promise<void> {
    return this.storeLogs([log]);
  }

  storeLogs(logs: readonly Log[]): Promise<void> {
    return this.#disk.write(this.#process, { kind: 'store', logs: logs.map(freezeLog) });
  }

  deleteRange(min: number, max: number): Promise<void> {
    return this.#disk.write(this.#process, { kind: 'delete', min, max });
  }

  set(key: Uint8Array, value: Uint8Array): Promise<void> {
    return this.writeKeys([{ key, value }]);
  }

  get(key: Uint8Array): Uint8Array {
    return this.#disk.visible.bytes(utf8ToString(key)) ?? new Uint8Array(0);
  }

  setUint64(key: Uint8Array, value: number): Promise<void> {
    return this.writeKeys([{ key, value }]);
  }

  getUint64(key: Uint8Array): number {
    return this.#disk.visible.number(utf8ToString(key));
  }

  /** Returns the currently visible entry, as part of a read starting at index `first`. */
  protected entry(index: number, first = index): Log {
    try {
      const log = this.#disk.visible.read(index);
      if (log === undefined) throw ErrLogNotFound;
      return log;
    } catch (error) {
      if (error !== ErrLogNotFound) this.#disk.recordCorruptionSeen(first);
      throw error;
    }
  }

  /** Waits for the read latency, then reads the disk's contents at that time. */
  protected read<T>(readNow: () => T): MaybePromise<T> {
    if (this.#readDelayMs === 0) return readNow();
    return this.#process.sleep(this.#readDelayMs).then(readNow);
  }

  /** Replaces a tail, as one write or as two. */
  protected replace(from: number, logs: readonly Log[]): Promise<void> {
    return this.#disk.write(this.#process, { kind: 'replace', from, logs: logs.map(freezeLog) });
  }

  /** Writes several keys, as one write or one by one. */
  protected writeKeys(writes: readonly StableWrite[]): Promise<void> {
    const values = new Map(
      writes.map(({ key, value }) => [
        utf8ToString(key),
        typeof value === 'number' ? value : copyBytes(value),
      ]),
    );
    return this.#disk.write(this.#process, { kind: 'keys', writes: values });
  }
}

/** A {@link DiskStore} that also implements the optional store methods. */
export class AtomicDiskStore
  extends DiskStore
  implements TailReplacingLogStore, RangeReadingLogStore, AtomicStableStore
{
  replaceTail(from: number, logs: readonly Log[]): Promise<void> {
    return this.replace(from, logs);
  }

  setMany(writes: readonly StableWrite[]): Promise<void> {
    return this.writeKeys(writes);
  }

  getLogRange(first: number, last: number, maxBytes: number): MaybePromise<Log[]> {
    return this.read(() => {
      const logs: Log[] = [];
      let sizeBytes = 0;
      for (let i = first; i <= last; i += 1) {
        const log = this.entry(i, first);
        sizeBytes += log.data?.length ?? 0;
        if (logs.length > 0 && sizeBytes > maxBytes) break;
        logs.push(log);
      }
      return logs;
    });
  }
}
