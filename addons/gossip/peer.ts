import { formatEndpoint } from './core/address.ts';
import type { Member } from './core/members/member.ts';
import type { MemberStatus } from './messages.ts';
import { decodeTags, type Tags } from './tags.ts';

/**
 * A member's status as seen by this node. A `suspect` missed a probe and is marked `failed` unless
 * it refutes the suspicion in time.
 *
 * @experimental
 */
export type PeerStatus = 'alive' | 'suspect' | 'failed' | 'left';

/**
 * A member, as this node sees it.
 *
 * @experimental
 */
export interface Peer {
  /** The member's name, unique within the cluster. */
  readonly name: string;
  /** The member's gossip address, such as `10.0.0.1:7946` or `[2001:db8::1]:7946`. */
  readonly address: string;
  /** The member's last known status. */
  readonly status: PeerStatus;
  /** The key-value metadata that the member advertises. */
  readonly tags: Tags;
  /** When this node last heard from the member; `null` if never, or for the local node. */
  readonly lastContact: Date | null;
  /** The round-trip time of the last direct probe, in milliseconds; `null` until one succeeds. */
  readonly roundTrip: number | null;
}

const STATUSES: Readonly<Record<MemberStatus, PeerStatus>> = {
  alive: 'alive',
  suspect: 'suspect',
  dead: 'failed',
  left: 'left',
};

/** Builds the public view of a member. */
export function toPeer(member: Member, lastContact: Date | null): Peer {
  const { name, status, meta, roundTripMs } = member;
  return {
    name,
    address: formatEndpoint(member),
    status: STATUSES[status],
    tags: decodeTags(meta),
    lastContact,
    roundTrip: roundTripMs,
  };
}
