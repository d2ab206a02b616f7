import { Decoder } from '../../internal/msgpack/decode.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { msgpackCodec } from '../../snapshot/msgpack-codec.ts';
import { ReceiveBuffer } from '../../transport/network/receive-buffer.ts';

/** The first byte of a connection between replicas; see `docs/formats.md`. */
export const PROTOCOL_HEADER = 0x71;
/**
 * The first byte of a connection for Raft between replicas. Go servers, and nodes of `newRaft()`,
 * neither send nor accept it: they do not know the commands of replicas, so they must not receive
 * entries, and none of them may lead.
 */
export const RAFT_HEADER = 0x72;
/** The byte after it. */
export const PROTOCOL_VERSION = 1;

/** What one replica asks another; the numbers are in `docs/formats.md`. */
export const RequestKind = Object.freeze({
  /** Who are you, and what do you have? */
  Hello: 1,
  /** Make me a member. */
  Join: 2,
  /** Propose these commands. */
  Propose: 3,
  /** At which index can I read? */
  ReadIndex: 4,
  /** How far is your log? */
  Stats: 5,
  /** Join the cluster of the replica at this address. */
  Invite: 6,
  /** You are about to be removed: stop. */
  Leave: 7,
  /** Remove this member. */
  Remove: 8,
} as const);
/** One of the numbers of {@link RequestKind}. */
export type RequestKind = (typeof RequestKind)[keyof typeof RequestKind];

/** The kinds of answers. */
export const AnswerKind = Object.freeze({ Result: 0, Error: 255 } as const);

/** One message. */
export interface PeerFrame {
  /** Connects an answer with its request. */
  readonly id: number;
  readonly kind: number;
  readonly body: unknown;
}

/** A message that has arrived. */
export interface ReceivedFrame extends PeerFrame {
  readonly sizeBytes: number;
}

const HEAD_BYTES = 9;
const AFTER_LENGTH = 4;

/** The bytes of a frame: length of the rest (four bytes), id (four), kind (one), and the body. */
export function encodeFrame({ id, kind, body }: PeerFrame): Uint8Array {
  const content = msgpackCodec.encode(body);
  const bytes = new Uint8Array(HEAD_BYTES + content.length);
  const head = new DataView(bytes.buffer);
  head.setUint32(0, bytes.length - AFTER_LENGTH);
  head.setUint32(4, id);
  head.setUint8(8, kind);
  bytes.set(content, HEAD_BYTES);
  return bytes;
}

/** Parts of one body: the commands of a request are the most, up to about 2,000. */
const MAX_PARTS = 4096;

function isArray(head: number): boolean {
  return (head >= 0x90 && head <= 0x9f) || head === 0xdc || head === 0xdd;
}

function isMap(head: number): boolean {
  return (head >= 0x80 && head <= 0x8f) || head === 0xde || head === 0xdf;
}

/**
 * Throws for a body that no replica sends: with too many parts, or parts that have parts. A few
 * megabytes of empty objects would take seconds to decode, and stop everything else meanwhile.
 */
function checkBody(body: Uint8Array): void {
  const decoder = Decoder.ofWhole(body);
  const head = decoder.peek();
  let parts = 0;
  if (isArray(head)) parts = decoder.arrayHeader(MAX_PARTS);
  else if (isMap(head)) parts = 2 * decoder.mapHeader();
  let isFlat = parts <= MAX_PARTS;
  for (; isFlat && parts > 0; parts -= 1) {
    isFlat = !(isArray(decoder.peek()) || isMap(decoder.peek()));
    decoder.skip();
  }
  if (isFlat) return;
  throw new RaftError('ERR_MALFORMED_MESSAGE', 'expected a flat value, got nested or many ones');
}

/** Puts frames together from bytes that arrive in pieces. */
export class FrameReader {
  readonly #maxBytes: number;
  readonly #buffer = new ReceiveBuffer();
  /** Of the frame whose body is incomplete. */
  #head: Omit<ReceivedFrame, 'body'> | null = null;

  /** @param maxBytes the largest frame that is accepted */
  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /** Bytes of frames that were not taken. */
  get heldBytes(): number {
    return this.#buffer.length + (this.#head === null ? 0 : HEAD_BYTES);
  }

  /** Adds bytes. */
  push(chunk: Uint8Array): void {
    this.#buffer.push(chunk);
  }

  /** The complete frames, each decoded when it is taken. Throws `ERR_MALFORMED_MESSAGE`. */
  *take(): Generator<ReceivedFrame, void> {
    for (;;) {
      this.#head ??= this.#takeHead();
      if (this.#head === null) return;
      const bodyBytes = this.#head.sizeBytes - HEAD_BYTES;
      if (this.#buffer.length < bodyBytes) return;
      const bytes = this.#buffer.takeBytes(bodyBytes);
      checkBody(bytes);
      const frame = { ...this.#head, body: msgpackCodec.decode(bytes) };
      this.#head = null;
      yield frame;
    }
  }

  #takeHead(): Omit<ReceivedFrame, 'body'> | null {
    if (this.#buffer.length < HEAD_BYTES) return null;
    const { buffer, byteOffset } = this.#buffer.takeBytes(HEAD_BYTES);
    const head = new DataView(buffer, byteOffset);
    const sizeBytes = head.getUint32(0) + AFTER_LENGTH;
    if (sizeBytes > HEAD_BYTES && sizeBytes <= this.#maxBytes) {
      return { sizeBytes, id: head.getUint32(4), kind: head.getUint8(8) };
    }
    const text = `expected a frame of at most ${this.#maxBytes} bytes, got ${sizeBytes}`;
    throw new RaftError('ERR_MALFORMED_MESSAGE', text);
  }
}
