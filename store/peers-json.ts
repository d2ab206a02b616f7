import { describe, invalidArgument } from '../internal/checks.ts';
import { keyWord, wantsVote } from '../internal/member-keys.ts';
import { needsNode } from '../internal/needs-node.ts';
import {
  assertBoolean,
  assertString,
  listOf,
  readGoObject,
  type Validator,
} from '../internal/validators.ts';
import {
  Configuration,
  checkConfiguration,
  type Server,
  ServerSuffrage,
} from '../raft/configuration.ts';
import { performStep, wrapError } from '../raft/errors.ts';

/**
 * Returns the end offset of the first JSON array, or `text.length` if it is unterminated. As in Go,
 * trailing text is ignored.
 */
function endOfArray(text: string): number {
  let depth = 0;
  let inString = false;
  for (let at = 0; at < text.length; at += 1) {
    const char = text[at];
    if (inString) {
      if (char === '\\') at += 1;
      else if (char === '"') inString = false;
    } else if (char === '"') inString = true;
    else if (char === '[' || char === '{') depth += 1;
    else if (char === ']' || char === '}') {
      depth -= 1;
      if (depth <= 0) return at + 1;
    }
  }
  return text.length;
}

/** Parses the server array at the start of `text`. As in Go, `null` means an empty array. */
function parseServers(text: string, readServer: Validator<Server>): Configuration {
  const trimmed = text.trimStart();
  let servers: Server[] = [];
  try {
    if (text.includes('[\0')) throw new Error('it is in UTF-16: save it as UTF-8');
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
 * Parses a legacy `peers.json`, such as `["a:1","b:1"]`, into voters whose IDs equal their
 * addresses. Go: the parsing half of `ReadPeersJSON`.
 *
 * @throws `ERR_PEERS_JSON` if the text is not an array of strings, or `ERR_INVALID_CONFIGURATION`
 *   if the servers do not form a valid configuration
 */
export function parsePeersJSON(text: string): Configuration {
  return parseServers(text, (name, peer) => {
    const address = assertString(name, peer ?? '');
    return { suffrage: ServerSuffrage.Voter, id: address, address };
  });
}

/** Returns the key that was meant, if ignoring a field makes `server` differ from what it says. */
function intendedKey(key: string, value: unknown, server: Server): string | null {
  const word = keyWord(key);
  if (server.id === '' && /^(node|server|local)?(id|name)$/.test(word)) return 'id';
  if (server.address === '' && /add?r|host/.test(word)) return 'address';
  const isVoter = server.suffrage === ServerSuffrage.Voter;
  return wantsVote(word, value) === !isVoter ? 'non_voter' : null;
}

/** Go ignores every unknown key, so `"nonVoter": true` silently makes a voter. */
function checkUnknownKeys(name: string, entry: object, server: Server): void {
  for (const [key, value] of Object.entries(entry)) {
    if (value === null || ['id', 'address', 'non_voter'].includes(key.toLowerCase())) continue;
    const meant = intendedKey(key, value, server);
    if (meant === null) continue;
    const form = meant === 'non_voter' ? `: ${server.suffrage === ServerSuffrage.Voter}` : '';
    throw invalidArgument(`${name} has the key ${describe(key)}, did you mean "${meant}"${form}?`);
  }
}

/**
 * Parses a `peers.json` such as `[{"id":"a","address":"a:1","non_voter":false}]`, where `non_voter`
 * is optional. Go: the parsing half of `ReadConfigJSON`.
 *
 * @throws `ERR_PEERS_JSON` if the text is not an array of such objects, or
 *   `ERR_INVALID_CONFIGURATION` if the servers do not form a valid configuration
 */
function parseConfigJSON(text: string): Configuration {
  return parseServers(text, (name, entry) => {
    const field = readGoObject(name, entry ?? {});
    const { Nonvoter, Voter } = ServerSuffrage;
    const server = {
      suffrage: field('non_voter', assertBoolean, false) ? Nonvoter : Voter,
      id: field('id', assertString, ''),
      address: field('address', assertString, ''),
    };
    checkUnknownKeys(name, entry ?? {}, server);
    return server;
  });
}

function readText(path: string): Promise<string> {
  // A static import would break in browsers, which load this module through the package's root.
  const files =
    globalThis.process?.getBuiltinModule?.('node:fs/promises') ??
    needsNode('reading peers.json', "'new Configuration()'")();
  return performStep('ERR_PEERS_JSON', 'cannot read peers.json', () =>
    files.readFile(path, 'utf8'),
  );
}

/**
 * Reads a legacy `peers.json`, which is a JSON array of addresses. Each address becomes a voter
 * whose ID equals its address. Use it only with protocol versions below 3, because this format
 * cannot express server IDs. Go: `ReadPeersJSON`.
 *
 * @param path the path of a UTF-8 file
 * @returns the configuration to pass to `recoverCluster`; rejects with `ERR_PEERS_JSON` if the file
 *   is unreadable or malformed, or `ERR_INVALID_CONFIGURATION` if the configuration is invalid
 */
export async function readPeersJSON(path: string): Promise<Configuration> {
  return parsePeersJSON(await readText(path));
}

/**
 * Reads a `peers.json`, which is a JSON array of `{"id", "address", "non_voter"}` objects.
 * `non_voter` defaults to false. Keys are case-insensitive. Text after the array is ignored, and so
 * are unknown keys, unless one contradicts the result, such as `"nonVoter": true`.
 * Go: `ReadConfigJSON`.
 *
 * @param path the path of a UTF-8 file
 * @returns the configuration to pass to `recoverCluster`; rejects with `ERR_PEERS_JSON` if the file
 *   is unreadable or malformed, or `ERR_INVALID_CONFIGURATION` if the configuration is invalid
 */
export async function readConfigJSON(path: string): Promise<Configuration> {
  return parseConfigJSON(await readText(path));
}
