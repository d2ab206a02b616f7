import { isLaterFormat, unknownVersion } from '../../../../internal/checks.ts';
import { fillYoungHeap } from '../../../../internal/memory/gc.ts';
import { RaftError } from '../../../../internal/raft-error.ts';
import type { Position, SnapshotItems } from '../../../../typed.ts';
import { slotsIn } from '../deadlines.ts';
import { compareKeys, type MapKey, textOf } from '../map-key.ts';
import {
  type MapItem,
  maxEntryBytes,
  readItems,
  readPage,
  toSnapshotItems,
} from '../map-snapshot.ts';
import { MapStore, type StoredValue } from '../map-store.ts';
import { BulkLoader } from './bulk-loader.ts';
import {
  deadlineKey,
  decodeMapKey,
  decodeStored,
  ENTRIES,
  entryKey,
  entryOfDeadline,
  entryRecord,
  HEADER,
  prefixRange,
  slotKey,
  truncateKey,
} from './map-records.ts';
import type { Pair, RecordKey } from './record-ranges.ts';
import { CHECKSUM_BYTES, type Records } from './records.ts';

const FORMAT = 'quorate map 2';
/** Roughly how many times a page's bytes have been copied to a new buffer by this point. */
const BUFFERS_PER_PAGE = 3;

const viewOf = (bytes: Uint8Array, start: number, length: number): Uint8Array =>
  bytes.subarray(start, start + length);

/** The map's metadata, stored with every transaction. */
interface Header {
  readonly format: string;
  /** The position that the node passed with the last transaction. */
  position: Position | null;
  /** The cursor of the last change, for watches. */
  lastChange: string;
  revision: number;
  size: number;
  /** The number of entries with a TTL. */
  deadlines: number;
  /** The sum of `maxEntryBytes` over all entries. */
  maxBytes: number;
}

/** Stores a map's entries in a file. Only the header stays in memory. */
export class DiskStore extends MapStore {
  readonly records: Records;
  header: Header = {
    format: FORMAT,
    position: null,
    lastChange: '',
    revision: 0,
    size: 0,
    deadlines: 0,
    maxBytes: 0,
  };

  /** The store is empty until {@link DiskStore.load} is called. */
  constructor(records: Records) {
    super();
    this.records = records;
  }

  /** Reads the header. Throws if the file belongs to another program or an incompatible release. */
  load(): void {
    const record = this.records.get(HEADER);
    if (record === undefined) {
      throw new RaftError('ERR_STORE_FORMAT', 'it holds an LMDB database from another program');
    }
    this.header = JSON.parse(record.toString('utf8', CHECKSUM_BYTES));
    const { format } = this.header;
    if (format === FORMAT) return;
    if (!isLaterFormat(String(format), FORMAT)) {
      const text = `its format is ${JSON.stringify(format)}, expected "${FORMAT}"`;
      throw new RaftError('ERR_STORE_FORMAT', text);
    }
    throw unknownVersion('ERR_STORE_VERSION', 'the durableMap file', `"${FORMAT}"`, format);
  }

  get revision(): number {
    return this.header.revision;
  }

  set revision(revision: number) {
    this.header.revision = revision;
  }

  get size(): number {
    return this.header.size;
  }

  get hasDeadlines(): boolean {
    return this.header.deadlines > 0;
  }

  get(key: MapKey): StoredValue | undefined {
    // Callers may pass any value. Like the in-memory map, treat an invalid key as absent.
    if (typeof key !== 'string' && typeof key !== 'number') return undefined;
    const record = this.records.get(entryKey(key));
    return record && decodeStored(record);
  }

  *keys(): IterableIterator<MapKey> {
    const { header } = this;
    for (const [entry, record] of this.records.range(ENTRIES)) {
      // A new header means that a transaction ran, and may have deleted this prefetched record.
      if (this.header === header || this.records.get(entry)) yield decodeMapKey(entry, record);
    }
  }

  list(prefix: string, after: MapKey, limit: number): MapKey[] {
    const keys: MapKey[] = [];
    let lastPart: MapKey | null = null;
    for (const [entry, record] of this.records.range(prefixRange(prefix, after))) {
      const key = decodeMapKey(entry, record);
      // Long keys that truncate to the same prefix are ordered by hash, so scan all of them.
      if (keys.length >= limit && truncateKey(key) !== lastPart) break;
      lastPart = truncateKey(key);
      if (compareKeys(key, after) > 0 && textOf(key).startsWith(prefix)) keys.push(key);
      if (keys.length > 2 * limit) keys.sort(compareKeys).splice(limit);
    }
    return keys.sort(compareKeys).slice(0, limit);
  }

