import { concatBytes } from '../../internal/bytes.ts';
import { Decoder } from '../../internal/msgpack/decode.ts';
import { MsgpackError } from '../../internal/msgpack/error.ts';
import { Scanner } from '../../internal/msgpack/scan.ts';
import {
  bool,
  bytes,
  type Draft,
  encodeTyped,
  int,
  name,
  readList,
  Struct,
  uint,
  writeList,
} from '../../internal/msgpack/struct.ts';
import type { Endpoint } from './core/address.ts';

/** A query broadcast by a serf agent. Members respond directly to that agent. */
export interface Query {
  readonly kind: 'query';
  readonly time: number;
  readonly id: number;
  /** The name of the querying agent. */
  readonly source: string;
  /** Where to send responses. */
  readonly replyTo: Endpoint;
  /** Only members that match every filter respond; see {@link decodeFilter}. */
  readonly filters: readonly Uint8Array[];
  readonly flags: number;
  /** The number of other members that relay a duplicate of each response. */
  readonly relayFactor: number;
  readonly name: string;
  readonly payload: Uint8Array;
}

/** A query response that another member asks this node to forward. */
export interface RelayedResponse {
  readonly kind: 'relay';
  /** The name of the querying agent. */
  readonly source: string;
  readonly replyTo: Endpoint;
  readonly response: Uint8Array;
}

/** Selects a query's recipients, by name or by matching a tag. */
export type Filter =
  { readonly names: readonly string[] } | { readonly tag: string; readonly expression: string };

/** A member's response to a keyring query. */
export interface KeyResult {
  readonly isDone: boolean;
  readonly message: string;
  /** Base64-encoded keys, primary key first. */
  readonly keys: readonly string[];
}

/** Go: `queryFlagAck` and `queryFlagNoBroadcast`. */
export const QUERY_FLAGS = { ack: 1, noBroadcast: 2 } as const;
/** serf's message type bytes. */
export const QUERY_TYPES = { response: 5, conflict: 6, keyResult: 8, relay: 9 } as const;
const FILTER_TYPES = { names: 0, tag: 1 } as const;
/** Maximum list length, above anything that fits in a packet. */
const MAX_ITEMS = 1400;
const EMPTY_BYTES = new Uint8Array(0);

type Bytes = Uint8Array | null;

/** Decodes the payload after the type byte. Returns `null` if it is malformed. */
function decode<T>(payload: Uint8Array, read: (from: Decoder) => T): T | null {
  try {
    return read(Decoder.fromComplete(payload.subarray(1)));
  } catch (error) {
    if (error instanceof MsgpackError) return null;
    throw error;
  }
}

interface QueryOnWire extends Draft<Omit<Query, 'kind' | 'replyTo' | 'payload'>> {
  addr: Bytes;
  port: number;
  payload: Bytes;
}

const queryStruct = new Struct<QueryOnWire>([
  uint('LTime', 'time'),
  uint('ID', 'id'),
  bytes('Addr', 'addr'),
  uint('Port', 'port'),
  name('SourceNode', 'source'),
  {
    key: 'Filters',
    write: (to, { filters }) => writeList(to, filters, (filter) => to.bytes(filter)),
    read: (from, into) => {
      into.filters = readList(from, MAX_ITEMS, () => from.bytes() ?? EMPTY_BYTES);
    },
  },
  uint('Flags', 'flags'),
  uint('RelayFactor', 'relayFactor'),
  // Responses are sent immediately, so the timeout is ignored.
  { key: 'Timeout', write: (to) => to.int(0), read: (from) => from.skip() },
  name('Name', 'name'),
  bytes('Payload', 'payload'),
]);

/** Decodes a query. Throws `ERR_MSGPACK` if it is malformed. */
export function readQuery(from: Decoder): Query {
  const { addr, port, payload, ...more } = queryStruct.read(from, {
    time: 0,
    id: 0,
    addr: null,
    port: 0,
    source: '',
    filters: [],
    flags: 0,
    relayFactor: 0,
    name: '',
    payload: null,
  });
  const replyTo = { addr: addr ?? EMPTY_BYTES, port };
  return { kind: 'query', ...more, replyTo, payload: payload ?? EMPTY_BYTES };
}

