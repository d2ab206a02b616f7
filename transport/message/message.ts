import { utf8, utf8ToString } from '../../internal/bytes.ts';
import { crc32 } from '../../internal/checksum/crc32.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { isArrayBuffer, isBytes } from '../../internal/shapes.ts';
import type { ServerAddress } from '../../raft/configuration.ts';

/*
 * The messages between two stream layers; docs/maintainers/formats.md describes them. All integers are
 * big-endian.
 */

const VERSION = 1;
/** Where the part begins that the checksum covers. */
const CHECKED_START = 5;
/** Length of a message without payload. */
export const HEADER_BYTES = 22;
/** The smallest limit for a message: all but those with data fit into it. */
export const MIN_PAYLOAD_BYTES = 256;
/** The longest address, in bytes of UTF-8. */
export const MAX_ADDRESS_BYTES = 200;

/** What a message says. */
export const Kind = Object.freeze({
  /** The address of the sender, and the largest message that it accepts. */
  Hello: 0,
  /** The sender uses the channel no more; the payload is the reason, empty after `close`. */
  Bye: 1,
  /** Opens a stream, and allows the receiver to send so many bytes on it. */
  Open: 2,
  /** Allows the receiver to send so many more bytes; the first one accepts the stream. */
  Credit: 3,
  /** Bytes of a stream. */
  Data: 4,
  /** No more bytes follow on this stream. */
  End: 5,
  /** The sender has closed the stream before all was sent or read. */
  Reset: 6,
  /** The sender accepts no streams any more. */
  Refuse: 7,
  /** Asks for a {@link Kind.Pong}. */
  Ping: 8,
  /** The sender is there. */
  Pong: 9,
} as const);

/** Everything before the payload. */
export interface Header {
  /** One of {@link Kind}; another number if the sender is wrong. */
  readonly kind: number;
  /** The random number of the sender on this channel. */
  readonly from: number;
  /** That of the receiver; 0 for all that listen. */
  readonly to: number;
  /** Counts the messages from this sender to this receiver. */
  readonly sequence: number;
  /** Number of the stream: positive if the sender of the message opened it, else negative. */
  readonly stream: number;
}

/** A message that was received. */
export interface ChannelMessage extends Header {
  readonly payload: Uint8Array;
}

/** The error for a message that no correct layer sends. */
export function malformed(text: string): RaftError {
  return new RaftError('ERR_MALFORMED_MESSAGE', text);
}

/** Encodes a message; the result shares no memory with `payload`. */
export function encodeMessage(header: Header, payload: readonly Uint8Array[]): ArrayBuffer {
  let length = HEADER_BYTES;
  for (const part of payload) length += part.length;
  const bytes = new Uint8Array(length);
  let offset = HEADER_BYTES;
  for (const part of payload) {
    bytes.set(part, offset);
    offset += part.length;
  }
  const view = new DataView(bytes.buffer);
  view.setUint8(0, VERSION);
  view.setUint8(5, header.kind);
  view.setUint32(6, header.from);
  view.setUint32(10, header.to);
  view.setUint32(14, header.sequence);
  view.setInt32(18, header.stream);
  view.setUint32(1, crc32(bytes, CHECKED_START));
  return bytes.buffer;
}

/** Reads a message. Throws `ERR_MALFORMED_MESSAGE` if it is none, damaged or too large. */
export function decodeMessage(data: unknown, maxBytes: number): ChannelMessage {
  const bytes = isArrayBuffer(data) ? new Uint8Array(data) : data;
  if (!isBytes(bytes)) {
    throw malformed(`expected a message of bytes, got ${typeof data}`);
  }
  const { length } = bytes;
  if (length < HEADER_BYTES || length > maxBytes) {
    throw malformed(`expected a message of ${HEADER_BYTES} to ${maxBytes} bytes, got ${length}`);
  }
  const view = new DataView(bytes.buffer, bytes.byteOffset, length);
  const version = view.getUint8(0);
  if (version !== VERSION) {
    const text = `expected version ${VERSION} of the messages of a channel, got ${version}`;
    throw malformed(`${text}: it was written by a newer release or another program`);
  }
  if (view.getUint32(1) !== crc32(bytes, CHECKED_START)) {
    throw malformed('a message was changed on its way: its checksum is wrong');
  }
  return {
    kind: view.getUint8(5),
    from: view.getUint32(6),
    to: view.getUint32(10),
    sequence: view.getUint32(14),
    stream: view.getInt32(18),
    payload: bytes.subarray(HEADER_BYTES),
  };
}

/** The payload of {@link Kind.Open} and {@link Kind.Credit}. */
export function encodeCount(count: number): Uint8Array {
  const bytes = new Uint8Array(4);
  new DataView(bytes.buffer).setUint32(0, count);
  return bytes;
}

/** Undoes {@link encodeCount}. */
export function decodeCount(payload: Uint8Array): number {
  if (payload.length !== 4) throw malformed(`expected a number, got ${payload.length} bytes`);
  return new DataView(payload.buffer, payload.byteOffset).getUint32(0);
}

/** The payload of {@link Kind.Hello}. */
export interface Hello {
  readonly address: ServerAddress;
  readonly maxPayloadBytes: number;
}

/** Encodes the payload of {@link Kind.Hello}. */
export function encodeHello({ address, maxPayloadBytes }: Hello): Uint8Array[] {
  return [encodeCount(maxPayloadBytes), utf8(address)];
}

/** Undoes {@link encodeHello}. */
export function decodeHello(payload: Uint8Array): Hello {
  const maxPayloadBytes = decodeCount(payload.subarray(0, 4));
  if (maxPayloadBytes < MIN_PAYLOAD_BYTES) {
    throw malformed(`expected a limit of ${MIN_PAYLOAD_BYTES} or more, got ${maxPayloadBytes}`);
  }
  const length = payload.length - 4;
  if (length === 0 || length > MAX_ADDRESS_BYTES) {
    throw malformed(`expected an address of 1 to ${MAX_ADDRESS_BYTES} bytes, got ${length}`);
  }
  return { maxPayloadBytes, address: utf8ToString(payload.subarray(4)) };
}

/** The payload of {@link Kind.Bye}. */
export function encodeReason(reason: string): Uint8Array[] {
  return [utf8(reason).subarray(0, MIN_PAYLOAD_BYTES - HEADER_BYTES)];
}
