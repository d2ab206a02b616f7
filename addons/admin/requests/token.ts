import { utf8 } from '../../../internal/bytes.ts';

/** Requests this connection's random challenge. */
export const CHALLENGE_KIND = 33;
/** Sends the HMAC of the challenge, keyed with the token. */
export const PROOF_KIND = 34;

const CHALLENGE_BYTES = 32;
const HMAC = { name: 'HMAC', hash: 'SHA-256' };

/** Returns `QUORATE_ADMIN_TOKEN` without the line break of a file, or `''` if it is not set. */
export function tokenFromEnv(): string {
  return globalThis.process?.env?.['QUORATE_ADMIN_TOKEN']?.trim() ?? '';
}

/** Random bytes that a caller must sign. */
export function newChallenge(): Uint8Array {
  return crypto.getRandomValues(new Uint8Array(CHALLENGE_BYTES));
}

function keyOf(token: string) {
  return crypto.subtle.importKey('raw', utf8(token).slice(), HMAC, false, ['sign', 'verify']);
}

/** Signs a challenge, proving possession of the token without revealing it. */
export async function signChallenge(token: string, challenge: Uint8Array): Promise<Uint8Array> {
  return new Uint8Array(await crypto.subtle.sign(HMAC, await keyOf(token), challenge.slice()));
}

/** True if `proof` is valid. WebCrypto compares in constant time. */
export async function verifyProof(
  proof: Uint8Array,
  token: string,
  challenge: Uint8Array,
): Promise<boolean> {
  return crypto.subtle.verify(HMAC, await keyOf(token), proof.slice(), challenge.slice());
}
