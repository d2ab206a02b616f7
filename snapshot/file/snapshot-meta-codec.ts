import { base64ToBytes } from '../../internal/base64.ts';
import { utf8 } from '../../internal/bytes.ts';
import { throwInvalid, unknownVersion } from '../../internal/checks.ts';
import { crc32 } from '../../internal/checksum/crc32.ts';
import { RaftError } from '../../internal/raft-error.ts';
import {
  assertIndex,
  assertString,
  listOf,
  oneOf,
  orNull,
  readGoObject,
  type Validator,
} from '../../internal/validators.ts';
import { Configuration, type Server, ServerSuffrage } from '../../raft/configuration.ts';
import { asError, hasCode } from '../../raft/errors.ts';
import { type SnapshotMeta, SnapshotVersionMax } from '../../raft/ports/snapshot.ts';
import { parseSnapshotName } from '../snapshot-name.ts';

/** The contents of meta.json. `crc` is the CRC-64 of state.bin, or `null` if it is incomplete. */
export interface StoredSnapshotMeta {
  readonly meta: SnapshotMeta;
  readonly crc: Uint8Array | null;
}

/** Characters that Go's JSON encoder escapes to keep its output safe in HTML and JavaScript. */
const escapedByGo = /[<>&\u2028\u2029]/g;

function escapeAsGo(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
}

/**
 * Matches the `MetaCRC` field that follows `ClusterID`. It matches the lengths of the two keys
 * instead of their text, so that a corrupt key cannot disable verification.
 */
const CHECKSUM = /(?<=,".{9}":"(?:[^"]|\\")*"),".{7}":".{8}"\}\s*$/;

/** Closes the unfinished JSON object in `text`, with the checksum of `text` as its last key. */
function withChecksum(text: string): string {
  return `${text},"MetaCRC":"${crc32(utf8(text)).toString(16).padStart(8, '0')}"}\n`;
}

/**
 * Encodes meta.json byte for byte as Go does. If there is a cluster ID, appends it and a checksum,
 * both of which Go ignores.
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
    Peers: meta.peers === null ? null : meta.peers.toBase64(),
    Configuration: { Servers: servers.length === 0 ? null : servers },
    ConfigurationIndex: meta.configurationIndex,
    Size: meta.size,
    CRC: crc === null ? null : crc.toBase64(),
    ClusterID: meta.clusterID,
  });
  const escaped = text.replace(escapedByGo, escapeAsGo);
  return meta.clusterID === undefined ? `${escaped}\n` : withChecksum(escaped.slice(0, -1));
}

function malformed(text: string, options?: ErrorOptions): RaftError {
  return new RaftError('ERR_MALFORMED_SNAPSHOT_META', `malformed meta.json: ${text}`, options);
}

const readBase64 = orNull(
  (name, value) => base64ToBytes(assertString(name, value)) ?? throwInvalid(name, 'base64', value),
);

/**
 * Reads a server. Every key is required, because Go's files have no checksum, and a corrupt
 * `Suffrage` key would otherwise turn a non-voter into a voter.
 */
const readServer: Validator<Server> = (name, value) => {
  const field = readGoObject(name, value);
  const suffrage = field('Suffrage', oneOf(...Object.values(ServerSuffrage)));
  return { suffrage, id: field('ID', assertString), address: field('Address', assertString) };
};

const readConfiguration: Validator<Configuration> = (name, value) =>
  new Configuration(readGoObject(name, value)('Servers', listOf(readServer), []));

const readMeta: Validator<StoredSnapshotMeta> = (name, value) => {
  const field = readGoObject(name, value);
  // Check the version first, because a newer version may change the other fields' types.
  const version = field('Version', assertIndex, 0);
  if (version > SnapshotVersionMax) {
    const code = 'ERR_UNSUPPORTED_SNAPSHOT';
    throw Object.assign(unknownVersion(code, 'meta.json', SnapshotVersionMax, version), {
      version,
    });
  }
  const clusterID = field('ClusterID', assertString, '');
  return {
    meta: {
      version,
      id: field('ID', assertString, ''),
      index: field('Index', assertIndex, 0),
      term: field('Term', assertIndex, 0),
      peers: field('Peers', readBase64, null),
      configuration: field('Configuration', readConfiguration, {}),
      configurationIndex: field('ConfigurationIndex', assertIndex, 0),
      size: field('Size', assertIndex, 0),
      ...(clusterID !== '' && { clusterID }),
    },
    crc: field('CRC', readBase64, null),
  };
};

/**
 * Decodes meta.json. As in Go, keys are case-insensitive, unknown keys are ignored, and absent keys
 * (including Version) default to zero values. Throws `ERR_MALFORMED_SNAPSHOT_META` for invalid
 * input, including an incomplete server or a number above 2^53-1. For a newer version, throws
 * `ERR_UNSUPPORTED_SNAPSHOT` with a `version` property.
 */
export function decodeSnapshotMeta(text: string): StoredSnapshotMeta {
  const checksum = CHECKSUM.exec(text);
  if (checksum !== null && `${text.trimEnd()}\n` !== withChecksum(text.slice(0, checksum.index))) {
    throw malformed('checksum mismatch');
  }
  try {
    return readMeta('meta', JSON.parse(text));
  } catch (cause) {
    if (hasCode(cause, 'ERR_UNSUPPORTED_SNAPSHOT')) throw cause;
    throw malformed(asError(cause).message, { cause });
  }
}

/** hashicorp/raft 1.0 added these keys together. If exactly one is missing, that key is corrupt. */
const VERSION_1_KEYS = ['Version', 'Configuration', 'Servers', 'ConfigurationIndex'];

/**
 * Like {@link decodeSnapshotMeta}, but also requires the ID, term and index to match the directory
 * `name`. The ID is later used to delete the snapshot, and a corrupt index would claim entries that
 * the state does not include.
 */
export function decodeNamedSnapshotMeta(name: string, text: string): StoredSnapshotMeta {
  const stored = decodeSnapshotMeta(text);
  const { id, term, index } = stored.meta;
  if (id !== name) throw malformed(`expected ID ${name}, got ${JSON.stringify(id)}`);
  const missing = VERSION_1_KEYS.filter((key) => !new RegExp(`"${key}"`, 'i').test(text));
  if (missing.length === 1) throw malformed(`missing key ${missing}`);
  const parsed = parseSnapshotName(name);
  if (parsed === null || (parsed.term === term && parsed.index === index)) return stored;
  throw malformed(
    `expected entry ${parsed.index} of term ${parsed.term}, got ${index} of term ${term}`,
  );
}
