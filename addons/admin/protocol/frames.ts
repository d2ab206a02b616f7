import { concatBytes, wellFormed } from '../../../internal/bytes.ts';
import { readValue } from '../../../internal/codec/read-value.ts';
import type { ValueLimits } from '../../../internal/codec/value-format.ts';
import { writeValue } from '../../../internal/codec/write-value.ts';
import { freeBuffer } from '../../../internal/memory/free-buffer.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { isBytes } from '../../../internal/type-guards.ts';
import { ReceiveBuffer } from '../../../transport/portable.ts';

/** The first byte of a request protocol connection; see `docs/maintainers/formats.md`. */
export const PROTOCOL_HEADER = 0x71;
/** The lowest admin request kind. Lower kinds are replica-to-replica requests. */
export const FIRST_ADMIN_KIND = 32;
/**
 * The byte that follows {@link PROTOCOL_HEADER}. Version 3 is skipped: a TLS port would take it for
 * the start of a TLS record, and the client would lose its hint about the missing TLS options.
 */
export const PROTOCOL_VERSION = 4;

/** Response frame kinds. Any number of `Part` frames may precede a `Result`. */
export const ResponseKind = Object.freeze({ Result: 0, Part: 1, Error: 255 } as const);

/** A result that may be too large for one frame. The client receives the array of its parts. */
export class MultipartResult {
  readonly parts: readonly unknown[];

  /** @param parts at least one, each within {@link MAX_RESPONSE_BYTES} */
  constructor(parts: readonly unknown[]) {
    this.parts = parts;
  }
}

/**
 * A result whose parts are sent as they become ready. Its request stops counting toward the
 * connection's limits, so the handler must bound its own work.
 */
export class StreamedResult {
  readonly parts: AsyncIterable<{ readonly body: unknown; readonly isLast: boolean }>;

  constructor(parts: StreamedResult['parts']) {
    this.parts = parts;
  }
}

/**
 * A byte string that is sent without being copied or joined. Do not modify its chunks. A server
 * frees the chunks of a result once they are sent, so nothing else may refer to those.
 */
export class ChunkedBytes {
  readonly chunks: readonly Uint8Array[];

  constructor(chunks: readonly Uint8Array[]) {
    this.chunks = chunks;
  }
}

/** The ID of a progress frame, which a server sends during a slow request. No request has it. */
export const PROGRESS_ID = 0;
/** Requests of this size or more can take long to transfer or replicate. */
export const LARGE_REQUEST_BYTES = 16 * 1024;

/** One message. */
export interface Frame {
  /** Matches a response to its request. */
  readonly id: number;
  readonly kind: number;
  readonly body: unknown;
}

/** A received message. */
export interface ReceivedFrame extends Frame {
  readonly sizeBytes: number;
  /** Set if the frame was rejected from its header. Its body was discarded and is `null`. */
  readonly rejection?: Error;
}

/** Returns the reason to discard a frame's body, or `undefined` to read it. */
type FrameScreen = (kind: number, sizeBytes: number) => Error | undefined;

const HEADER_BYTES = 9;
const LENGTH_PREFIX_BYTES = 4;
/** The msgpack type of a byte string whose length takes four bytes. */
const BIN32 = 0xc6;
const BIN32_HEADER_BYTES = 5;
/** From this size, a byte string has the type {@link BIN32}. */
export const LONG_BYTES = 2 ** 16;
/** "HTTP" in ASCII: the start of an HTTP response. */
const HTTP = 0x48_54_54_50;
/**
 * The deepest body carries a replica's versions. The largest carries about 2,000 commands of four
 * parts each.
 */
const BODY_LIMITS: ValueLimits = { maxDepth: 4, maxElements: 16_384 };

/** The response size limit: a status lists the IDs and addresses of up to 1,000 members. */
export const MAX_RESPONSE_BYTES = 2 * 1024 * 1024;
const MAX_ERROR_LENGTH = 1000;

/** Truncates an error message, which might otherwise quote a whole request. */
export function truncateErrorText(text: string): string {
  const beginning = wellFormed(text.slice(0, MAX_ERROR_LENGTH));
  return text.length > MAX_ERROR_LENGTH ? `${beginning}...` : beginning;
}

/** Returns the header, followed by `content`. Another `restBytes` complete the frame. */
function withHeader({ id, kind }: Frame, content: Uint8Array, restBytes: number): Uint8Array {
  const bytes = new Uint8Array(HEADER_BYTES + content.length);
  const head = new DataView(bytes.buffer);
  head.setUint32(0, bytes.length + restBytes - LENGTH_PREFIX_BYTES);
  head.setUint32(4, id);
  head.setUint8(8, kind);
  bytes.set(content, HEADER_BYTES);
  return bytes;
}

/** Encodes a frame: remaining length (4 bytes), ID (4), kind (1), body. */
export function encodeFrame(frame: Frame): Uint8Array {
  const { body } = frame;
  // msgpackr would first copy a long byte string into a new buffer of four times its size.
  if (!(isBytes(body) && body.length >= LONG_BYTES)) {
    return withHeader(frame, writeValue(body, BODY_LIMITS), 0);
  }
  return concatBytes([withHeader(frame, longBytesHeader(body.length), body.length), body]);
}

