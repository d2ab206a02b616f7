/** Names for addresses. A port often lists its members by name, while each advertises an IP address. */
import type { ServerAddress } from '../../../raft/configuration.ts';

const PREFIX = 'name-of-';

/** Returns a name that leads to whoever listens at an address. */
export function aliasOf(address: ServerAddress): ServerAddress {
  return PREFIX + address;
}

/** Returns the address that a name leads to, and any other address unchanged. */
export function resolveAlias(address: ServerAddress): ServerAddress {
  return address.startsWith(PREFIX) ? address.slice(PREFIX.length) : address;
}
