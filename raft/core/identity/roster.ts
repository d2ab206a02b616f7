/**
 * Lets a cluster elect a leader although no majority is at its listed addresses. A *roll call* finds
 * the servers. If it covers every voter, its result is the *roster* for one candidacy.
 *
 * A roll call only finds addresses. Safety comes from `moves.ts`, where a roster makes every voter a
 * moving one, so wrong addresses can fail an election, but cannot win one.
 */
import {
  hasVote,
  type Server,
  type ServerAddress,
  type ServerID,
  votersOf,
  withAddress,
} from '../../configuration.ts';
import type { PeerName } from '../../ports/transport.ts';
import type { NodeState } from '../shared/node-state.ts';
import { majorityOf } from '../shared/quorum.ts';
import { introduce } from './introductions.ts';
import {
  formerAddress,
  isSamePlace,
  listedAddresses,
  listedElsewhere,
  movedVoters,
} from './moves.ts';
import type { Roll, Roster } from './peer-addresses.ts';

/** Longer than the wait for the next candidacy. An operator's word must not outlast its command. */
const OFFER_TIMEOUTS = 2;

/** What a roll call means under this server's configuration. */
export interface RollVerdict {
  /** True if a voter has moved, and those that stayed are not a majority. */
  readonly isNeeded: boolean;
  /** The voters that were found with their data. */
  readonly present: ReadonlyMap<ServerID, ServerAddress>;
  /** The other voters. */
  readonly missing: readonly ServerID[];
  /** True if the present voters are a majority, and so have every committed entry. */
  readonly hasMajority: boolean;
}

/** Compares a roll call with this server's configuration. */
export function judgeRoll(node: NodeState, { found }: Roll): RollVerdict {
  const { self, known, configurations } = node;
  const voters = votersOf(configurations.latest);
  const moving = movedVoters(node, configurations.committed, configurations.latest);
  const present = new Map<ServerID, ServerAddress>();
  let stayed = 0;
  for (const { id, address } of voters) {
    const server = found.find((one) => one.id === id);
    if (server === undefined || (server.isNew && known.voters.includes(id))) continue;
    // A roll call that has found this ID elsewhere was about another server.
    if (id === self.id && server.address !== self.address) continue;
    present.set(id, server.address);
    if (!moving.includes(id) && isSamePlace(self, id, address, server.address)) stayed += 1;
  }
  const majority = majorityOf(voters.length);
  return {
    isNeeded: stayed < present.size && stayed < majority,
    present,
    missing: voters.map(({ id }) => id).filter((id) => !present.has(id)),
    hasMajority: present.size >= majority,
  };
}

/** Returns the latest configuration's servers, with these voters at new addresses. */
export function serversAt(
  { configurations }: NodeState,
  addresses: Iterable<readonly [ServerID, ServerAddress]>,
): readonly Server[] {
  let { servers } = configurations.latest;
  for (const [id, address] of addresses) servers = withAddress(servers, id, address);
  return servers;
}

/** A nonvoter whose address a voter takes is listed at the vacated one, so it may appear twice. */
function unfoundIn(node: NodeState, { found }: Roll, present: RollVerdict['present']): PeerName[] {
  const { latest } = node.configurations;
  const places = new Set([...latest.servers, ...serversAt(node, present)]);
  const isFound = ({ id, address }: PeerName) =>
    found.some((one) => one.id === id && isSamePlace(node.self, id, address, one.address));
  return [...places]
    .filter((place) => !hasVote(latest, place.id) && !isFound(place))
    .map(({ id, address }) => ({ id, address }));
}

/**
 * True if too many voters list themselves at other addresses than this server does. A majority has
 * its committed configuration, so this server has either missed a move, and must not lead, or made
 * one with a clone of the cluster. With that clone's later term, it would overwrite the original.
 */
function isOutOfStep(node: NodeState, { found }: Roll): boolean {
  const voters = votersOf(node.configurations.committed);
  const disagreeing = voters.filter(({ id }) => {
    const { isNew, listedAt } = found.find((one) => one.id === id) ?? {};
    return !isNew && listedAt !== undefined && !listedAddresses(node, id).includes(listedAt);
  });
  return voters.length - disagreeing.length < majorityOf(voters.length) && disagreeing.length > 0;
}

/** Returns a roster only if it is needed, because it could block an ordinary election. */
function rosterOf(node: NodeState, roll: Roll): Roster | null {
  const { isNeeded, present, missing, hasMajority } = judgeRoll(node, roll);
  const isComplete = missing.every((id) => id !== node.self.id && roll.gone.includes(id));
  const isDistinct = new Set(present.values()).size === present.size;
  // A server at an unlisted address has no ordinary election, and may have the longest log.
  const isUseful = isNeeded || formerAddress(node) !== null;
  if (!isUseful || !isComplete || !hasMajority || !isDistinct) return null;
  if (isOutOfStep(node, roll)) return null;
  const unfound = isNeeded ? unfoundIn(node, roll, present) : null;
  return { addresses: present, gone: new Set(missing), unfound };
}

/** Keeps a roll call for the next candidacy. One that yields no roster displaces no other. */
export function offerRoll(node: NodeState, roll: Roll, nowMs: number): void {
  for (const server of roll.found) introduce(node, server);
  if (rosterOf(node, roll) === null) return;
  const { heartbeatTimeoutMs, electionTimeoutMs, electionTimeoutMaxMs } = node.config;
  const waitMs = electionTimeoutMaxMs ?? 2 * Math.max(heartbeatTimeoutMs, electionTimeoutMs);
  node.addresses.offer = { roll, untilMs: nowMs + OFFER_TIMEOUTS * waitMs };
}

function offeredRoster(node: NodeState, nowMs: number): Roster | null {
  const { offer } = node.addresses;
  return offer === null || nowMs > offer.untilMs ? null : rosterOf(node, offer.roll);
}

/** Uses a roll call only once, since the servers may have returned to their listed addresses. */
export function takeRoster(node: NodeState, nowMs: number): void {
  node.addresses.roster = offeredRoster(node, nowMs);
  node.addresses.offer = null;
}

/** True if this server must not campaign, because its listed peers may belong to its original. */
export function waitsToBeMoved(node: NodeState, nowMs: number): boolean {
  return listedElsewhere(node) !== null && offeredRoster(node, nowMs) === null;
}
