import { utf8, utf8ToString } from '../../internal/bytes.ts';
import { GossipError } from './wire/errors.ts';

/**
 * A value that JSON can represent.
 *
 * @experimental
 */
export type StateValue =
  string | number | boolean | null | readonly StateValue[] | { readonly [key: string]: StateValue };

/** One value in the state of a member. */
export interface StateEntry {
  /** The value as JSON, so that it can be compared and forwarded without re-encoding. */
  readonly json: string;
  /** The expiry as Unix time in milliseconds; `null` if the value never expires. */
  readonly expiresAtMs: number | null;
}

/** The state of a member: values by key. */
export type StateEntries = ReadonlyMap<string, StateEntry>;

/** Maximum size of one member's state, as JSON. */
const MAX_STATE_BYTES = 16_384;

/** Encodes a state. Throws `ERR_GOSSIP_TOO_LARGE` if it exceeds {@link MAX_STATE_BYTES}. */
export function encodeState(entries: StateEntries): Uint8Array {
  const items = Array.from(entries, ([key, { json, expiresAtMs }]) => [key, json, expiresAtMs]);
  const body = utf8(JSON.stringify(items));
  if (body.length <= MAX_STATE_BYTES) return body;
  throw new GossipError(
    'ERR_GOSSIP_TOO_LARGE',
    `expected a state of at most ${MAX_STATE_BYTES} bytes as JSON, got ${body.length}`,
  );
}

/** Decodes a state. Returns `null` if it is malformed or too large. */
export function decodeState(body: Uint8Array): StateEntries | null {
  if (body.length > MAX_STATE_BYTES) return null;
  try {
    const items: unknown = JSON.parse(utf8ToString(body));
    return Array.isArray(items) ? new Map(items.map(readItem)) : null;
  } catch {
    return null;
  }
}

/** Parses one entry. Throws if it is malformed; {@link decodeState} catches the error. */
function readItem(item: unknown): [string, StateEntry] {
  const [key, json, expiresAtMs]: unknown[] = Array.isArray(item) ? item : [];
  const isTime = expiresAtMs === null || typeof expiresAtMs === 'number';
  if (typeof key !== 'string' || typeof json !== 'string' || !isTime) throw new TypeError('state');
  JSON.parse(json);
  return [key, { json, expiresAtMs }];
}

/** True if the entry has not expired. */
export function isCurrent({ expiresAtMs }: StateEntry, wallMs: number): boolean {
  return expiresAtMs === null || expiresAtMs > wallMs;
}

/** Keys whose values differ between two states. */
export function changedKeys(before: StateEntries, after: StateEntries): string[] {
  const keys = new Set([...before.keys(), ...after.keys()]);
  return [...keys].filter((key) => before.get(key)?.json !== after.get(key)?.json);
}
