/**
 * What a server knows about the data of other servers. A leader sends it with every AppendEntries
 * request except a heartbeat, and the receiver saves it before the entries.
 */
import { utf8, utf8ToString } from '../../../internal/bytes.ts';
import { isBytes } from '../../../internal/type-guards.ts';
import {
  assertBoolean,
  assertString,
  listOf,
  objectOf,
  orNull,
} from '../../../internal/validators.ts';
import { MAX_SERVERS, type ServerID } from '../../configuration.ts';
import { stableRecord } from '../../ports/stable.ts';

/** The lists that a leader shares with its followers. */
export interface ServerLists {
  /** The voters that have caught up with a leader, and so have had data. */
  readonly voters: readonly ServerID[];
}

/** The lists, which do not name the server that stores them, and that server's own mark. */
export interface KnownServers extends ServerLists {
  /** True if this server started empty, and has not caught up with a leader yet. */
  readonly isNew: boolean;
}

/** The lists of a server that knows nothing about the others. */
export const NO_LISTS: ServerLists = { voters: [] };

const LISTS = { voters: listOf(assertString) };
const readLists = objectOf<ServerLists>(LISTS);

/** The record in the stable store. It is null before the first start, and after a recovery. */
export const KNOWN_SERVERS = stableRecord(
  'KnownServers',
  orNull(objectOf<KnownServers>({ isNew: assertBoolean, ...LISTS })),
  null,
);

/** Encodes the value of `RPCHeader.knownServers`. */
export function encodeLists({ voters }: ServerLists): Uint8Array {
  return utf8(JSON.stringify({ voters }));
}

/** Ignores malformed lists, so that their sender is treated like a Go leader, which sends none. */
export function decodeLists(bytes: Uint8Array | null): ServerLists {
  if (!isBytes(bytes)) return NO_LISTS;
  try {
    const lists = readLists('KnownServers', JSON.parse(utf8ToString(bytes)));
    // An uncommitted change may add one server to the largest configuration, or remove one.
    return lists.voters.length > MAX_SERVERS + 1 ? NO_LISTS : lists;
  } catch {
    return NO_LISTS;
  }
}
