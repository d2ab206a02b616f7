/** The polynomial of IEEE 802.3, bits reversed. */
const POLYNOMIAL = 0xedb88320;

/**
 * Up to this size, JavaScript is faster than a call of Node: five times with 8 bytes. More bytes
 * would be slow until V8 has optimized the loop.
 */
const MAX_SHORT_BYTES = 16;

/** Node's version; the simulator also runs without Node. */
const native = globalThis.process?.getBuiltinModule?.('node:zlib')?.crc32;

/** The remainder of each byte, for a polynomial with its bits reversed. */
export function crcTable(polynomial: number): Int32Array {
  return Int32Array.from({ length: 256 }, (_, byte) => {
    let crc = byte;
    for (let bit = 0; bit < 8; bit += 1) crc = crc & 1 ? (crc >>> 1) ^ polynomial : crc >>> 1;
    return crc;
  });
}

const IEEE = crcTable(POLYNOMIAL);

/**
 * CRC-32 of a part of `bytes`, as zlib, gzip and IEEE 802.3 define it.
 *
 * @param start first byte that counts
 * @param end first byte that no longer counts
 * @param seed the checksum of what came before, to go on from; 0 to begin
 * @returns an unsigned 32-bit integer
 */
export function crc32(bytes: Uint8Array, start = 0, end = bytes.length, seed = 0): number {
  if (native === undefined || end - start <= MAX_SHORT_BYTES) {
    return crc32InJavaScript(bytes, start, end, seed);
  }
  return native(end - start === bytes.length ? bytes : bytes.subarray(start, end), seed);
}

/** The same without Node. */
export function crc32InJavaScript(
  bytes: Uint8Array,
  start: number,
  end: number,
  seed: number,
  table = IEEE,
): number {
  let crc = ~seed;
  for (let at = start; at < end; at += 1) {
    crc = (crc >>> 8) ^ (table[(crc ^ (bytes[at] ?? 0)) & 0xff] ?? 0);
  }
  return ~crc >>> 0;
}
