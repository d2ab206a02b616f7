/** Checks the servers that a caller is about to put into a configuration. */
import { describe } from '../internal/checks.ts';
import { keyWord, wantsVote } from '../internal/member-keys.ts';
import { RaftError } from '../internal/raft-error.ts';
import { escapeName, printable } from '../internal/text.ts';
import {
  type Configuration,
  type Server,
  type ServerID,
  ServerSuffrage,
  serverOf,
} from './configuration.ts';
import type { Transport } from './ports/transport.ts';

/** Returns the ID as an operator sees it: without control characters or surrounding spaces. */
export function visibleID(id: ServerID): ServerID {
  return printable(id).trim();
}

/** Throws for an ID that an operator could not tell from another. Never call it on a stored ID. */
export function checkNewID(id: ServerID): void {
  if (visibleID(id) === id) return;
  throw new RaftError(
    'ERR_INVALID_CONFIGURATION',
    `server ID "${escapeName(id)}" has a line break, an invisible character or surrounding spaces: ` +
      'trim or retype a value that comes from a file or a list',
  );
}

/**
 * Throws `ERR_INVALID_ADDRESS` if the transport could never dial the server. Nobody dials a leader,
 * so the mistake would otherwise show only after the next election.
 */
export function checkNewAddress(trans: Transport, { address }: Pick<Server, 'address'>): void {
  // `checkConfiguration` reports an empty address, with Go's message. A transport has checked its
  // own address, which may have port 0 in a cluster of one.
  if (address !== '' && address !== trans.localAddr()) trans.assertDialable?.(address);
}

/** Throws for a voter with a key such as `nonVoter: true`, which would be ignored. */
export function checkNewSuffrage(server: Partial<Server>): void {
  if (server.suffrage !== ServerSuffrage.Voter) return;
  for (const [key, value] of Object.entries<unknown>(server)) {
    if (value === undefined || value === null || wantsVote(keyWord(key), value) !== false) continue;
    throw new RaftError(
      'ERR_INVALID_CONFIGURATION',
      `server ${describe(server.id)} has the key ${describe(key)}, ` +
        'did you mean suffrage: ServerSuffrage.Nonvoter?',
    );
  }
}

/** Checks whatever in `servers` is not in `stored` already. */
export function checkNewMembers(
  trans: Transport,
  servers: readonly Pick<Server, 'id' | 'address'>[],
  stored?: Configuration,
): void {
  for (const server of servers) {
    const known = stored && serverOf(stored, server.id);
    if (known === undefined) {
      checkNewID(server.id);
      checkNewSuffrage(server);
    }
    if (known?.address !== server.address) checkNewAddress(trans, server);
  }
}
