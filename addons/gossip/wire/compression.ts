import type { Decoder } from '../../../internal/msgpack/decode.ts';
import { encodeTyped } from '../../../internal/msgpack/struct.ts';
import { MessageType } from './codec.ts';
import { malformed } from './errors.ts';
import { compress, decompress } from './lzw.ts';
import { compressed } from './structs.ts';
import type { TokenBucket } from './token-bucket.ts';
import { proportionalBytes } from './wire-limits.ts';

/** The only algorithm that memberlist supports. */
const LZW = 0;

/**
 * Compresses a message, including its type byte. Returns `null` if the compression ratio is so high
 * that a receiver might reject it as a decompression bomb.
 */
export function encodeCompressed(message: Uint8Array): Uint8Array | null {
  const bytes = compress(message);
  if (message.length > proportionalBytes(bytes.length)) return null;
  return encodeTyped(MessageType.Compressed, compressed, { algorithm: LZW, bytes });
}

/**
 * Decompresses the message that follows the type byte. Throws if the result would exceed either
 * `maxBytes` or {@link proportionalBytes} plus the remaining budget.
 */
export function decodeCompressed(
  from: Decoder,
  maxBytes: number,
  budget?: TokenBucket,
): Uint8Array {
  const { algorithm, bytes } = compressed.read(from, { algorithm: LZW, bytes: new Uint8Array(0) });
  if (algorithm !== LZW) throw malformed(`expected compression with LZW, got ${algorithm}`);
  const unchargedBytes = proportionalBytes(bytes.length);
  const limit = Math.min(maxBytes, unchargedBytes + (budget?.availableBytes() ?? 0));
  let message: Uint8Array | undefined;
  try {
    message = decompress(bytes, limit);
    return message;
  } finally {
    // On failure, charge the full limit: decompression may have failed at the last byte.
    budget?.spend(message?.length ?? limit, unchargedBytes);
  }
}
