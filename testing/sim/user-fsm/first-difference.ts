import { utf8ToString } from '../../../internal/bytes.ts';
import { msgpackCodec } from '../../../internal/codec/msgpack-codec.ts';
import { isBytes, isError } from '../../../internal/type-guards.ts';
import { asTree } from '../../../raft/typed/as-tree.ts';
import { splitItems } from '../../../raft/typed/item-frames.ts';

/** The maximum number of characters shown for a value. */
const MAX_TEXT = 60;
/** The number of context characters shown before the first difference. */
const CONTEXT = 12;

/** Decoded bytes: a structured value, text, or `null` for an unrecognized format. */
type Decoded = { readonly value: unknown } | { readonly text: string } | null;

function attempt<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

function isText(text: string): boolean {
  return !/[^\t\n\r\x20-\x7e\u00a0-\ufffc\u{10000}-\u{10ffff}]/u.test(text);
}

/** Decodes a `typedFSM` snapshot: one header byte followed by length-prefixed items. */
function itemsOf(bytes: Uint8Array): unknown[] | undefined {
  const items = splitItems(bytes)?.map(decode);
  if (items === undefined || !items.every((item) => item !== null)) return undefined;
  return items.map((item) => ('value' in item ? item.value : item.text));
}

function decode(bytes: Uint8Array): Decoded {
  const text = utf8ToString(bytes);
  if (isText(text)) return attempt(() => ({ value: JSON.parse(text) })) ?? { text };
  const items = attempt(() => itemsOf(bytes));
  if (items !== undefined) return { value: items };
  const value = attempt(() => asTree(msgpackCodec.decodeItem(bytes)));
  // Accept only objects, since arbitrary bytes can decode as a msgpack number.
  return typeof value === 'object' && value !== null ? { value } : null;
}

function hex(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join(' ');
}

function shorten(text: string): string {
  return text.length <= MAX_TEXT ? text : `${text.slice(0, MAX_TEXT)}…`;
}

function json(value: unknown): string {
  if (value === undefined) return 'nothing';
  return JSON.stringify(value, (_, one) => (typeof one === 'bigint' ? `${one}` : one));
}

/** Formats two differing values, eliding a long common prefix. */
function showBoth(a: unknown, b: unknown): readonly [string, string] {
  const first = json(a);
  const second = json(b);
  let at = 0;
  while (at < first.length && first[at] === second[at]) at += 1;
  const from = at < MAX_TEXT - CONTEXT ? 0 : at - CONTEXT;
  const show = (text: string): string => `${from > 0 ? '…' : ''}${shorten(text.slice(from))}`;
  return [show(first), show(second)];
}

/** Formats bytes as JSON, text or hex, truncating long output. */
export function formatBytes(bytes: Uint8Array | null): string {
  if (bytes === null || bytes.length === 0) return 'no bytes';
  const known = decode(bytes);
  if (known === null) return shorten(hex(bytes.subarray(0, MAX_TEXT)));
  return 'value' in known ? shorten(json(known.value)) : JSON.stringify(shorten(known.text));
}

/** A JSON replacer that canonicalizes byte arrays, errors, bigints and key order. */
function normalized(this: object, key: string, value: unknown): unknown {
  // `value` has already been through `toJSON`, so read the original.
  const own: unknown = Reflect.get(this, key);
  if (isBytes(own)) return [...own];
  if (isError(own)) return `${own.name}: ${own.message}`;
  if (typeof value === 'bigint') return `${value}`;
  if (!isContainer(value) || Array.isArray(value)) return value;
  const entries = Object.entries(value);
  const isSorted = entries.every(([name], at) => name >= (entries[at - 1]?.[0] ?? ''));
  return isSorted ? value : Object.fromEntries(entries.sort(([a], [b]) => (a < b ? -1 : 1)));
}

/** Formats an `apply` result as canonical JSON. Errors are reduced to their name and message. */
export function formatResult(result: unknown): string {
  return (
    attempt(() => JSON.stringify(result, normalized) ?? 'nothing') ?? 'a non-serializable value'
  );
}

interface Difference {
  readonly path: string;
  readonly a: unknown;
  readonly b: unknown;
  readonly note?: string;
}

function isContainer(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !ArrayBuffer.isView(value);
}

function sortedItems(items: readonly unknown[]): string {
  return items.map(json).sort().join();
}

/** Appends a key or an index to a path. */
export function pathTo(path: string, key: string, isItem: boolean): string {
  if (isItem) return `${path}[${key}]`;
  return path === '' ? key : `${path}.${key}`;
}

function diffValues(a: unknown, b: unknown, path: string): Difference | null {
  if (!isContainer(a) || !isContainer(b) || Array.isArray(a) !== Array.isArray(b)) {
    return json(a) === json(b) ? null : { path, a, b };
  }
  if (Array.isArray(a) && Array.isArray(b) && a.length === b.length) {
    const isReordered = json(a) !== json(b) && sortedItems(a) === sortedItems(b);
    if (isReordered) return { path, a, b, note: 'the same items in a different order' };
  }
  for (const key of new Set([...Object.keys(a), ...Object.keys(b)])) {
    const inside = pathTo(path, key, Array.isArray(a));
    const found = diffValues(Reflect.get(a, key), Reflect.get(b, key), inside);
    if (found !== null) return found;
  }
  const keysOfA = Object.keys(a);
  const keysOfB = Object.keys(b);
  if (keysOfA.join() === keysOfB.join()) return null;
  return { path, a: keysOfA, b: keysOfB, note: 'the same keys in a different order' };
}

/** The first difference of two byte strings, with the bytes around it. */
function diffBytes(a: Uint8Array, b: Uint8Array, asText: boolean): Difference {
  let at = 0;
  while (at < a.length && a[at] === b[at]) at += 1;
  const around = (bytes: Uint8Array): string => {
    if (at >= bytes.length) return `the end of ${bytes.length} bytes`;
    const part = bytes.subarray(Math.max(at - (asText ? CONTEXT : 0), 0), at + CONTEXT);
    return asText ? utf8ToString(part) : hex(part);
  };
  return { path: `byte ${at}`, a: around(a), b: around(b) };
}

/**
 * Describes the first difference between two unequal states: by path for JSON, msgpack and
 * `typedFSM` snapshots, and otherwise by byte offset.
 *
 * @param labelA where `a` was found, such as "on n1"
 * @param labelB where `b` was found
 */
export function firstDifference(
  a: Uint8Array,
  b: Uint8Array,
  labelA: string,
  labelB: string,
): string {
  const first = decode(a);
  const second = decode(b);
  const values = first !== null && second !== null && 'value' in first && 'value' in second;
  const found =
    (values ? diffValues(first.value, second.value, '') : null) ??
    diffBytes(a, b, first !== null && second !== null && 'text' in first && 'text' in second);
  const { path, note } = found;
  const [textA, textB] = showBoth(found.a, found.b);
  const where = [path, note].filter((part) => part !== undefined && part !== '').join(', ');
  return `${where === '' ? '' : `${where}: `}${textA} ${labelA}, ${textB} ${labelB}`;
}
