/**
 * Keeps a cluster that has moved away from the nonvoters that its roll call did not find (invariant
 * 42: a moving voter counts only if every voter agrees). The cluster may be a clone, in which a
 * listed address leads to the original's nonvoter. That server would follow either leader.
 *
 * Every voter stores the move, and so saves the list first. An entry lasts until the nonvoter is
 * added again, which its own `join` asks for, or is listed elsewhere.
 */
import {
  type ConfigurationChange,
  ConfigurationChangeCommand,
  hasVote,
  type ServerID,
} from '../../configuration.ts';
import type { PeerName } from '../../ports/transport.ts';
import type { Effects } from '../shared/effect.ts';
import type { NodeState } from '../shared/node-state.ts';
import { unlessEmpty } from './known-servers.ts';
import { updateKnown } from './update-known.ts';

const { AddNonvoter, AddVoter } = ConfigurationChangeCommand;

const includes = (places: readonly PeerName[] | undefined, { id, address }: PeerName): boolean =>
  places?.some((place) => place.id === id && place.address === address) === true;

/** True if this member must not be dialed at this address. */
export function isUnfound({ known, configurations }: NodeState, member: PeerName): boolean {
  return includes(known.unfound, member) && !hasVote(configurations.latest, member.id);
}

/** Returns the members that no leader dials. */
export function unfoundMembers(node: NodeState): ServerID[] {
  return node.configurations.latest.servers.flatMap((one) => (isUnfound(node, one) ? one.id : []));
}

/** Saves whom a candidate's roll call did not find. Call it before the candidate leads. */
export function recordUnfound(node: NodeState, out: Effects): void {
  const unfound = node.addresses.roster?.unfound;
  if (unfound) updateKnown(node, { unfound: unlessEmpty(unfound) }, out);
}

function keepUnfound(node: NodeState, keeps: (place: PeerName) => boolean, out: Effects): void {
  const { unfound } = node.known;
  if (unfound) updateKnown(node, { unfound: unlessEmpty(unfound.filter(keeps)) }, out);
}

/** Lets the leader dial the server that a change adds. Call it before the append. */
export function recordFound(node: NodeState, change: ConfigurationChange, out: Effects): void {
  if (change.command !== AddNonvoter && change.command !== AddVoter) return;
  const added = [{ id: change.serverID, address: change.serverAddress }];
  keepUnfound(node, (place) => !includes(added, place), out);
}

/** Drops the addresses that a committed change has replaced or removed. */
export function forgetUnlisted(node: NodeState, out: Effects): void {
  const { latest, committed } = node.configurations;
  // The addresses of a roster are not listed yet.
  if (node.addresses.roster !== null) return;
  keepUnfound(node, (place) => includes([...latest.servers, ...committed.servers], place), out);
}
