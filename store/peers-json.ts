import { readFile } from 'node:fs/promises';
import { listOf, type Reader, readFlag, readGoObject, readString } from '../internal/readers.ts';
import {
  Configuration,
  checkConfiguration,
  type Server,
  ServerSuffrage,
} from '../raft/configuration.ts';
import { performStep, wrapError } from '../raft/errors.ts';

/**
 * The end of the first array in a text; the length of the text if it does not end. As in Go, the
 * rest of the text is ignored.
 */
function endOfArray(text: string): number {
  let depth = 0;
  let inString = false;
  for (let at = 0; at < text.length; at += 1) {
    const letter = text[at];
    if (inString) {
      if (letter === '\\') at += 1;
      else if (letter === '"') inString = false;
    } else if (letter === '"') inString = true;
    else if (letter === '[' || letter === '{') depth += 1;
    else if (letter === ']' || letter === '}') {
      depth -= 1;
      if (depth <= 0) return at + 1;
    }
  }
  return text.length;
}

/** Reads the servers in the array at the beginning of a text; `null` is Go's empty one. */
function parseServers(text: string, readServer: Reader<Server>): Configuration {
  const trimmed = text.trimStart();
  let servers: Server[] = [];
  try {
    if (!/^null(?!\S)/.test(trimmed)) {
      servers = listOf(readServer)('peers', JSON.parse(trimmed.slice(0, endOfArray(trimmed))));
    }
  } catch (error) {
    throw wrapError('ERR_PEERS_JSON', 'malformed peers.json', error);
  }
  const configuration = new Configuration(servers);
  checkConfiguration(configuration);
  return configuration;
}

/**
 * The configuration that the text of an old `peers.json` holds, `["a:1","b:1"]`: voters whose ID is
 * their address. Go: the parsing half of `ReadPeersJSON`.
 *
 * @throws `ERR_PEERS_JSON` when it is no array of strings, `ERR_INVALID_CONFIGURATION` when the
 *   servers cannot be a cluster
 */
export function parsePeersJSON(text: string): Configuration {
  return parseServers(text, (name, peer) => {
    const address = readString(name, peer ?? '');
    return { suffrage: ServerSuffrage.Voter, id: address, address };
  });
}

/**
 * The configuration that the text of a `peers.json` holds:
 * `[{"id":"a","address":"a:1","non_voter":false}]`, where `non_voter` may be left out. Go: the
 * parsing half of `ReadConfigJSON`.
 *
 * @throws `ERR_PEERS_JSON` when it is no array of such entries, `ERR_INVALID_CONFIGURATION` when
 *   the servers cannot be a cluster
 */
function parseConfigJSON(text: string): Configuration {
  return parseServers(text, (name, entry) => {
    const field = readGoObject(name, entry ?? {});
    const { Nonvoter, Voter } = ServerSuffrage;
    const suffrage = field('non_voter', readFlag, false) ? Nonvoter : Voter;
    return { suffrage, id: field('id', readString, ''), address: field('address', readString, '') };
  });
}

function readText(path: string): Promise<string> {
  return performStep('ERR_PEERS_JSON', 'cannot read peers.json', () => readFile(path, 'utf8'));
}

/**
 * Reads an old `peers.json`, a JSON array of addresses: each becomes a voter whose ID is its
 * address. For clusters of protocol versions below 3; others have IDs, which this form does not
 * know. Go: `ReadPeersJSON`.
 *
 * @param path the file, UTF-8
 * @returns what to give to `recoverCluster`; rejects with `ERR_PEERS_JSON`, saying what was
 *   expected and what is there, or with `ERR_INVALID_CONFIGURATION` for servers that cannot be a
 *   cluster
 */
export async function readPeersJSON(path: string): Promise<Configuration> {
  return parsePeersJSON(await readText(path));
}

/**
 * Reads a `peers.json`, a JSON array of `{"id", "address", "non_voter"}`, the last of which may be
 * left out. Names may be in any case, unknown ones are ignored, and so is what follows the array.
 * Go: `ReadConfigJSON`.
 *
 * @param path the file, UTF-8
 * @returns what to give to `recoverCluster`; rejects with `ERR_PEERS_JSON`, saying what was
 *   expected and what is there, or with `ERR_INVALID_CONFIGURATION` for servers that cannot be a
 *   cluster
 */
export async function readConfigJSON(path: string): Promise<Configuration> {
  return parseConfigJSON(await readText(path));
}
