/** Encodes and decodes unframed messages: a type byte followed by a msgpack map. */

import { utf8 } from '../../../internal/bytes.ts';
import type { Decoder } from '../../../internal/msgpack/decode.ts';
import { MsgpackError } from '../../../internal/msgpack/error.ts';
import { encodeTyped, type Struct } from '../../../internal/msgpack/struct.ts';
import type { AliveMessage, GossipMessage, PingMessage } from '../messages.ts';
import { malformed } from './errors.ts';
import * as structs from './structs.ts';
import { MAX_META_BYTES, MAX_NAME_BYTES } from './wire-limits.ts';

/** The first byte of a message or layer. */
export const MessageType = {
  Ping: 0,
  IndirectPing: 1,
  Ack: 2,
  Suspect: 3,
  Alive: 4,
  Dead: 5,
  PushPull: 6,
  Compound: 7,
  User: 8,
  Compressed: 9,
  Encrypted: 10,
  Nack: 11,
  Checksum: 12,
  Error: 13,
  Label: 244,
} as const;

/** Messages that are one msgpack map. */
export type MapMessage = Exclude<GossipMessage, { kind: 'user' | 'pushPull' }>;

/** Remote error messages are truncated to this length, because they are logged. */
const MAX_ERROR_CHARACTERS = 1000;

const EMPTY_BYTES = new Uint8Array(0);
const noSource = { sourceAddr: null, sourcePort: 0, sourceNode: '' };

/** Runs a decoder and rethrows msgpack errors as malformed-message errors. */
export function wrapDecodeErrors<T>(decode: () => T): T {
  try {
    return decode();
  } catch (error) {
    if (!(error instanceof MsgpackError)) throw error;
    throw malformed(error.message, { cause: error });
  }
}

type Layout<K> = readonly [
  type: number,
  fields: Pick<Struct<Extract<MapMessage, { kind: K }>>, 'write'>,
];

const layouts: { readonly [K in MapMessage['kind']]: Layout<K> } = {
  ping: [MessageType.Ping, structs.ping],
  indirectPing: [MessageType.IndirectPing, structs.indirectPing],
  ack: [MessageType.Ack, structs.ack],
  nack: [MessageType.Nack, structs.nack],
  suspect: [MessageType.Suspect, structs.accusation],
  alive: [MessageType.Alive, structs.alive],
  dead: [MessageType.Dead, structs.accusation],
  error: [MessageType.Error, structs.error],
};

/** Encodes a message that is one msgpack map. */
export function encodeMapMessage(message: MapMessage): Uint8Array {
  const [type, fields]: Layout<MapMessage['kind']> = layouts[message.kind];
  return encodeTyped(type, fields, message);
}

/** Decodes the map that follows the type byte. Throws if `type` is not a {@link MapMessage}. */
export function decodeMapMessage(type: number, from: Decoder): MapMessage {
  switch (type) {
    case MessageType.Ping:
      return assertPingSource(
        structs.ping.read(from, { kind: 'ping', seqNo: 0, node: '', ...noSource }),
      );
    case MessageType.IndirectPing:
      return readIndirectPing(from);
    case MessageType.Ack:
      return structs.ack.read(from, { kind: 'ack', seqNo: 0, payload: null });
    case MessageType.Nack:
      return structs.nack.read(from, { kind: 'nack', seqNo: 0 });
    case MessageType.Suspect:
      return { kind: 'suspect', ...readAccusation(from) };
    case MessageType.Alive:
      return readAlive(from);
    case MessageType.Dead:
      return { kind: 'dead', ...readAccusation(from) };
    case MessageType.Error:
      return readError(from);
    default:
      throw malformed(`unknown message type ${type}`);
  }
}

function readError(from: Decoder): MapMessage {
  const { error } = structs.error.read(from, { kind: 'error', error: '' });
  return { kind: 'error', error: error.slice(0, MAX_ERROR_CHARACTERS) };
}

function isAddress({ length }: Uint8Array): boolean {
  return length === 4 || length === 16;
}

function fitsNameLimit(name: string): boolean {
  return utf8(name).length <= MAX_NAME_BYTES;
}

/** False for a name that is empty, too long or invalid UTF-8. */
function isValidName(name: string): boolean {
  return name !== '' && fitsNameLimit(name) && !name.includes('\ufffd');
}

/** True if a member record is valid and safe to rebroadcast. */
export function isValidMember(
  name: string,
  of: Pick<AliveMessage, 'addr' | 'meta' | 'vsn'>,
): boolean {
  return (
    isValidName(name) &&
    isAddress(of.addr) &&
    of.meta.length <= MAX_META_BYTES &&
    of.vsn.length === 6
  );
}

function assertPingSource<T extends Pick<PingMessage, 'node' | 'sourceNode' | 'sourceAddr'>>(
  message: T,
): T {
  const { node, sourceNode, sourceAddr } = message;
  if (sourceAddr !== null && !isAddress(sourceAddr)) {
    throw malformed('expected a source address of 4 or 16 bytes');
  }
  if (fitsNameLimit(node) && fitsNameLimit(sourceNode)) return message;
  throw malformed(`expected names of at most ${MAX_NAME_BYTES} bytes`);
}

function readIndirectPing(from: Decoder): MapMessage {
  const message = structs.indirectPing.read(from, {
    kind: 'indirectPing',
    seqNo: 0,
    target: EMPTY_BYTES,
    port: 0,
    node: '',
    nack: false,
    ...noSource,
  });
  if (!isAddress(message.target)) throw malformed('expected a target of 4 or 16 bytes');
  return assertPingSource(message);
}

function readAccusation(from: Decoder): structs.Accusation {
  const accusation = structs.accusation.read(from, { incarnation: 0, node: '', from: '' });
  if (isValidName(accusation.node) && fitsNameLimit(accusation.from)) return accusation;
  throw malformed('expected a valid member name');
}

function readAlive(from: Decoder): AliveMessage {
  const message = structs.alive.read(from, {
    kind: 'alive',
    incarnation: 0,
    node: '',
    addr: EMPTY_BYTES,
    port: 0,
    meta: EMPTY_BYTES,
    vsn: EMPTY_BYTES,
  });
  if (isValidMember(message.node, message)) return message;
  throw malformed('expected a member with a name, an IP address and six versions');
}
