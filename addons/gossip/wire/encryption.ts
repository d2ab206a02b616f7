import { concatBytes } from '../../../internal/bytes.ts';
import type { Keyring } from '../messages.ts';
import { GossipError } from './errors.ts';

/** The encryption format version. Version 0 adds padding and is used by protocol version 1. */
const VERSION = 1;
const PADDED_VERSION = 0;
const NONCE_BYTES = 12;
const TAG_BYTES = 16;
const NONCE_END = 1 + NONCE_BYTES;

/** The size overhead of encryption. */
export const ENCRYPTION_BYTES = NONCE_END + TAG_BYTES;

/** Encrypts `text` with the primary key. `associated` is authenticated but not sent. */
export function encrypt(keyring: Keyring, text: Uint8Array, associated: Uint8Array): Uint8Array {
  const [key] = keyring.keys;
  if (key === undefined) throw new GossipError('ERR_GOSSIP_KEY', 'at least one key is required');
  const nonce = keyring.cipher.randomBytes(NONCE_BYTES);
  const sealed = keyring.cipher.seal(key, nonce, text, associated);
  return concatBytes([Uint8Array.of(VERSION), nonce, sealed]);
}

/** Decrypts a message, trying each key in turn. */
export function decrypt(keyring: Keyring, bytes: Uint8Array, associated: Uint8Array): Uint8Array {
  const version = bytes[0] ?? VERSION;
  if (bytes.length < ENCRYPTION_BYTES || version > VERSION) {
    throw new GossipError('ERR_GOSSIP_DECRYPT', 'expected an encrypted message, got a plain one');
  }
  const nonce = bytes.subarray(1, NONCE_END);
  const sealed = bytes.subarray(NONCE_END);
  for (const key of keyring.keys) {
    const text = keyring.cipher.open(key, nonce, sealed, associated);
    if (text !== null) return version === PADDED_VERSION ? withoutPadding(text) : text;
  }
  throw new GossipError('ERR_GOSSIP_DECRYPT', 'no installed keys could decrypt the message');
}

/** Strips PKCS #7 padding, whose last byte is the padding length. */
function withoutPadding(text: Uint8Array): Uint8Array {
  return text.subarray(0, Math.max(0, text.length - (text.at(-1) ?? 0)));
}