const tagStruct = new Struct<{ tag: string; expression: string }>([
  name('Tag', 'tag'),
  name('Expr', 'expression'),
]);

/** Decodes a query filter. Returns `null` if it is malformed or of an unknown type. */
export function decodeFilter(filter: Uint8Array): Filter | null {
  return decode(filter, (from) => {
    if (filter[0] === FILTER_TYPES.names)
      return { names: readList(from, MAX_ITEMS, () => from.text()) };
    if (filter[0] === FILTER_TYPES.tag) return tagStruct.read(from, { tag: '', expression: '' });
    return null;
  });
}

const responseStruct = new Struct<{
  time: number;
  id: number;
  from: string;
  flags: number;
  payload: Bytes;
}>([
  uint('LTime', 'time'),
  uint('ID', 'id'),
  name('From', 'from'),
  uint('Flags', 'flags'),
  bytes('Payload', 'payload'),
]);

/** Encodes a query response from member `from`, or an ack if `payload` is `null`. */
export function encodeQueryResponse({ time, id }: Query, from: string, payload: Bytes): Uint8Array {
  const flags = payload === null ? QUERY_FLAGS.ack : 0;
  return encodeTyped(QUERY_TYPES.response, responseStruct, { time, id, from, flags, payload });
}

interface AddressOnWire {
  addr: Bytes;
  port: number;
}

/** The fields of serf's `Member` that an agent uses to count name conflict votes. */
const memberStruct = new Struct<AddressOnWire>([bytes('Addr', 'addr'), uint('Port', 'port')]);

/** Encodes a name conflict vote: the known address of the member with the contested name. */
export function encodeConflictVote(member: Endpoint | undefined): Uint8Array {
  return encodeTyped(QUERY_TYPES.conflict, memberStruct, member ?? { addr: null, port: 0 });
}

const keyStruct = new Struct<{ key: Bytes }>([bytes('Key', 'key')]);

/** Decodes the key in a query payload. Returns empty bytes if there is none. */
export function decodeKey(payload: Uint8Array): Uint8Array {
  return decode(payload, (from) => keyStruct.read(from, { key: null }).key) ?? EMPTY_BYTES;
}

const keyResultStruct = new Struct<Draft<KeyResult> & { primary: string }>([
  bool('Result', 'isDone'),
  name('Message', 'message'),
  {
    key: 'Keys',
    write: (to, { keys }) => writeList(to, keys, (key) => to.string(key)),
    read: (from) => from.skip(),
  },
  name('PrimaryKey', 'primary'),
]);

/** Encodes the response payload for a keyring query. */
export function encodeKeyResult(result: KeyResult): Uint8Array {
  const primary = result.keys[0] ?? '';
  return encodeTyped(QUERY_TYPES.keyResult, keyResultStruct, { ...result, primary });
}

/** Go: `net.UDPAddr`. */
const udpStruct = new Struct<AddressOnWire>([bytes('IP', 'addr'), int('Port', 'port')]);

const relayStruct = new Struct<AddressOnWire & { source: string }>([
  {
    key: 'DestAddr',
    write: (to, address) => udpStruct.write(to, address),
    read: (from, into) => void udpStruct.read(from, into),
  },
  name('DestName', 'source'),
]);

/** Encodes a request for another member to forward a query response. */
export function encodeRelay({
  source,
  replyTo,
  response,
}: Omit<RelayedResponse, 'kind'>): Uint8Array {
  return concatBytes([
    encodeTyped(QUERY_TYPES.relay, relayStruct, { source, ...replyTo }),
    response,
  ]);
}

/** Reverses {@link encodeRelay}. Throws `ERR_MSGPACK` if the payload is malformed. */
export function decodeRelay(payload: Uint8Array): RelayedResponse {
  const body = payload.subarray(1);
  const scanner = new Scanner(MAX_ITEMS);
  const from = Decoder.fromComplete(body, 1, scanner);
  const { addr, port, source } = relayStruct.read(from, { addr: null, port: 0, source: '' });
  const replyTo = { addr: addr ?? EMPTY_BYTES, port };
  return { kind: 'relay', source, replyTo, response: body.subarray(scanner.position) };
}
