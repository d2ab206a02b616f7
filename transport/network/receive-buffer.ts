import { Decoder } from '../../internal/msgpack/decode.ts';
import { Scanner } from '../../internal/msgpack/scan.ts';

const EMPTY = new Uint8Array(0);

/** The largest buffer that is kept for later messages. */
const MAX_SPARE_BYTES = 16 << 20;
/**
 * An unused buffer. Reusing it saves garbage collection: receiving a large message would otherwise
 * allocate four times its size.
 */
let spare: Uint8Array = EMPTY;

function allocate(bytes: number): Uint8Array {
  if (spare.length < bytes) return new Uint8Array(2 * bytes);
  const buffer = spare;
  spare = EMPTY;
  return buffer;
}

function recycle(buffer: Uint8Array): void {
  if (buffer.length > spare.length && buffer.length <= MAX_SPARE_BYTES) spare = buffer;
}

/**
 * Buffers received bytes until they are consumed. A chunk pushed to an empty buffer is not copied.
 * A message that spans chunks is copied into a buffer that grows by doubling, so the cost is linear
 * in the message size. Results never share memory with the buffer.
 */
export class ReceiveBuffer {
  #bytes: Uint8Array = EMPTY;
  #start = 0;
  #end = 0;
  /** True when the buffer was allocated here and can be reused. */
  #ownsBuffer = false;
  readonly #scanner = new Scanner();
  /** Number of values that the current scan looks for, or 0 if no scan is in progress. */
  #expectedValues = 0;

  /** Number of unread bytes. */
  get length(): number {
    return this.#end - this.#start;
  }

  /** True if the unread bytes came in several chunks, so that {@link takeBytes} returns a copy. */
  get spansChunks(): boolean {
    return this.#ownsBuffer;
  }

  /** Appends `chunk`, which the caller must not modify afterward. */
  push(chunk: Uint8Array): void {
    if (this.#start === this.#end) {
      this.#bytes = chunk;
      this.#ownsBuffer = false;
      this.#start = 0;
      this.#end = chunk.length;
      return;
    }
    // A borrowed chunk has no spare capacity, so it is never written to.
    if (this.#end + chunk.length > this.#bytes.length) this.#reserve(chunk.length);
    this.#bytes.set(chunk, this.#end);
    this.#end += chunk.length;
  }

  /** Returns the first unread byte, or `undefined` if the buffer is empty. */
  peek(): number | undefined {
    return this.#start < this.#end ? this.#bytes[this.#start] : undefined;
  }

  /** Discards the first unread byte. */
  dropByte(): void {
    this.#consume(1);
  }

  /**
   * Consumes the next `count` msgpack values and returns a decoder that is valid until the next
   * call. Returns `null` if the values are incomplete, and throws `MsgpackError` if they are
   * invalid.
   */
  takeValues(count: number): Decoder | null {
    if (this.#expectedValues === 0) this.#scanner.expect(count);
    this.#expectedValues = count;
    if (!this.#scanner.scan(this.#bytes, this.#start, this.#end)) return null;
    this.#expectedValues = 0;
    const decoder = new Decoder(this.#bytes, this.#start, this.#start + this.#scanner.position);
    this.#consume(this.#scanner.position);
    return decoder;
  }

  /** Consumes up to `limit` bytes. Returns a copy, unless they are the rest of a pushed chunk. */
  takeBytes(limit: number): Uint8Array {
    const count = Math.min(limit, this.length);
    const view = this.#bytes.subarray(this.#start, this.#start + count);
    const bytes = count === this.length && !this.#ownsBuffer ? view : new Uint8Array(view);
    this.#consume(count);
    return bytes;
  }

  #consume(count: number): void {
    this.#start += count;
    if (this.#start < this.#end) return;
    if (this.#ownsBuffer) recycle(this.#bytes);
    this.#ownsBuffer = false;
    this.#bytes = EMPTY;
    this.#start = 0;
    this.#end = 0;
  }

  #reserve(count: number): void {
    // A buffer is recycled only when it empties, which never happens under load. To avoid an
    // allocation, move the unread bytes to its start if there is room.
    const isReusable = this.#ownsBuffer && this.#bytes.length <= MAX_SPARE_BYTES;
    const fits = isReusable && 2 * (this.length + count) <= this.#bytes.length;
    const buffer = fits ? this.#bytes : allocate(this.length + count);
    buffer.set(this.#bytes.subarray(this.#start, this.#end));
    this.#end = this.length;
    this.#start = 0;
    this.#bytes = buffer;
    this.#ownsBuffer = true;
  }
}
