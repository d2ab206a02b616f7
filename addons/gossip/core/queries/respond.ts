import { utf8ToString } from '../../../../internal/bytes.ts';
import {
  decodeKey,
  encodeConflictVote,
  encodeQueryResponse,
  encodeRelay,
  QUERY_FLAGS,
  QUERY_TYPES,
  type Query,
  type RelayedResponse,
} from '../../serf-queries.ts';
import { MAX_NAME_BYTES } from '../../wire/wire-limits.ts';
import { type Endpoint, isSameEndpoint, isValidEndpoint } from '../address.ts';
import { sendWithoutBroadcasts } from '../dissemination/send.ts';
import type { Effects, KeyAction } from '../effect.ts';
import type { Now } from '../input.ts';
import type { Member } from '../members/member.ts';
import type { GossipNode } from '../node.ts';
import { matchesFilters } from './filters.ts';

/** The maximum that `serf keys` allows. */
const MAX_RELAY_FACTOR = 5;
/** Go: serf's `QueryResponseSizeLimit`. */
const MAX_RESPONSE_BYTES = 1024;
const CONFLICT = '_serf_conflict';
const KEY_ACTIONS = new Map<string, KeyAction>([
  ['_serf_install-key', 'add'],
  ['_serf_use-key', 'use'],
  ['_serf_remove-key', 'remove'],
  ['_serf_list-keys', 'list'],
]);

function sendTo(to: Endpoint, payload: Uint8Array, out: Effects): void {
  sendWithoutBroadcasts(to, [{ kind: 'user', payload }], out);
}

function findMember({ members, former }: GossipNode, name: string): Member | undefined {
  return name.length > MAX_NAME_BYTES ? undefined : (members.get(name) ?? former.get(name));
}

/** True if the reply address is the requesting member's known address. */
function hasKnownReplyAddress(
  node: GossipNode,
  { source, replyTo }: Query | RelayedResponse,
): boolean {
  const requester = findMember(node, source);
  return requester !== undefined && isSameEndpoint(requester, replyTo);
}

/**
 * Handles a serf query: rebroadcasts it, acknowledges it if requested, and responds if it is one of
 * serf's internal queries. `_serf_ping` needs only the ack. serf responds to whichever address a
 * query specifies, so one packet could make a whole pool send traffic to a victim. Here, a
 * non-member gets a response only to a name conflict query.
 *
 * @param bytes the encoded query, as received
 */
export function onQuery(
  node: GossipNode,
  query: Query,
  bytes: Uint8Array,
  now: Now,
  out: Effects,
): void {
  const { time, id, flags, name } = query;
  const key = `query ${time} ${id}`;
  if (!node.queries.add(key, { time })) return;
  if ((flags & QUERY_FLAGS.noBroadcast) === 0)
    node.broadcasts.add(key, { kind: 'user', payload: bytes });
  if (!node.config.speaksSerf) return;
  if (!hasKnownReplyAddress(node, query)) return onNonMemberQuery(node, query, now, out);
  const wantsAck = (flags & QUERY_FLAGS.ack) !== 0;
  const action = KEY_ACTIONS.get(name);
  if (!wantsAck && action === undefined && name !== CONFLICT) return;
  if (!node.queryQuotas.members.take(now.ms) || !matchesFilters(node.self, query.filters)) return;
  if (wantsAck) respondToQuery(node, query, null, out);
  if (name === CONFLICT) voteOnName(node, query, out);
  if (action !== undefined)
    out.push({ kind: 'keyQuery', query, action, key: decodeKey(query.payload) });
}

/**
 * Handles a name conflict query from a non-member. When two agents share a name, only one is a
 * member here. The other must still receive the vote against it, or it would count only its
 * supporters and both agents would keep running.
 */
function onNonMemberQuery(node: GossipNode, query: Query, now: Now, out: Effects): void {
  const isContested = query.name === CONFLICT && findMember(node, query.source) !== undefined;
  if (!isContested || !isValidEndpoint(query.replyTo) || !node.queryQuotas.nonMembers.take(now.ms))
    return;
  if (matchesFilters(node.self, query.filters)) voteOnName(node, { ...query, relayFactor: 0 }, out);
}

/** Votes with the known address for a contested name. An agent without a majority shuts down. */
function voteOnName(node: GossipNode, query: Query, out: Effects): void {
  const name = utf8ToString(query.payload);
  if (name !== node.self.name)
    respondToQuery(node, query, encodeConflictVote(findMember(node, name)), out);
}

/** Sends a response, or an ack if `payload` is `null`, directly and via `relayFactor` relays. */
export function respondToQuery(
  node: GossipNode,
  query: Query,
  payload: Uint8Array | null,
  out: Effects,
): void {
  const { source, replyTo, relayFactor } = query;
  const bytes = encodeQueryResponse(query, node.self.name, payload);
  sendTo(replyTo, bytes, out);
  const relays = node.members.pick(
    Math.min(relayFactor, MAX_RELAY_FACTOR),
    (member) => member.status === 'alive' && member !== node.self && member.name !== source,
  );
  for (const relay of relays) sendTo(relay, encodeRelay({ source, replyTo, response: bytes }), out);
}

/** Forwards another member's query response. Drops anything else: nested relays could loop. */
export function onRelay(node: GossipNode, relay: RelayedResponse, now: Now, out: Effects): void {
  const { response: bytes, replyTo } = relay;
  const isResponse = bytes[0] === QUERY_TYPES.response && bytes.length <= MAX_RESPONSE_BYTES;
  if (!node.config.speaksSerf || !isResponse || !hasKnownReplyAddress(node, relay)) return;
  if (node.queryQuotas.relays.take(now.ms)) sendTo(replyTo, bytes, out);
}
