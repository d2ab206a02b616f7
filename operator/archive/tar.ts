import { RaftError } from '../../internal/raft-error.ts';

const BLOCK_BYTES = 512;
/** Where the fields of a header are; see `ustar` in POSIX. */
const AT = { mode: 100, uid: 108, gid: 116, size: 124, time: 136, sum: 148, type: 156, magic: 257 };
const NAME_BYTES = 100;
/** 11 octal digits end at 8 GiB. Larger sizes are binary, as GNU tar and Go read them. */
const OCTAL_LIMIT_BYTES = 8 ** 11;
const BINARY_MARK = 0x80;

/** What follows the last file. */
export const tarEnd = (): Uint8Array => new Uint8Array(2 * BLOCK_BYTES);

/** The error for bytes that are no whole archive. */
export function badArchive(got: string, cause?: unknown): RaftError {
  return new RaftError('ERR_BAD_BACKUP', `expected a whole backup, got ${got}`, { cause });
}

const octal = (value: number, digits: number): string => value.toString(8).padStart(digits, '0');

/** The sum of all bytes, with spaces in place of the sum itself. */
function sumOf(header: Uint8Array): number {
  return header.reduce((sum, byte, at) => sum + (at >= AT.sum && at < AT.type ? 0x20 : byte), 0);
}

/** What comes before the bytes of a file that only its owner may read. */
export function tarHeader(name: string, sizeBytes: number, time: Date): Uint8Array {
  const header = Buffer.alloc(BLOCK_BYTES);
  header.write(name);
  header.write(octal(0o600, 7), AT.mode);
  header.write(octal(0, 7), AT.uid);
  header.write(octal(0, 7), AT.gid);
  if (sizeBytes < OCTAL_LIMIT_BYTES) header.write(octal(sizeBytes, 11), AT.size);
  else {
    header[AT.size] = BINARY_MARK;
    header.writeBigUInt64BE(BigInt(sizeBytes), AT.size + 4);
  }
  header.write(octal(Math.max(0, Math.floor(time.getTime() / 1000)), 11), AT.time);
  header.write('0', AT.type);
  header.write('ustar\u000000', AT.magic);
  header.write(`${octal(sumOf(header), 6)}\0 `, AT.sum);
  return header;
}

/** What follows the bytes of a file. */
export function tarPadding(sizeBytes: number): Uint8Array {
  return new Uint8Array((BLOCK_BYTES - (sizeBytes % BLOCK_BYTES)) % BLOCK_BYTES);
}

/** Name and size of a file; `null` if the block is no header. */
function decodeHeader(block: Buffer): { name: string; sizeBytes: number } | null {
  const numberIn = (from: number, to: number): number =>
    Number.parseInt(block.toString('latin1', from, to), 8);
  if (numberIn(AT.sum, AT.type) !== sumOf(block)) return null;
  const [name = ''] = block.toString('utf8', 0, NAME_BYTES).split('\0');
  const isBinary = block[AT.size] === BINARY_MARK;
  const sizeBytes = isBinary
    ? Number(block.readBigUInt64BE(AT.size + 4))
    : numberIn(AT.size, AT.time);
  return Number.isSafeInteger(sizeBytes) && sizeBytes >= 0 ? { name, sizeBytes } : null;
}

/** Reads the files of a tar stream in their order. Rejects with `ERR_BAD_BACKUP`. */
export class TarReader {
  readonly #source: AsyncIterator<Uint8Array>;
  #rest: Uint8Array = new Uint8Array();

  constructor(source: AsyncIterable<Uint8Array>) {
    this.#source = source[Symbol.asyncIterator]();
  }

  /** Reads the header of the next file, which must have this name. Returns its size in bytes. */
  async header(name: string): Promise<number> {
    const file = decodeHeader(await joined(this.#take(BLOCK_BYTES)));
    if (file === null) throw badArchive(`no header for ${name}`);
    if (file.name !== name) throw badArchive(`${JSON.stringify(file.name)} in place of ${name}`);
    return file.sizeBytes;
  }

  /** The bytes of the file whose header was just read. */
  async *content(sizeBytes: number): AsyncGenerator<Uint8Array, void> {
    yield* this.#take(sizeBytes);
    await joined(this.#take(tarPadding(sizeBytes).length));
  }

  /** The whole next file, which must have this name. */
  async smallFile(name: string, maxBytes: number): Promise<Buffer> {
    const sizeBytes = await this.header(name);
    if (sizeBytes > maxBytes) throw badArchive(`a ${name} of ${sizeBytes} bytes`);
    return joined(this.content(sizeBytes));
  }

  /** Skips further files, up to the end of the stream, where gzip compares its own checksum. */
  async skipRest(): Promise<void> {
    for (;;) {
      const block = await joined(this.#take(BLOCK_BYTES));
      const file = decodeHeader(block);
      if (file === null) return this.#expectZeros(block);
      for await (const _ of this.content(file.sizeBytes));
    }
  }

  async #expectZeros(block: Uint8Array): Promise<void> {
    this.#rest = Buffer.concat([block, this.#rest]);
    do {
      if (this.#rest.some((byte) => byte !== 0)) throw badArchive('bytes after its last file');
    } while (await this.#load());
  }

  async *#take(sizeBytes: number): AsyncGenerator<Uint8Array, void> {
    for (let leftBytes = sizeBytes; leftBytes > 0; ) {
      if (this.#rest.length === 0 && !(await this.#load())) throw badArchive('one that ends early');
      const chunk = this.#rest.subarray(0, Math.min(leftBytes, this.#rest.length));
      this.#rest = this.#rest.subarray(chunk.length);
      leftBytes -= chunk.length;
      yield chunk;
    }
  }

  async #load(): Promise<boolean> {
    const next = await this.#source.next();
    if (next.done !== true) this.#rest = next.value;
    return next.done !== true;
  }
}

async function joined(chunks: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const all: Uint8Array[] = [];
  for await (const chunk of chunks) all.push(chunk);
  return Buffer.concat(all);
}
