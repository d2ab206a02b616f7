import { RaftError } from '../../../internal/raft-error.ts';
import type { Position } from '../../../raft/ports/durable-fsm.ts';
import type { SnapshotItems } from '../../../raft/typed/snapshot-items.ts';
import { slotsIn } from '../deadlines.ts';
import { compareKeys, type MapKey, textOf } from '../map-key.ts';
import { itemsOf, type MapItem } from '../map-snapshot.ts';
import { MapStore, type Stored } from '../map-store.ts';
import {
  deadlineKey,
  ENTRIES,
  entriesWith,
  entryKey,
  entryOfDeadline,
  entryRecord,
  HEADER,
  keyIn,
  slotKey,
  storedIn,
} from './map-records.ts';
import { CHECKSUM_BYTES, type RecordKey, type Records, type RecordsSnapshot } from './records.ts';

const FORMAT = 'quorate map 1';

/** What a map keeps beside its entries. Every transaction stores it. */
interface Header {
  readonly format: string;
  /** What the node gave with the last transaction. */
  position: Position | null;
  /** The cursor of the last change, for watches. */
  lastChange: string;
  revision: number;
  size: number;
  /** How many entries end. */
  deadlines: number;
}

/** The entries of a map in a file. Only its header stays in memory. */
export class DiskStore extends MapStore {
  readonly records: Records;
  header: Header = {
    format: FORMAT,
    position: null,
    lastChange: '',
    revision: 0,
    size: 0,
    deadlines: 0,
  };

  /** An empty store, until {@link DiskStore.load}. */
  constructor(records: Records) {
    super();
    this.records = records;
  }

  /** Reads the header. Throws for the file of another program or release. */
  load(): void {
    const record = this.records.get(HEADER);
    if (record === undefined) {
      throw new RaftError('ERR_STORE_FORMAT', 'it holds an LMDB database of another program');
    }
    this.header = JSON.parse(record.toString('utf8', CHECKSUM_BYTES));
    if (this.header.format === FORMAT) return;
    const text = `its format is "${this.header.format}", and this release reads "${FORMAT}"`;
    throw new RaftError('ERR_STORE_VERSION', text);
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

  get(key: MapKey): Stored | undefined {
    // A reader may give anything, and the map in memory then finds nothing.
    if (typeof key !== 'string' && typeof key !== 'number') return undefined;
    const record = this.records.get(entryKey(key));
    return record && storedIn(record);
  }

  *keys(): IterableIterator<MapKey> {
    const { header } = this;
    for (const [entry, record] of this.records.range(ENTRIES)) {
      // Each transaction makes a new header. The record may have been read before it.
      if (this.header === header || this.records.get(entry)) yield keyIn(entry, record);
    }
  }

  startingWith(prefix: string): MapKey[] {
    const keys = Array.from(this.records.range(entriesWith(prefix)), (pair) => keyIn(...pair));
    return keys.filter((key) => textOf(key).startsWith(prefix));
  }

  endingIn(fromMs: number, toMs: number): MapKey[] {
    const { first, end } = slotsIn(fromMs, toMs);
    if (first === end || !this.hasDeadlines) return [];
    const keys = Array.from(this.records.range([slotKey(first), slotKey(end)]), ([deadline]) => {
      const entry = entryOfDeadline(deadline);
      const record = this.records.get(entry);
      if (record === undefined) throw this.records.damaged('an entry with a deadline is missing');
      return keyIn(entry, record);
    });
    return keys.sort(compareKeys);
  }

  set(key: MapKey, stored: Stored): void {
    const entry = entryKey(key);
    this.#uncount(entry);
    this.records.put(entry, entryRecord(key, stored));
    this.header.size += 1;
    if (stored.endsMs === null) return;
    this.records.put(deadlineKey(entry, stored.endsMs), Buffer.alloc(CHECKSUM_BYTES));
    this.header.deadlines += 1;
  }

  delete(key: MapKey): boolean {
    const entry = entryKey(key);
    if (!this.#uncount(entry)) return false;
    this.records.remove(entry);
    return true;
  }

  /** Commits what `work` changes, also in the header; nothing if it throws. */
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
    const snapshot = this.records.snapshot();
    return {
      [Symbol.iterator]: () => itemsOf({ revision, cursor }, this.#entriesIn(snapshot, size)),
      release: snapshot.release,
    };
  }

  *#entriesIn(snapshot: RecordsSnapshot, size: number): Generator<[MapKey, Stored], void> {
    let found = 0;
    for (const [entry, record] of snapshot.range(ENTRIES)) {
      found += 1;
      yield [keyIn(entry, record), storedIn(record)];
    }
    // No checksum shows that a record is missing.
    if (found !== size) throw this.records.damaged(`expected ${size} entries, found ${found}`);
  }

  /** Takes an entry out of the size and the deadlines. False if there is none. */
  #uncount(entry: RecordKey): boolean {
    const record = this.records.get(entry);
    if (record === undefined) return false;
    this.header.size -= 1;
    const { endsMs } = storedIn(record);
    if (endsMs === null) return true;
    this.records.remove(deadlineKey(entry, endsMs));
    this.header.deadlines -= 1;
    return true;
  }
}
