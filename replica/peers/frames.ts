import { wellFormed } from '../../internal/bytes.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { readValue } from '../../snapshot/value/read-value.ts';
import type { ValueLimits } from '../../snapshot/value/value-format.ts';
import { writeValue } from '../../snapshot/value/write-value.ts';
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
/** A body is flat. The largest has about 2,000 commands, and each counts as four parts. */
const BODY_LIMITS: ValueLimits = { maxDepth: 1, maxParts: 16_384 };

/** The largest request without commands: it has an id and an address of 512 bytes at most. */
export const MAX_SMALL_REQUEST_BYTES = 4096;
/** A request to join also lists state machines, as the entry that opens a session does. */
export const MAX_JOIN_BYTES = MAX_SMALL_REQUEST_BYTES + 64 * 1024;
/** The largest answer: an introduction lists up to 1,000 peers with their ids and addresses. */
export const MAX_ANSWER_BYTES = 2 * 1024 * 1024;
const MAX_ERROR_LENGTH = 1000;

/** The beginning of the text of an error, which may quote a whole request. */
export function shortened(text: string): string {
  const beginning = wellFormed(text.slice(0, MAX_ERROR_LENGTH));
  return text.length > MAX_ERROR_LENGTH ? `${beginning}...` : beginning;
}

/** The bytes of a frame: length of the rest (four bytes), id (four), kind (one), and the body. */
export function encodeFrame({ id, kind, body }: PeerFrame): Uint8Array {
  const content = writeValue(body, BODY_LIMITS);
  const bytes = new Uint8Array(HEAD_BYTES + content.length);
  const head = new DataView(bytes.buffer);
  head.setUint32(0, bytes.length - AFTER_LENGTH);
  head.setUint32(4, id);
  head.setUint8(8, kind);
  bytes.set(content, HEAD_BYTES);
  return bytes;
}

/** Puts frames together from bytes that arrive in pieces. */
export class FrameReader {
  readonly #maxBytesOf: (kind: number) => number;
  readonly #buffer = new ReceiveBuffer();
  /** Of the frame whose body is incomplete. */
  #head: Omit<ReceivedFrame, 'body'> | null = null;

  /** @param maxBytesOf the largest frame of a kind that is accepted */
  constructor(maxBytesOf: (kind: number) => number) {
    this.#maxBytesOf = maxBytesOf;
  }

  /** Bytes of frames that were not taken. */
  get heldBytes(): number {
    return this.#buffer.length + (this.#head === null ? 0 : HEAD_BYTES);
  }

  /** Adds bytes. */
  push(chunk: Uint8Array): void {
    this.#buffer.push(chunk);
  }

  /** The complete frames, each decoded when it is taken. Throws for malformed ones. */
  *take(): Generator<ReceivedFrame, void> {
    for (;;) {
      this.#head ??= this.#takeHead();
      if (this.#head === null) return;
      const bodyBytes = this.#head.sizeBytes - HEAD_BYTES;
      if (this.#buffer.length < bodyBytes) return;
      const bytes = this.#buffer.takeBytes(bodyBytes);
      if (this.#buffer.length < bodyBytes) this.#copyRest();
      const frame = { ...this.#head, body: readValue(bytes, BODY_LIMITS) };
      this.#head = null;
      yield frame;
    }
  }

  /**
   * Gives the bytes after a frame memory of their own. Otherwise a peer could send a large frame and
   * one more byte, and that byte would keep the buffer of the whole frame in memory.
   */
  #copyRest(): void {
    const { length } = this.#buffer;
    if (length > 0) this.#buffer.push(new Uint8Array(this.#buffer.takeBytes(length)));
  }

  #takeHead(): Omit<ReceivedFrame, 'body'> | null {
    if (this.#buffer.length < HEAD_BYTES) return null;
    const { buffer, byteOffset } = this.#buffer.takeBytes(HEAD_BYTES);
    const head = new DataView(buffer, byteOffset);
    const sizeBytes = head.getUint32(0) + AFTER_LENGTH;
    const kind = head.getUint8(8);
    const maxBytes = this.#maxBytesOf(kind);
    if (sizeBytes > HEAD_BYTES && sizeBytes <= maxBytes) {
      return { sizeBytes, id: head.getUint32(4), kind };
    }
    const text = `expected a frame of at most ${maxBytes} bytes, got ${sizeBytes}`;
    throw new RaftError('ERR_MALFORMED_MESSAGE', text);
  }
}
