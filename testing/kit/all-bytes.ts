import { concatBytes, copyBytes } from '../../internal/bytes.ts';

/** Reads an entire stream into one buffer. */
export async function allBytes(reader: AsyncIterable<Uint8Array>): Promise<Uint8Array> {
  return concatBytes(await Array.fromAsync(reader, copyBytes));
}