/** Like {@link encodeFrame}, but the body may also be {@link ChunkedBytes}. */
export function encodeChunks(frame: Frame): Uint8Array[] {
  if (!(frame.body instanceof ChunkedBytes)) return [encodeFrame(frame)];
  const { chunks } = frame.body;
  const size = chunks.reduce((sum, { length }) => sum + length, 0);
  return [withHeader(frame, longBytesHeader(size), size), ...chunks];
}

/** Returns what precedes a msgpack byte string of {@link LONG_BYTES} or more. */
export function longBytesHeader(size: number): Uint8Array {
  return Uint8Array.of(BIN32, size >>> 24, size >>> 16, size >>> 8, size);
}

/** Decodes a body. A long byte string is a view of `bytes`, which its reader copies from. */
function decodeContent(bytes: Uint8Array): unknown {
  const { buffer, byteOffset } = bytes;
  const size = bytes.length - BIN32_HEADER_BYTES;
  const isLong =
    bytes[0] === BIN32 && size >= 0 && new DataView(buffer, byteOffset).getUint32(1) === size;
  if (!isLong) return readValue(bytes, BODY_LIMITS);
  return new Uint8Array(buffer, byteOffset + BIN32_HEADER_BYTES, size);
}

/** The buffers of received frames that are copies, so that no stream has seen them. */
const ownFrames = new WeakSet<ArrayBufferLike>();

/** Frees the received frame that `part` is a view of, unless user code can have seen its memory. */
export function freeFrameOf(part: Uint8Array): void {
  if (ownFrames.has(part.buffer)) freeBuffer(new Uint8Array(part.buffer));
}

/** Reassembles frames from a byte stream. */
export class FrameReader {
  readonly #maxBytesOf: (kind: number) => number;
  readonly #screen: FrameScreen | undefined;
  readonly #buffer = new ReceiveBuffer();
  /** The header of the frame whose body is incomplete. */
  #head: Omit<ReceivedFrame, 'body'> | null = null;
  /** How much of a rejected frame's body has arrived. */
  #discardedBytes = 0;

  /** @param maxBytesOf returns the frame size limit for a kind */
  constructor(maxBytesOf: (kind: number) => number, screen?: FrameScreen) {
    this.#maxBytesOf = maxBytesOf;
    this.#screen = screen;
  }

  /** Buffered bytes that `take()` has not consumed. */
  get heldBytes(): number {
    return this.#buffer.length + (this.#head === null ? 0 : HEADER_BYTES);
  }

  /** Adds bytes. */
  push(chunk: Uint8Array): void {
    this.#buffer.push(chunk);
  }

  /** Yields complete frames, decoding them lazily. Throws on a malformed frame. */
  *take(): Generator<ReceivedFrame, void> {
    for (;;) {
      this.#head ??= this.#takeHead();
      if (this.#head === null) return;
      const bodyBytes = this.#head.sizeBytes - HEADER_BYTES;
      const isRejected = this.#head.rejection !== undefined;
      const isComplete = isRejected ? this.#discard(bodyBytes) : this.#buffer.length >= bodyBytes;
      if (!isComplete) return;
      const frame = { ...this.#head, body: isRejected ? null : this.#takeBody(bodyBytes) };
      this.#head = null;
      yield frame;
    }
  }

  #takeBody(bodyBytes: number): unknown {
    const isCopy = this.#buffer.spansChunks;
    const bytes = this.#buffer.takeBytes(bodyBytes);
    if (this.#buffer.length < bodyBytes) this.#copyRest();
    if (isCopy && bodyBytes >= LONG_BYTES) ownFrames.add(bytes.buffer);
    return decodeContent(bytes);
  }

  /** Drops the buffered part of a body. Returns true once all of it has been dropped. */
  #discard(bodyBytes: number): boolean {
    const count = Math.min(this.#buffer.length, bodyBytes - this.#discardedBytes);
    if (count > 0) this.#buffer.takeBytes(count);
    this.#discardedBytes += count;
    if (this.#discardedBytes < bodyBytes) return false;
    this.#discardedBytes = 0;
    return true;
  }

  /**
   * Copies the remaining bytes to a new buffer. Otherwise a peer could send a large frame plus one
   * byte, and that byte would pin the whole frame's buffer in memory.
   */
  #copyRest(): void {
    const { length } = this.#buffer;
    if (length > 0) this.#buffer.push(new Uint8Array(this.#buffer.takeBytes(length)));
  }

  #takeHead(): Omit<ReceivedFrame, 'body'> | null {
    if (this.#buffer.length < HEADER_BYTES) return null;
    const { buffer, byteOffset } = this.#buffer.takeBytes(HEADER_BYTES);
    const head = new DataView(buffer, byteOffset);
    const sizeBytes = head.getUint32(0) + LENGTH_PREFIX_BYTES;
    const kind = head.getUint8(8);
    const maxBytes = this.#maxBytesOf(kind);
    if (sizeBytes > HEADER_BYTES && sizeBytes <= maxBytes) {
      const rejection = this.#screen?.(kind, sizeBytes);
      return { sizeBytes, id: head.getUint32(4), kind, ...(rejection && { rejection }) };
    }
    const text =
      head.getUint32(0) === HTTP
        ? 'this port speaks HTTP: use the Raft port'
        : `expected a frame of at most ${maxBytes} bytes, got ${sizeBytes}`;
    throw new RaftError('ERR_MALFORMED_MESSAGE', text);
  }
}
