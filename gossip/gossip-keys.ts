import { bytesEqual } from '../internal/bytes.ts';
import { checkArray } from '../internal/checks.ts';
import { keyBytes } from './options.ts';
import { GossipError } from './wire/errors.ts';
import { nodeCipher } from './wire/node-cipher.ts';

/**
 * The keys of a node, which can be changed while it runs. To replace a key without losing a
 * message: `add` the new one on all members, then `use` it on all, then `remove` the old one.
 */
export class GossipKeys {
  /** @internal */
  readonly cipher = nodeCipher;
  #keys: readonly Uint8Array[] = [];

  /** @internal */
  constructor(keys: readonly (Uint8Array | string)[]) {
    this.set(keys);
  }

  /** All keys. The first one encrypts. */
  get keys(): readonly Uint8Array[] {
    return this.#keys;
  }

  /** Replaces all keys, or none if it throws `ERR_GOSSIP_KEY`. The first one encrypts. */
  set(keys: readonly (Uint8Array | string)[]): void {
    checkArray('keys', keys);
    if (keys.length === 0) throw new GossipError('ERR_GOSSIP_KEY', 'expected a key, got none');
    this.#keys = keys.map(keyBytes);
  }

  /** Accepts messages with one more key, of 16, 24 or 32 bytes. Go: `Keyring.AddKey`. */
  add(key: Uint8Array | string): void {
    const added = keyBytes(key);
    if (!this.#has(added)) this.#keys = [...this.#keys, added];
  }

  /** Encrypts with this key, which must have been added. Go: `Keyring.UseKey`. */
  use(key: Uint8Array | string): void {
    const used = keyBytes(key);
    if (!this.#has(used)) throw new GossipError('ERR_GOSSIP_KEY', 'the key has not been added');
    this.#keys = [used, ...this.#without(used)];
  }

  /** Rejects messages with this key, which must not encrypt. Go: `Keyring.RemoveKey`. */
  remove(key: Uint8Array | string): void {
    const removed = keyBytes(key);
    if (bytesEqual(this.#keys[0] ?? null, removed)) {
      throw new GossipError('ERR_GOSSIP_KEY', 'the key that encrypts cannot be removed');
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
