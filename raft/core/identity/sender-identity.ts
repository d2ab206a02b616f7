import { utf8ToString } from '../../../internal/bytes.ts';
import type { RPCRequest, WithRPCHeader } from '../../ports/messages.ts';
import type { PeerName } from '../../ports/transport.ts';
import type { NodeState, Self } from '../shared/node-state.ts';
import type { Shown } from '../shared/state-parts.ts';
import { clusterIDIn } from './rule.ts';

/**
 * Returns the sender of a request. Legacy versions send no ID, and put the address in the message
 * body instead of the header.
 */
export function senderOf(self: Self, request: RPCRequest): PeerName {
  const { id, addr } = request.rpcHeader;
  const encoded = addr !== null && addr.length > 0 ? addr : legacyAddressOf(request);
  return { id: utf8ToString(id), address: self.decodePeer(encoded ?? new Uint8Array()) };
}

export function legacyAddressOf(request: RPCRequest): Uint8Array | null {
  if (request.kind === 'RequestVoteRequest') return request.candidate;
  if (request.kind === 'AppendEntriesRequest') return request.leader;
  return request.kind === 'InstallSnapshotRequest' ? request.leader : null;
}

/**
 * Compares two servers by ID, falling back to addresses only if an ID is missing: a server may
 * move, alternate between two addresses, or inherit another server's address.
 */
export function isSameServer(one: PeerName, other: PeerName): boolean {
  if (one.id !== '' && other.id !== '') return one.id === other.id;
  return one.address !== '' && one.address === other.address;
}

/** Returns what a request shows of its sender. */
export function shownBy({ self }: NodeState, request: RPCRequest): Shown {
  const { id, address } = senderOf(self, request);
  return { id, address, clusterID: clusterIDIn(request.rpcHeader) };
}

/** Returns true only if this server knows its cluster ID and the message carries the same one. */
export function isFromThisCluster(node: NodeState, message: WithRPCHeader): boolean {
  const { clusterID = null } = message.getRPCHeader();
  return node.clusterID !== '' && utf8ToString(clusterID) === node.clusterID;
}

/**
 * Records that a member has moved to another member's configured address. Peers cannot reach it, so
 * only its own requests reveal the move. Addresses outside the configuration are ignored; otherwise
 * an attacker could redirect replication to itself.
 */
function recordAddress({ configurations, addresses }: NodeState, { id, address }: PeerName): void {
  const { servers } = configurations.latest;
  const member = servers.find((server) => server.id === id);
  if (member === undefined || member.address === address) return;
  if (servers.some((server) => server.address === address)) addresses.recordSeenAt(member, address);
}

/**
 * Learns from a request whose sender has passed its checks. A leader that sends entries or a heartbeat
 * is alive, which ends a fast failover (`election/dead-leader.ts`). Any other request can show a move.
 */
export function recordSender(node: NodeState, request: RPCRequest): void {
  if (request.kind !== 'AppendEntriesRequest') recordAddress(node, senderOf(node.self, request));
  else if (node.deadLeader?.term === request.term) node.deadLeader.isAlive = true;
}
