import { base64ToBytes, bytesToBase64 } from '../../internal/base64.ts';
import { utf8 } from '../../internal/bytes.ts';
import { throwInvalid, unknownVersion } from '../../internal/checks.ts';
import { crc32 } from '../../internal/checksum/crc32.ts';
import { RaftError } from '../../internal/raft-error.ts';
import {
  listOf,
  oneOf,
  orNull,
  type Reader,
  readGoObject,
  readIndex,
  readString,
} from '../../internal/readers.ts';
import { Configuration, type Server, ServerSuffrage } from '../../raft/configuration.ts';
import { asError, hasCode } from '../../raft/errors.ts';
import { type SnapshotMeta, SnapshotVersionMax } from '../../raft/ports/snapshot.ts';
import { ageOf } from '../snapshot-name.ts';

/** What meta.json holds: the metadata and the CRC-64 of state.bin, `null` while unfinished. */
export interface StoredSnapshotMeta {
  readonly meta: SnapshotMeta;
  readonly crc: Uint8Array | null;
}

/** Go's JSON encoder escapes what could end a script element or a JavaScript line. */
const escapedByGo = /[<>&\u2028\u2029]/g;

function escapeAsGo(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
}

/**
 * The checksum after the cluster ID. Its shape identifies it, not its key: otherwise damage to the
 * key would turn the check off.
 */
const CHECKSUM = /(?<=,".{9}":"(?:[^"]|\\")*"),".{7}":".{8}"\}\s*$/;

/** Closes the unfinished JSON object in `text`, with the checksum of `text` as its last key. */
function withChecksum(text: string): string {
  return `${text},"MetaCRC":"${crc32(utf8(text)).toString(16).padStart(8, '0')}"}\n`;
}

/**
 * The text of meta.json, byte for byte as Go writes it. If there is a cluster ID, that and a
 * checksum follow, which Go skips.
 */
export function encodeSnapshotMeta({ meta, crc }: StoredSnapshotMeta): string {
  const servers = meta.configuration.servers.map(({ suffrage, id, address }) => ({
    Suffrage: suffrage,
    ID: id,
    Address: address,
  }));
  const text = JSON.stringify({
    Version: meta.version,
    ID: meta.id,
    Index: meta.index,
    Term: meta.term,
    Peers: meta.peers === null ? null : bytesToBase64(meta.peers),
    Configuration: { Servers: servers.length === 0 ? null : servers },
    ConfigurationIndex: meta.configurationIndex,
    Size: meta.size,
    CRC: crc === null ? null : bytesToBase64(crc),
    ClusterID: meta.clusterID,
  });
  const escaped = text.replace(escapedByGo, escapeAsGo);
  return meta.clusterID === undefined ? `${escaped}\n` : withChecksum(escaped.slice(0, -1));
}

function malformed(text: string, options?: ErrorOptions): RaftError {
  return new RaftError('ERR_MALFORMED_SNAPSHOT_META', `malformed meta.json: ${text}`, options);
}

const readBase64 = orNull(
  (name, value) => base64ToBytes(readString(name, value)) ?? throwInvalid(name, 'base64', value),
);

/** Go's files have no checksum, and a damaged key `Suffrage` would turn a nonvoter into a voter. */
const readServer: Reader<Server> = (name, value) => {
  const field = readGoObject(name, value);
  const suffrage = field('Suffrage', oneOf(...Object.values(ServerSuffrage)));
  return { suffrage, id: field('ID', readString), address: field('Address', readString) };
};

const readConfiguration: Reader<Configuration> = (name, value) =>
  new Configuration(readGoObject(name, value)('Servers', listOf(readServer), []));

const readMeta: Reader<StoredSnapshotMeta> = (name, value) => {
  const field = readGoObject(name, value);
  // First, as the other fields of a later version may have any type.
  const version = field('Version', readIndex, 0);
  if (version > SnapshotVersionMax) {
    const code = 'ERR_UNSUPPORTED_SNAPSHOT';
    throw Object.assign(unknownVersion(code, 'meta.json', SnapshotVersionMax, version), {
      version,
    });
  }
  const clusterID = field('ClusterID', readString, '');
  return {
    meta: {
      version,
      id: field('ID', readString, ''),
      index: field('Index', readIndex, 0),
      term: field('Term', readIndex, 0),
      peers: field('Peers', readBase64, null),
      configuration: field('Configuration', readConfiguration, {}),
      configurationIndex: field('ConfigurationIndex', readIndex, 0),
      size: field('Size', readIndex, 0),
      ...(clusterID !== '' && { clusterID }),
    },
    crc: field('CRC', readBase64, null),
  };
};

/**
 * What meta.json says. Keys may be in any case, unknown ones are skipped, absent ones are zero (an
 * absent Version is version 0), as in Go. Throws a `RaftError` (`ERR_MALFORMED_SNAPSHOT_META`),
 * also for a server that lacks a key, and for numbers above 2^53-1, which are not exact. For a
 * later version it throws `ERR_UNSUPPORTED_SNAPSHOT`, with that `version`.
 */
export function decodeSnapshotMeta(text: string): StoredSnapshotMeta {
  const checksum = CHECKSUM.exec(text);
  if (checksum !== null && `${text.trimEnd()}\n` !== withChecksum(text.slice(0, checksum.index))) {
    throw malformed('its checksum is wrong');
  }
  try {
    return readMeta('meta', JSON.parse(text));
  } catch (cause) {
    if (hasCode(cause, 'ERR_UNSUPPORTED_SNAPSHOT')) throw cause;
    throw malformed(asError(cause).message, { cause });
  }
}

/** hashicorp/raft 1.0 added these keys together. If one alone is missing, its name is damaged. */
const MEMBER_KEYS = ['Version', 'Configuration', 'Servers', 'ConfigurationIndex'];

/**
 * What meta.json says of the snapshot in the directory `name`, as {@link decodeSnapshotMeta} does.
 * Throws the same error if it says another ID, which is used to delete the snapshot later, or
 * another entry than the name does: a changed digit would claim entries that are not in the state.
 */
export function decodeMetaOf(name: string, text: string): StoredSnapshotMeta {
  const stored = decodeSnapshotMeta(text);
  const { id, term, index } = stored.meta;
  if (id !== name) throw malformed(`expected ID ${name}, got ${JSON.stringify(id)}`);
  const missing = MEMBER_KEYS.filter((key) => !new RegExp(`"${key}"`, 'i').test(text));
  if (missing.length === 1) throw malformed(`it has no ${missing}`);
  const age = ageOf(name);
  if (age === null || (age.term === term && age.index === index)) return stored;
  throw malformed(`expected entry ${age.index} of term ${age.term}, got ${index} of term ${term}`);
}
