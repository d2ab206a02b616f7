import { concatBytes } from '../../internal/bytes.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { asError } from '../errors.ts';
import type { SnapshotSink } from '../ports/snapshot.ts';

/** Encodes values to bytes and decodes them to equal values, on every node. */
export interface Codec {
  /** Encodes a value to at least one byte; throws if that is impossible. */
  encode(value: unknown): Uint8Array;
  /**
   * Decodes bytes; throws unless they are exactly one value. It must accept the same bytes on every
   * node, so it needs a limit for nesting that does not depend on the size of the stack.
   */
  decode(bytes: Uint8Array): unknown;
  /**
   * Optional: takes the place of `encode` for the items of a snapshot, which may be larger than any
   * command. Its result is valid only until the codec is called again.
   */
  encodeItem?(item: unknown): Uint8Array;
  /** Optional: takes the place of `decode` for the items of a snapshot. */
  decodeItem?(bytes: Uint8Array): unknown;
}

/** Writes the items of a state to a snapshot and reads them again. */
export interface ItemFormat {
  /** Writes all items; the sink stays open. */
  write(sink: SnapshotSink, items: Iterable<unknown> | AsyncIterable<unknown>): Promise<void>;
  /** Reads the items again; iterating throws for any other data. */
  read(reader: AsyncIterable<Uint8Array>): AsyncIterable<unknown>;
}

/** The first byte of a snapshot. */
const FORMAT = 1;
const HEADER_BYTES = 4;
/** Bytes collected before they are written to the sink. */
const CHUNK_BYTES = 64 * 1024;
/** A larger length is damage, or an item that is too large for memory. */
const MAX_ITEM_BYTES = 256 * 1024 * 1024;

function malformed(text: string, cause?: unknown): RaftError {
  return new RaftError('ERR_MALFORMED_SNAPSHOT', `malformed snapshot: ${text}`, { cause });
}

function encodeItem(codec: Codec, item: unknown): Uint8Array {
  const bytes = codec.encodeItem ? codec.encodeItem(item) : codec.encode(item);
  if (bytes.length > 0 && bytes.length <= MAX_ITEM_BYTES) return bytes;
  const text = `an item of a snapshot must have 1 to ${MAX_ITEM_BYTES} bytes, got ${bytes.length}`;
  throw new RaftError('ERR_INVALID_ARGUMENT', text);
}

/** Encodes items with the length before each, and 0 after the last one. */
export class ItemFrames {
  readonly #codec: Codec;
  #buffer = new Uint8Array(2 * CHUNK_BYTES);
  #sizeBytes = 1;

  constructor(codec: Codec) {
    this.#codec = codec;
    this.#buffer[0] = FORMAT;
  }

  /** Adds an item; true when there is enough to write. Throws for an invalid item. */
  add(item: unknown): boolean {
    const bytes = encodeItem(this.#codec, item);
    this.#header(bytes.length);
    this.#buffer.set(bytes, this.#sizeBytes);
    this.#sizeBytes += bytes.length;
    return this.#sizeBytes >= CHUNK_BYTES;
  }

  /** Marks the end. */
  end(): void {
    this.#header(0);
  }

  /** The bytes so far; valid until the next item is added. */
  take(): Uint8Array {
    const bytes = this.#buffer.subarray(0, this.#sizeBytes);
    this.#sizeBytes = 0;
    return bytes;
  }

  #header(lengthBytes: number): void {
    const neededBytes = this.#sizeBytes + HEADER_BYTES + lengthBytes;
    if (neededBytes > this.#buffer.length) {
      const larger = new Uint8Array(neededBytes);
      larger.set(this.#buffer.subarray(0, this.#sizeBytes));
      this.#buffer = larger;
    }
    for (let shift = 24; shift >= 0; shift -= 8) {
      this.#buffer[this.#sizeBytes] = lengthBytes >>> shift;
      this.#sizeBytes += 1;
    }
  }
}

/** Writes what {@link ItemFrames} makes of items. */
export async function writeItems(
  sink: Pick<SnapshotSink, 'write'>,
  items: Iterable<unknown> | AsyncIterable<unknown>,
  codec: Codec,
): Promise<void> {
  const frames = new ItemFrames(codec);
  for await (const item of items) if (frames.add(item)) await sink.write(frames.take());
  frames.end();
  await sink.write(frames.take());
}

/** The format of {@link writeItems}, without worker threads. */
export function framesOf(codec: Codec): ItemFormat {
  return {
    write: (sink, items) => writeItems(sink, items, codec),
    read: (reader) => readItems(reader, codec),
  };
}

/** Returns a stream's bytes in the requested sizes. */
class ByteReader {
  readonly #source: AsyncIterator<Uint8Array>;
  #chunks: Uint8Array[] = [];
  #sizeBytes = 0;

  constructor(source: AsyncIterator<Uint8Array>) {
    this.#source = source;
  }

  /** The next `count` bytes; fewer at the end of the source. */
  async take(count: number): Promise<Uint8Array> {
    while (this.#sizeBytes < count) {
      const next = await this.#source.next();
      if (next.done === true) break;
      this.#chunks.push(next.value);
      this.#sizeBytes += next.value.length;
    }
    const [only] = this.#chunks;
    const all = this.#chunks.length === 1 && only !== undefined ? only : concatBytes(this.#chunks);
    const rest = all.subarray(count);
    this.#chunks = [rest];
    this.#sizeBytes = rest.length;
    return all.subarray(0, count);
  }
}

/** Reads what {@link writeItems} wrote; throws `ERR_MALFORMED_SNAPSHOT` for anything else. */
export async function* readItems(
  reader: AsyncIterable<Uint8Array>,
  codec: Codec,
): AsyncGenerator<unknown, undefined> {
  const source = reader[Symbol.asyncIterator]();
  const input = new ByteReader(source);
  try {
    const [format] = await input.take(1);
    if (format !== FORMAT) throw malformed(`expected format ${FORMAT}, got ${format ?? 'no byte'}`);
    for (let count = 0; ; count += 1) {
      const bytes = await nextItem(input, count);
      if (bytes === null) return;
      yield decodeItem(codec, bytes, count);
    }
  } finally {
    await source.return?.();
  }
}

async function nextItem(input: ByteReader, count: number): Promise<Uint8Array | null> {
  const head = await input.take(HEADER_BYTES);
  if (head.length < HEADER_BYTES) throw malformed(`it ends after ${count} items, without its end`);
  const length = new DataView(head.buffer, head.byteOffset).getUint32(0);
  if (length > MAX_ITEM_BYTES) {
    throw malformed(`item ${count} should have at most ${MAX_ITEM_BYTES} bytes, has ${length}`);
  }
  const bytes = await input.take(length === 0 ? 1 : length);
  if (length === 0 && bytes.length > 0) throw malformed(`bytes follow its end, ${count} items`);
  if (bytes.length < length) throw malformed(`item ${count} ends early`);
  return length === 0 ? null : bytes;
}

function decodeItem(codec: Codec, bytes: Uint8Array, count: number): unknown {
  try {
    return codec.decodeItem ? codec.decodeItem(bytes) : codec.decode(bytes);
  } catch (thrown) {
    const { message } = asError(thrown);
    throw malformed(`item ${count} cannot be decoded: ${message}`, thrown);
  }
}
