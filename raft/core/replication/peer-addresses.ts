import { setBounded } from '../../../internal/set-bounded.ts';
import { MAX_SERVERS, type ServerAddress, type ServerID } from '../../configuration.ts';
import type { PeerName } from '../../ports/transport.ts';

/** Address state for a member that is unreachable or was seen at another member's address. */
interface AddressState {
  readonly configured: ServerAddress;
  /** Another member's configured address at which this member was seen. */
  found: ServerAddress | null;
  /** The next request uses `found` instead of the configured address. */
  usesFound: boolean;
}

/**
 * Tracks members whose addresses were reassigned, as happens with containers. The configured
 * address may now belong to another member. Messages carry the sender's ID, so the node records
 * where each member was seen and tries that address when the configured one fails. The cluster can
 * then elect a leader, and `addVoter` can correct the configuration.
 */
export class PeerAddresses {
  readonly #known = new Map<ServerID, AddressState>();

  /** Returns the address to use for the next request to a server. */
  of({ id, address }: PeerName): ServerAddress {
    if (this.#known.size === 0) return address;
    const known = this.#known.get(id);
    if (known === undefined || !known.usesFound || known.configured !== address) return address;
    return known.found ?? address;
  }

  /** Records that `member` was seen at another member's configured address. */
  recordSeenAt(member: PeerName, found: ServerAddress): void {
    const known = this.#known.get(member.id);
    if (known?.configured === member.address) known.found = found;
    else this.#remember(member, found);
  }

  /** Records a failed request, so that the next one uses the server's alternate address. */
  recordFailure(server: PeerName): void {
    const known = this.#known.get(server.id);
    if (known?.configured === server.address) known.usesFound = !known.usesFound;
    else this.#remember(server, null).usesFound = true;
  }

  /** Reverts to the configured addresses after a configuration change. */
  clear(): void {
    this.#known.clear();
  }

  #remember({ id, address }: PeerName, found: ServerAddress | null): AddressState {
    const known = { configured: address, found, usesFound: false };
    // Servers that fail to join are recorded too, and cause no configuration change.
    setBounded(this.#known, id, known, MAX_SERVERS);
    return known;
  }
}
