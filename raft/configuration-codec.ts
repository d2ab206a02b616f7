import { Decoder } from '../internal/msgpack/decode.ts';
import { Encoder } from '../internal/msgpack/encode.ts';
import { MsgpackError } from '../internal/msgpack/error.ts';
import { type Draft, type Field, name, Struct } from '../internal/msgpack/struct.ts';
import { RaftError } from '../internal/raft-error.ts';
import { readBytes } from '../internal/readers.ts';
import { serversOf } from './arguments.ts';
import {
  Configuration,
  type Server,
  type ServerAddress,
  type ServerID,
  ServerSuffrage,
} from './configuration.ts';

/** A configuration with more servers counts as damaged. */
const MAX_SERVERS = 65_536;

function isSuffrage(value: number): value is ServerSuffrage {
  return value >= ServerSuffrage.Voter && value <= ServerSuffrage.Staging;
}

const suffrageField: Field<Draft<Server>> = {
  key: 'Suffrage',
  write: (to, from) => to.int(from.suffrage),
  read: (from, into) => {
    const value = from.int();
    if (!isSuffrage(value)) throw new MsgpackError(`expected a suffrage of 0 to 2, got ${value}`);
    into.suffrage = value;
  },
};

const serverStruct = new Struct<Draft<Server>>([
  suffrageField,
  name('ID', 'id'),
  name('Address', 'address'),
]);

interface ConfigurationDraft {
  /** `null` is Go's nil slice, which a configuration without servers has. */
  servers: readonly Server[] | null;
}

const serversField: Field<ConfigurationDraft> = {
  key: 'Servers',
  write: (to, { servers }) => {
    if (servers === null) {
      to.nil();
      return;
    }
    to.arrayHeader(servers.length);
    for (const server of servers) serverStruct.write(to, server);
  },
  read: (from, into) => {
    const count = from.arrayHeader(MAX_SERVERS);
    const servers: Server[] = [];
    for (let i = 0; i < count; i += 1) {
      const draft: Draft<Server> = { suffrage: ServerSuffrage.Voter, id: '', address: '' };
      servers.push(serverStruct.read(from, draft));
    }
    into.servers = servers;
  },
};

const configurationStruct = new Struct<ConfigurationDraft>([serversField]);

/** Runs `decode` and converts errors of the codec. */
function decoding<T>(what: string, decode: () => T): T {
  try {
    return decode();
  } catch (error) {
    if (!(error instanceof MsgpackError)) throw error;
    throw new RaftError(
      'ERR_MALFORMED_CONFIGURATION',
      `failed to decode ${what}: ${error.message}`,
      { cause: error },
    );
  }
}

/**
 * Encodes a configuration for log entries and snapshots. An empty list of servers becomes Go's nil
 * slice. Go: `EncodeConfiguration`.
 */
export function encodeConfiguration(configuration: Configuration): Uint8Array {
  const servers = serversOf(configuration);
  const encoder = new Encoder(16 + 96 * servers.length);
  configurationStruct.write(encoder, { servers: servers.length === 0 ? null : servers });
  return encoder.finish().slice();
}

/**
 * Decodes what {@link encodeConfiguration} has written. Throws a `RaftError`
 * (`ERR_MALFORMED_CONFIGURATION`) where Go panics. Go: `DecodeConfiguration`.
 */
export function decodeConfiguration(bytes: Uint8Array): Configuration {
  readBytes('bytes', bytes);
  return decoding('configuration', () => {
    const draft = configurationStruct.read(Decoder.ofWhole(bytes), { servers: null });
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

/** Encodes the voters for protocol versions before 2: only their addresses. Go: `encodePeers`. */
export function encodePeers(configuration: Configuration, transport: PeerEncoder): Uint8Array {
  const voters = configuration.servers.filter((server) => server.suffrage === ServerSuffrage.Voter);
  const encoder = new Encoder(8 + 64 * voters.length);
  if (voters.length === 0) encoder.nil();
  else encoder.arrayHeader(voters.length);
  for (const { id, address } of voters) encoder.bytes(transport.encodePeer(id, address));
  return encoder.finish().slice();
}

/**
 * A configuration of voters whose id is their address. Throws a `RaftError`
 * (`ERR_MALFORMED_CONFIGURATION`). Go: `decodePeers`.
 */
export function decodePeers(bytes: Uint8Array, transport: PeerDecoder): Configuration {
  return decoding('peers', () => {
    const decoder = Decoder.ofWhole(bytes);
    const count = decoder.arrayHeader(MAX_SERVERS);
    const servers: Server[] = [];
    for (let i = 0; i < count; i += 1) {
      const address = transport.decodePeer(decoder.bytes() ?? new Uint8Array(0));
      servers.push({ suffrage: ServerSuffrage.Voter, id: address, address });
    }
    return new Configuration(servers);
  });
}
