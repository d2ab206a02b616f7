import { bytesEqual, copyBytes } from '../../internal/bytes.ts';
import { throwInvalidSecret } from '../../internal/checks.ts';
import type { Logger } from '../../internal/log/logger.ts';
import type { GossipEffect } from './core/effect.ts';
import { parseGossipKey } from './options.ts';
import type { KeyResult } from './serf-queries.ts';
import { GossipError } from './wire/errors.ts';
import { nodeCipher } from './wire/node-cipher.ts';

/** The number of keys that fit in a serf response. Also bounds decryption attempts per packet. */
const MAX_SERF_KEYS = 16;

/**
 * A node's encryption keyring, which can be changed at runtime. To rotate a key without losing
 * messages, `add` the new key on every member, then `use` it on every member, then `remove` the old
 * key.
 *
 * @experimental
 */
export class GossipKeys {
  /** @internal */
  readonly cipher = nodeCipher;
  #keys: readonly Uint8Array[] = [];

  /** @internal */
  constructor(keys: readonly (Uint8Array | string)[]) {
    this.set(keys);
  }

  /** Copies of the installed keys. The first is the primary key, used for encryption. */
  get keys(): readonly Uint8Array[] {
    return this.#keys.map(copyBytes);
  }

  /**
   * Replaces all keys; the first becomes the primary key. Throws `ERR_GOSSIP_KEY` and changes
   * nothing if the list is empty or a key is invalid.
   */
  set(keys: readonly (Uint8Array | string)[]): void {
    if (!Array.isArray(keys)) throwInvalidSecret('keys', 'an array', keys);
    if (keys.length === 0) throw new GossipError('ERR_GOSSIP_KEY', 'at least one key is required');
    this.#keys = keys.map(parseGossipKey);
  }

  /** Installs an additional decryption key of 16, 24 or 32 bytes. Go: `Keyring.AddKey`. */
  add(key: Uint8Array | string): void {
    const added = parseGossipKey(key);
    if (!this.#has(added)) this.#keys = [...this.#keys, added];
  }

  /**
   * Makes a key the primary key. Throws `ERR_GOSSIP_KEY` if it is not installed. Go:
   * `Keyring.UseKey`.
   */
  use(key: Uint8Array | string): void {
    const used = parseGossipKey(key);
    if (!this.#has(used))
      throw new GossipError('ERR_GOSSIP_KEY', 'key is not in the keyring; add it first');
    this.#keys = [used, ...this.#without(used)];
  }

  /** Removes a key. Throws `ERR_GOSSIP_KEY` for the primary key. Go: `Keyring.RemoveKey`. */
  remove(key: Uint8Array | string): void {
    const removed = parseGossipKey(key);
    if (bytesEqual(this.#keys[0] ?? null, removed)) {
      throw new GossipError(
        'ERR_GOSSIP_KEY',
        'cannot remove the primary key; switch to another key first',
      );
    }
    this.#keys = this.#without(removed);
  }

  #has(key: Uint8Array): boolean {
    return this.#keys.some((known) => bytesEqual(known, key));
  }

  #without(key: Uint8Array): readonly Uint8Array[] {
    return this.#keys.filter((known) => !bytesEqual(known, key));
  }
}

/** Performs a `serf keys` operation. Queries are encrypted, so only key holders can request one. */
export function performKeyAction(
  ring: GossipKeys | null,
  { action, key, query }: Extract<GossipEffect, { readonly kind: 'keyQuery' }>,
  logger: Logger,
): KeyResult {
  const failed = (message: string) => ({ isDone: false, message, keys: [] });
  if (ring === null) {
    const problem = action === 'list' ? 'Keyring is empty' : 'No keyring to modify';
    return failed(`${problem} (encryption not enabled)`);
  }
  const { length } = ring.keys;
  if (action === 'list') {
    const truncationNotice = `truncated key list response, showing first ${MAX_SERF_KEYS} of ${length} keys`;
    const keys = ring.keys.slice(0, MAX_SERF_KEYS).map((key) => key.toBase64());
    return { isDone: true, message: length > MAX_SERF_KEYS ? truncationNotice : '', keys };
  }
  if (action === 'add' && length >= MAX_SERF_KEYS) {
    return failed(`cannot add a key: ${length} are installed and the limit is ${MAX_SERF_KEYS}`);
  }
  try {
    ring[action](key);
  } catch (error) {
    if (error instanceof GossipError) return failed(error.message);
    throw error;
  }
  const fields = { query: query.name, from: query.source };
  logger.warn(fields, 'keyring changed by serf; update secretKeys before restarting');
  return { isDone: true, message: '', keys: [] };
}
