import type { ServerAddress, ServerID } from '../../configuration.ts';
import type { PeerName } from '../../ports/transport.ts';

/**
 * What the leader knows about a member that does not answer, or is reached at another member's
 * address.
 */
interface Known {
  readonly configured: ServerAddress;
  /** The configured address of another member, at which this one answered. */
  found: ServerAddress | null;
  /** The next request uses `found` instead of the configured address. */
  usesFound: boolean;
}

/**
 * Finds members whose addresses were reassigned, as containers' are. The configured address may now
 * belong to another member. Messages carry the sender's id, so the node remembers where each member
 * answered, and tries that address when the configured one fails. The cluster can then elect a
 * leader, and `addVoter` can correct the configuration.
 */
export class Addresses {
  readonly #known = new Map<ServerID, Known>();

  /** The address at which to ask `server`. */
  of({ id, address }: PeerName): ServerAddress {
    if (this.#known.size === 0) return address;
    const known = this.#known.get(id);
    if (known === undefined || !known.usesFound || known.configured !== address) return address;
    return known.found ?? address;
  }

  /** `member` answered at the configured address of another member. */
  foundAt(member: PeerName, found: ServerAddress): void {
    const known = this.#known.get(member.id);
    if (known?.configured === member.address) known.found = found;
    else this.#remember(member, found);
  }

  /** `server` did not answer a request: the next one goes to its other address. */
  failed(server: PeerName): void {
    const known = this.#known.get(server.id);
    if (known?.configured === server.address) known.usesFound = !known.usesFound;
    else this.#remember(server, null).usesFound = true;
  }

  /** The configuration has changed: its addresses are tried first. */
  clear(): void {
    this.#known.clear();
  }

  #remember({ id, address }: PeerName, found: ServerAddress | null): Known {
    const known = { configured: address, found, usesFound: false };
    this.#known.set(id, known);
    return known;
  }
}
