import type { MaybePromise } from '../../../index.ts';
import { msgpackCodec } from '../../../internal/codec/msgpack-codec.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { previewValue } from '../../../internal/text.ts';
import { isBytes } from '../../../internal/type-guards.ts';
import { ITEM_PREVIEW_LENGTH, type StateItem, stateItemOf } from '../../../raft/internal.ts';
import { type MapKey, textOf } from './map-key.ts';
import type { StoredValue } from './map-store.ts';
import { type PackedBytes, type pack, unpackInto } from './packed-bytes.ts';

/** The approximate size of a page. */
const PAGE_BYTES = 64 * 1024;
/** The maximum msgpack sizes of a number and of a string key's header. */
const NUMBER_BYTES = 9;
const TEXT_BYTES = 3;
/** The maximum size of the header or of a page's overhead, including the length prefix. */
const ITEM_BYTES = 256;
/** `quorate compare` does not decode larger values for display. */
const MAX_SHOWN_BYTES = 1024;

/** The first item of a map snapshot. */
export interface MapHeader {
  /** The last revision issued. */
  readonly revision: number;
  /** The cursor of the last change. */
  readonly cursor: string;
}

/**
 * Every item after the header. Entries are batched because restoring an item costs several
 * promises. The layout is columnar, to avoid allocating an array per entry.
 */
export interface Page<Values = Uint8Array> {
  readonly keys: MapKey[];
  readonly sizesBytes: number[];
  readonly revisions: number[];
  /** Each entry's `expiresAtMs`. This key is part of the snapshot format. */
  readonly endsMs: (number | null)[];
  /** The encoded values, concatenated. */
  readonly values: Values;
}

const newPage = (): Page<PackedBytes[]> => {
  return { keys: [], sizesBytes: [], revisions: [], endsMs: [], values: [] };
};

/** Returns an upper bound on an entry's size in a snapshot. */
export function maxEntryBytes(
  key: MapKey,
  { bytes: { length }, expiresAtMs }: StoredValue,
): number {
  const text = textOf(key);
  const textBytes = /[\x80-\uffff]/.test(text) ? 3 * text.length : text.length;
  const keyBytes = typeof key === 'number' ? NUMBER_BYTES : TEXT_BYTES + textBytes;
  const sizeBytes = length < 2 ** 16 ? 3 : NUMBER_BYTES;
  return keyBytes + sizeBytes + NUMBER_BYTES + (expiresAtMs === null ? 1 : NUMBER_BYTES) + length;
}

/** Returns an upper bound on a snapshot's size, given the {@link maxEntryBytes} total. */
export function maxSnapshotBytes(entriesBytes: number): number {
  return entriesBytes + ITEM_BYTES * (1 + Math.ceil(entriesBytes / PAGE_BYTES));
}

/** Yields the snapshot items. Values are copied without decoding. */
export function* toSnapshotItems(
  header: MapHeader,
  all: Iterable<[MapKey, StoredValue]>,
): Generator<MapItem, void> {
  yield header;
  let page = newPage();
  let sizeBytes = 0;
  for (const [key, stored] of all) {
    const { bytes, revision, expiresAtMs } = stored;
    page.keys.push(key);
    page.sizesBytes.push(bytes.length);
    page.revisions.push(revision);
    page.endsMs.push(expiresAtMs);
    page.values.push(bytes);
    sizeBytes += maxEntryBytes(key, stored);
    if (sizeBytes < PAGE_BYTES) continue;
    yield { ...page, values: join(page.values) };
    page = newPage();
    sizeBytes = 0;
  }
  if (page.keys.length > 0) yield { ...page, values: join(page.values) };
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

/** An item of a map snapshot. */
export type MapItem = MapHeader | Page;

/** Throws `ERR_MALFORMED_SNAPSHOT` for anything that {@link toSnapshotItems} could not have produced. */
export function parseItem(item: unknown): MapItem {
  if (isPage(item)) return item;
  const { revision, cursor }: Record<string, unknown> = Object(item);
  if (typeof revision === 'number' && typeof cursor === 'string') return { revision, cursor };
  const text = 'expected a replicatedMap snapshot, got one from another state machine';
  throw new RaftError('ERR_MALFORMED_SNAPSHOT', text);
}

/**
 * Reads the output of {@link toSnapshotItems}, and returns its header. An empty list means an empty map.
 *
 * @param onPage called for each page, and awaited before the next is read
 */
export async function readItems(
  items: AsyncIterable<MapItem>,
  onPage: (page: Page) => MaybePromise<void>,
): Promise<MapHeader> {
  let header: MapHeader = { revision: 0, cursor: '' };
  for await (const item of items) {
    if ('keys' in item) await onPage(item);
    else header = item;
  }
  return header;
}

/**
 * Calls `set` for each entry in a page, without decoding values.
 *
 * @param extract extracts a value's bytes from the page
 */
export function readPage(
  page: Page,
  extract: typeof pack,
  set: (key: MapKey, stored: StoredValue) => void,
): void {
  let start = 0;
  page.keys.forEach((key, at) => {
    const sizeBytes = page.sizesBytes[at] ?? 0;
    const revision = page.revisions[at] ?? 0;
    const bytes = extract(page.values, start, sizeBytes);
    set(key, { bytes, revision, expiresAtMs: page.endsMs[at] ?? null });
    start += sizeBytes;
  });
}

/** Splits a snapshot item into one item per key, because page boundaries vary between servers. */
export function* stateItemsOfMap(machine: string, item: unknown): Generator<StateItem, void> {
  if (!isPage(item)) return yield stateItemOf(machine, item);
  let end = 0;
  for (const [at, key] of item.keys.entries()) {
    const bytes = item.values.subarray(end, end + (item.sizesBytes[at] ?? 0));
    end += bytes.length;
    const shown =
      bytes.length > MAX_SHOWN_BYTES
        ? `${bytes.length} bytes`
        : previewValue(msgpackCodec.decode(bytes), ITEM_PREVIEW_LENGTH / 2);
    const revision = item.revisions[at];
    const text = `key ${previewValue(key, ITEM_PREVIEW_LENGTH)} = ${shown} (revision ${revision})`;
    yield { machine, key, value: [key, bytes, revision, item.endsMs[at]], text };
  }
}

function isPage(item: unknown): item is Page {
  const { keys, sizesBytes, revisions, endsMs, values }: Record<string, unknown> = Object(item);
  const isList = (list: unknown, fits: (field: unknown) => boolean): list is unknown[] =>
    Array.isArray(list) && list.length === Object(keys).length && list.every(fits);
  return (
    isBytes(values) &&
    isList(keys, (key) => typeof key === 'string' || typeof key === 'number') &&
    isList(sizesBytes, (size) => Number.isSafeInteger(size) && Number(size) > 0) &&
    sizesBytes.reduce((sum: number, size) => sum + Number(size), 0) === values.length &&
    isList(revisions, (revision) => typeof revision === 'number') &&
    isList(endsMs, (end) => end === null || typeof end === 'number')
  );
}
