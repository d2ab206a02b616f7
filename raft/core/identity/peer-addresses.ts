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

/** The result of a roll call; see `identity/roster.ts`. */
export interface Roll {
  /** The servers that responded with this cluster's data. */
  readonly found: readonly (PeerName & {
    /** True if it has the mark. */
    readonly isNew: boolean;
    /** Its address in its own configuration, unless that is in the middle of a move. */
    readonly listedAt?: ServerAddress | undefined;
  })[];
  /** The voters that an operator has named as gone. */
  readonly gone: readonly ServerID[];
}

/** Where a candidate, and then the leader, dials the voters. */
export interface Roster {
  readonly addresses: ReadonlyMap<ServerID, ServerAddress>;
  /** The other voters, which an operator has named as gone. */
  readonly gone: ReadonlySet<ServerID>;
  /** The nonvoters that were not found where they are listed; null if a majority has stayed. */
  readonly unfound: readonly PeerName[] | null;
}

/**
 * Tracks members whose addresses were reassigned, as happens with containers. The configured
 * address may now belong to another member. Messages carry the sender's ID, so the node records
 * where each member was seen and tries that address when the configured one fails. The cluster can
 * then elect a leader, and `addVoter` can correct the configuration.
 *
 * That could count a copy of a member, so a node that guards moves relies on a roster instead.
 */
export class PeerAddresses {
  readonly #known = new Map<ServerID, AddressState>();
  /** True if a voter counts only at its listed address; see `identity/moves.ts`. */
  guardsMoves = false;
  /** The roll call that the next candidacy takes, unless it has expired. */
  offer: { readonly roll: Roll; readonly untilMs: number } | null = null;
  /** Set for one candidacy and, if that wins, until the leader has listed these addresses. */
  roster: Roster | null = null;
  /** The servers that this one knows at unlisted addresses; see `identity/rule.ts`. */
  introduced: readonly PeerName[] = [];
  /** When this server may next ask its members about a sender. */
  nextQuestionMs = Number.NEGATIVE_INFINITY;

  /** Returns the address to use for the next request to a server. */
  of({ id, address }: PeerName): ServerAddress {
    if (this.guardsMoves) return this.roster?.addresses.get(id) ?? address;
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
    this.offer = null;
    this.introduced = [];
  }

  #remember({ id, address }: PeerName, found: ServerAddress | null): AddressState {
    const known = { configured: address, found, usesFound: false };
    // Servers that fail to join are recorded too, and cause no configuration change.
    setBounded(this.#known, id, known, MAX_SERVERS);
    return known;
  }
}
