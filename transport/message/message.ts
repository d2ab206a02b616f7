import { utf8, utf8ToString } from '../../internal/bytes.ts';
import { crc32 } from '../../internal/checksum/crc32.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { isArrayBuffer, isBytes } from '../../internal/type-guards.ts';
import type { ServerAddress } from '../../raft/configuration.ts';

/*
 * Wire format between message stream layers; see docs/maintainers/formats.md. All integers are
 * big-endian.
 */

const VERSION = 1;
/** The offset of each header field. */
const OFFSET = { version: 0, checksum: 1, kind: 5, from: 6, to: 10, sequence: 14, stream: 18 };
/** Offset of the first byte covered by the checksum. */
const CHECKED_START = OFFSET.kind;
/** Length of a message without payload. */
export const HEADER_BYTES = 22;
/** The lowest allowed message size limit. Every control message fits within it. */
export const MIN_PAYLOAD_BYTES = 256;
/** Maximum address length in UTF-8 bytes. */
export const MAX_ADDRESS_BYTES = 200;
/** The receiver ID of a message for every peer on the channel. */
export const BROADCAST = 0;
/** The stream ID of a message that belongs to no stream. */
export const NO_STREAM = 0;

/** Message types. */
export const Kind = Object.freeze({
  /** The address of the sender, and the largest message that it accepts. */
  Hello: 0,
  /** The sender is leaving the channel. The payload is the reason, or empty for a clean close. */
  Bye: 1,
  /** Opens a stream and grants the receiver its initial send credit. */
  Open: 2,
  /** Grants the receiver more send credit. The first Credit also accepts the stream. */
  Credit: 3,
  /** Stream data. */
  Data: 4,
  /** No more bytes follow on this stream. */
  End: 5,
  /** The sender closed the stream with unsent or unread data. */
  Reset: 6,
  /** The sender no longer accepts streams. */
  Refuse: 7,
  /** Asks for a {@link Kind.Pong}. */
  Ping: 8,
  /** The response to a ping. */
  Pong: 9,
} as const);

/** Everything before the payload. */
export interface Header {
  /** One of {@link Kind}, unless the sender is faulty. */
  readonly kind: number;
  /** The sender's random ID on this channel. */
  readonly from: number;
  /** The receiver's ID, or 0 to broadcast. */
  readonly to: number;
  /** Sequence number, counted per sender and receiver pair. */
  readonly sequence: number;
  /** Stream ID: positive if the sender opened the stream, otherwise negative. */
  readonly stream: number;
}

/** A message that was received. */
export interface ChannelMessage extends Header {
  readonly payload: Uint8Array;
}

/** Returns the error for a protocol violation. */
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
  view.setUint8(OFFSET.version, VERSION);
  view.setUint8(OFFSET.kind, header.kind);
  view.setUint32(OFFSET.from, header.from);
  view.setUint32(OFFSET.to, header.to);
  view.setUint32(OFFSET.sequence, header.sequence);
  view.setInt32(OFFSET.stream, header.stream);
  view.setUint32(OFFSET.checksum, crc32(bytes, CHECKED_START));
  return bytes.buffer;
}

/** Decodes a message. Throws `ERR_MALFORMED_MESSAGE` if it is invalid, corrupt or too large. */
export function decodeMessage(data: unknown, maxBytes: number): ChannelMessage {
  const bytes = isArrayBuffer(data) ? new Uint8Array(data) : data;
  if (!isBytes(bytes)) {
    throw malformed(`expected a binary message, got ${typeof data}`);
  }
  const { length } = bytes;
  if (length < HEADER_BYTES || length > maxBytes) {
    throw malformed(`expected a message of ${HEADER_BYTES} to ${maxBytes} bytes, got ${length}`);
  }
  const view = new DataView(bytes.buffer, bytes.byteOffset, length);
  const version = view.getUint8(OFFSET.version);
  if (version !== VERSION) {
    const text = `expected channel protocol version ${VERSION}, got ${version}`;
    throw malformed(`${text}: it was written by a newer release or another program`);
  }
  if (view.getUint32(OFFSET.checksum) !== crc32(bytes, CHECKED_START)) {
    throw malformed('corrupt channel message: checksum mismatch');
  }
  return {
    kind: view.getUint8(OFFSET.kind),
    from: view.getUint32(OFFSET.from),
    to: view.getUint32(OFFSET.to),
    sequence: view.getUint32(OFFSET.sequence),
    stream: view.getInt32(OFFSET.stream),
    payload: bytes.subarray(HEADER_BYTES),
  };
}

/** Encodes the payload of {@link Kind.Open} and {@link Kind.Credit}. */
export function encodeCount(count: number): Uint8Array {
  const bytes = new Uint8Array(4);
  new DataView(bytes.buffer).setUint32(0, count);
  return bytes;
}

/** Decodes a payload written by {@link encodeCount}. */
export function decodeCount(payload: Uint8Array): number {
  if (payload.length !== 4) throw malformed(`expected a 4-byte count, got ${payload.length} bytes`);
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

/** Decodes a payload written by {@link encodeHello}. */
export function decodeHello(payload: Uint8Array): Hello {
  const maxPayloadBytes = decodeCount(payload.subarray(0, 4));
  if (maxPayloadBytes < MIN_PAYLOAD_BYTES) {
    throw malformed(
      `expected a message size limit of at least ${MIN_PAYLOAD_BYTES}, got ${maxPayloadBytes}`,
    );
  }
  const length = payload.length - 4;
  if (length === 0 || length > MAX_ADDRESS_BYTES) {
    throw malformed(`expected an address of 1 to ${MAX_ADDRESS_BYTES} bytes, got ${length}`);
  }
  return { maxPayloadBytes, address: utf8ToString(payload.subarray(4)) };
}

/** Encodes the payload of {@link Kind.Bye}, truncating it to fit. */
export function encodeReason(reason: string): Uint8Array[] {
  return [utf8(reason).subarray(0, MIN_PAYLOAD_BYTES - HEADER_BYTES)];
}
