import { RaftError } from '../../internal/raft-error.ts';
import { type MapKey, textOf } from './map-key.ts';
import { MapStore, type Stored } from './map-store.ts';
import { type PackedBytes, pack, unpackInto } from './packed-bytes.ts';

/** A page ends when it has about this many bytes. */
const PAGE_BYTES = 64 * 1024;
/** About what an entry takes in a page beside its key and value. */
const ENTRY_BYTES = 16;

/** The first item of a snapshot of a map. */
export interface MapHeader {
  /** The last revision that was given out. */
  readonly revision: number;
  /** The position of the last change. */
  readonly position: string;
}

/** Every other item. It has many entries, because each item costs a start several promises. */
interface Page {
  readonly entries: readonly PageEntry[];
  /** The encoded values, one after the other. */
  readonly values: Uint8Array;
}

type PageEntry = readonly [
  key: MapKey,
  valueBytes: number,
  revision: number,
  endsMs: number | null,
];

/** The items of a snapshot. Values are copied as bytes. */
export function* itemsOf(
  header: MapHeader,
  all: Iterable<[MapKey, Stored]>,
): Generator<MapHeader | Page, void> {
  yield header;
  let entries: PageEntry[] = [];
  let values: PackedBytes[] = [];
  let sizeBytes = 0;
  for (const [key, { bytes, revision, endsMs }] of all) {
    entries.push([key, bytes.length, revision, endsMs]);
    values.push(bytes);
    sizeBytes += ENTRY_BYTES + textOf(key).length + bytes.length;
    if (sizeBytes < PAGE_BYTES) continue;
    yield { entries, values: join(values) };
    [entries, values, sizeBytes] = [[], [], 0];
  }
  if (entries.length > 0) yield { entries, values: join(values) };
}

function join(values: readonly PackedBytes[]): Uint8Array {
  const joined = new Uint8Array(values.reduce((sum, { length }) => sum + length, 0));
  let start = 0;
  for (const bytes of values) {
    unpackInto(joined, start, bytes);
    start += bytes.length;
  }
  return joined;
}

/**
 * Reads what {@link itemsOf} gave, and decodes no value. No items are an empty map. Rejects with
 * `ERR_MALFORMED_SNAPSHOT` for the items of another state machine.
 */
export async function readItems(
  items: AsyncIterable<unknown>,
): Promise<MapHeader & { readonly store: MapStore }> {
  const store = new MapStore();
  let header: MapHeader = { revision: 0, position: '' };
  for await (const item of items) {
    const { revision, position, entries, values }: Record<string, unknown> = Object(item);
    if (Array.isArray(entries) && values instanceof Uint8Array) readPage(store, entries, values);
    else if (typeof revision === 'number' && typeof position === 'string') {
      header = { revision, position };
    } else throw malformed();
  }
  return { ...header, store };
}

function readPage(store: MapStore, entries: readonly unknown[], values: Uint8Array): void {
  let start = 0;
  for (const entry of entries) {
    if (!isPageEntry(entry)) throw malformed();
    const [key, valueBytes, revision, endsMs] = entry;
    store.set(key, { bytes: pack(values, start, valueBytes), revision, endsMs });
    start += valueBytes;
  }
  if (start !== values.length) throw malformed();
}

function isPageEntry(entry: unknown): entry is PageEntry {
  if (!Array.isArray(entry)) return false;
  const [key, valueBytes, revision, endsMs] = entry;
  return (
    (typeof key === 'string' || typeof key === 'number') &&
    Number.isSafeInteger(valueBytes) &&
    valueBytes > 0 &&
    typeof revision === 'number' &&
    (endsMs === null || typeof endsMs === 'number')
  );
}

function malformed(): RaftError {
  const text = 'expected the snapshot of a replicatedMap, got that of another state machine';
  return new RaftError('ERR_MALFORMED_SNAPSHOT', text);
}
