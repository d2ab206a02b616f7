import { Decoder } from '../internal/msgpack/decode.ts';
import { Encoder } from '../internal/msgpack/encode.ts';
import { MsgpackError } from '../internal/msgpack/error.ts';
import {
  type Draft,
  field,
  name,
  readList,
  Struct,
  writeList,
} from '../internal/msgpack/struct.ts';
import { assertBytes } from '../internal/validators.ts';
import { serversOf } from './arguments.ts';
import type { ConfigurationInput } from './configuration.ts';
import {
  Configuration,
  type Server,
  type ServerAddress,
  type ServerID,
  ServerSuffrage,
} from './configuration.ts';
import { wrapError } from './errors.ts';

/** A configuration with more servers is treated as corrupt. */
const MAX_SERVERS = 65_536;

function readSuffrage(from: Decoder): ServerSuffrage {
  const value = from.int();
  const suffrage = Object.values(ServerSuffrage).find((known) => known === value);
  if (suffrage !== undefined) return suffrage;
  throw new MsgpackError(`expected a suffrage of 0 to 2, got ${value}`);
}

const serverStruct = new Struct<Draft<Server>>([
  field('Suffrage', 'suffrage', (to, suffrage) => to.int(suffrage), readSuffrage),
  name('ID', 'id'),
  name('Address', 'address'),
]);

function readServer(from: Decoder): Server {
  return serverStruct.read(from, { suffrage: ServerSuffrage.Voter, id: '', address: '' });
}

const configurationStruct = new Struct<{ servers: readonly Server[] | null }>([
  field<'servers', readonly Server[] | null>(
    'Servers',
    'servers',
    (to, servers) => writeList(to, servers, (server) => serverStruct.write(to, server)),
    (from) => readList(from, MAX_SERVERS, () => readServer(from)),
  ),
]);

/** Runs `decode` and wraps msgpack errors in a `RaftError`. */
function wrapDecodeErrors<T>(what: string, decode: () => T): T {
  try {
    return decode();
  } catch (error) {
    if (!(error instanceof MsgpackError)) throw error;
    throw wrapError('ERR_MALFORMED_CONFIGURATION', `failed to decode ${what}`, error);
  }
}

/**
 * Encodes a configuration for log entries and snapshots. An empty list of servers becomes Go's nil
 * slice. Go: `EncodeConfiguration`.
 */
export function encodeConfiguration(configuration: ConfigurationInput): Uint8Array {
  const { servers } = new Configuration(serversOf(configuration));
  const encoder = new Encoder(16 + 96 * servers.length);
  configurationStruct.write(encoder, { servers: servers.length === 0 ? null : servers });
  return encoder.finish().slice();
}

/**
 * Decodes the output of {@link encodeConfiguration}. Throws a `RaftError`
 * (`ERR_MALFORMED_CONFIGURATION`) where Go panics. Go: `DecodeConfiguration`.
 */
export function decodeConfiguration(bytes: Uint8Array): Configuration {
  assertBytes('bytes', bytes);
  return wrapDecodeErrors('configuration', () => {
    const draft = configurationStruct.read(Decoder.fromComplete(bytes), { servers: null });
    return new Configuration(draft.servers ?? []);
  });
}

/** The part of a `Transport` that encodes addresses. */
export interface PeerEncoder {
  encodePeer(id: ServerID, address: ServerAddress): Uint8Array;
}

/** The part of a `Transport` that decodes addresses. */
export interface PeerDecoder {
  decodePeer(bytes: Uint8Array): ServerAddress;
}

/** Encodes the voters' addresses, for protocol versions before 2. Go: `encodePeers`. */
export function encodePeers(configuration: Configuration, transport: PeerEncoder): Uint8Array {
  const voters = configuration.servers.filter((server) => server.suffrage === ServerSuffrage.Voter);
  const encoder = new Encoder(8 + 64 * voters.length);
  if (voters.length === 0) encoder.nil();
  else encoder.arrayHeader(voters.length);
  for (const { id, address } of voters) encoder.bytes(transport.encodePeer(id, address));
  return encoder.finish().slice();
}

/**
 * Decodes legacy peers as voters whose ID is their address. Throws a `RaftError`
 * (`ERR_MALFORMED_CONFIGURATION`). Go: `decodePeers`.
 */
export function decodePeers(bytes: Uint8Array, transport: PeerDecoder): Configuration {
  return wrapDecodeErrors('peers', () => {
    const decoder = Decoder.fromComplete(bytes);
    const read = () => transport.decodePeer(decoder.bytes() ?? new Uint8Array(0));
    const addresses = readList(decoder, MAX_SERVERS, read);
    return new Configuration(addresses.map((address) => ({ id: address, address })));
  });
}