  expiringIn(fromMs: number, toMs: number): MapKey[] {
    const { first, end } = slotsIn(fromMs, toMs);
    if (first === end || !this.hasDeadlines) return [];
    const keys = Array.from(this.records.range([slotKey(first), slotKey(end)]), ([deadline]) => {
      const entry = entryOfDeadline(deadline);
      const record = this.records.get(entry);
      if (record === undefined)
        throw this.records.reportCorruption('an entry with a deadline is missing');
      return decodeMapKey(entry, record);
    });
    return keys.sort(compareKeys);
  }

  set(key: MapKey, stored: StoredValue): void {
    const entry = entryKey(key);
    this.#unindex(key, entry);
    this.#add(key, entry, stored);
  }

  /**
   * Loads a snapshot into a new store, and syncs it. Rejects with `ERR_MALFORMED_SNAPSHOT` on
   * duplicate keys.
   */
  async bulkLoad(items: AsyncIterable<MapItem>): Promise<void> {
    const loader = new BulkLoader(this.records);
    const { revision, cursor: lastChange } = await readItems(items, (page) => {
      readPage(page, viewOf, (key, stored) => this.#add(key, entryKey(key), stored, loader));
      fillYoungHeap(BUFFERS_PER_PAGE * page.values.length);
      return loader.waitForCapacity();
    });
    await loader.end();
    const expected = this.size + this.header.deadlines;
    const got = this.records.count;
    if (got !== expected) {
      const text = `malformed map snapshot: ${expected - got} records have duplicate keys`;
      throw new RaftError('ERR_MALFORMED_SNAPSHOT', text);
    }
    this.transact(() => Object.assign(this.header, { revision, lastChange }));
    await this.records.sync();
  }

  delete(key: MapKey): boolean {
    const entry = entryKey(key);
    if (!this.#unindex(key, entry)) return false;
    this.records.remove(entry);
    return true;
  }

  /** Commits the changes made by `work`, including the header. Rolls back if it throws. */
  transact<T>(work: () => T): T {
    const before = this.header;
    this.header = { ...before };
    try {
      return this.records.transact(() => {
        const result = work();
        const text = ' '.repeat(CHECKSUM_BYTES) + JSON.stringify(this.header);
        this.records.put(HEADER, Buffer.from(text));
        return result;
      });
    } catch (error) {
      this.header = before;
      throw error;
    }
  }

  snapshot(): SnapshotItems<MapItem> {
    const { revision, lastChange: cursor, size } = this.header;
    const { pairs, release } = this.records.snapshot(ENTRIES);
    return Object.assign(toSnapshotItems({ revision, cursor }, this.#entriesIn(pairs, size)), {
      release,
    });
  }

  *#entriesIn(pairs: Iterable<Pair>, size: number): Generator<[MapKey, StoredValue], void> {
    let found = 0;
    for (const [entry, record] of pairs) {
      found += 1;
      yield [decodeMapKey(entry, record), decodeStored(record)];
    }
    // Checksums cannot detect a missing record.
    if (found !== size)
      throw this.records.reportCorruption(`expected ${size} entries, found ${found}`);
  }

  /** Writes the records for a new entry. */
  #add(key: MapKey, entry: RecordKey, stored: StoredValue, loader?: BulkLoader): void {
    const records = loader ?? this.records;
    records.put(entry, entryRecord(key, stored, loader?.allocate));
    this.header.size += 1;
    this.header.maxBytes += maxEntryBytes(key, stored);
    if (stored.expiresAtMs === null) return;
    records.put(deadlineKey(entry, stored.expiresAtMs), Buffer.alloc(CHECKSUM_BYTES));
    this.header.deadlines += 1;
  }

  /** Removes an entry from the header totals and expiry index. Returns false if it is absent. */
  #unindex(key: MapKey, entry: RecordKey): boolean {
    const record = this.records.get(entry);
    if (record === undefined) return false;
    this.header.size -= 1;
    const stored = decodeStored(record);
    this.header.maxBytes -= maxEntryBytes(key, stored);
    if (stored.expiresAtMs === null) return true;
    this.records.remove(deadlineKey(entry, stored.expiresAtMs));
    this.header.deadlines -= 1;
    return true;
  }
}
