import { bytesEqual } from '../../../internal/bytes.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { inConfiguration, serverOf } from '../../configuration.ts';
import { NEW_ID_HINT } from '../../errors.ts';
import type { Log } from '../../ports/log.ts';
import type { AppendEntriesRequest } from '../../ports/messages.ts';
import { configurationOf } from '../shared/configuration-of.ts';
import type { NodeState } from '../shared/node-state.ts';
import { isSamePlace } from './moves.ts';
import { isFromThisCluster, senderOf } from './sender-identity.ts';

/**
 * The number of entries the leader must resend. One is not enough: it could be a no-op, which is
 * identical in every cluster.
 */
const ENTRIES_TO_COMPARE = 16;

/**
 * True if the sender may lead a clone of this cluster or, if this server is the clone, its original.
 * Both have one cluster ID and can have equal terms, but a clone has moved.
 */
function mayBeFork(node: NodeState, request: AppendEntriesRequest): boolean {
  const { self, configurations } = node;
  const { id, address } = senderOf(self, request);
  // A voter may lead while its removal is uncommitted.
  const listed = serverOf(configurations.latest, id) ?? serverOf(configurations.committed, id);
  return listed === undefined || !isSamePlace(self, id, listed.address, address);
}

/** True if the sender has this cluster's ID, or a member's server ID. */
function mayBeOurs(node: NodeState, request: AppendEntriesRequest): boolean {
  const { latest, committed } = node.configurations;
  const { id } = senderOf(node.self, request);
  const isMember = inConfiguration(latest, id) || inConfiguration(committed, id);
  return isMember || isFromThisCluster(node, request);
}

/**
 * Detects a leader from another cluster when either side lacks a cluster ID (Go servers never have
 * one). Separately bootstrapped clusters have equal indexes and terms, so their logs appear to
 * match. A leader outside this server's configuration, or at an unlisted address, must therefore
 * resend some existing entries for `compareEntries` to check. Returns the index to rewind to, or
 * null if no comparison is needed. The request's sender must be this server's leader by now.
 */
export function comparisonStart(node: NodeState, request: AppendEntriesRequest): number | null {
  const { prevLogEntry: previous } = request;
  const first = request.entries?.[0];
  if (previous === 0 && first === undefined) return null; // a heartbeat
  const { leaderID: id, leaderAddress: address, comparedLeader } = node;
  if (id === comparedLeader.id && address === comparedLeader.address) return null;
  const isKnown = id === '' || (mayBeOurs(node, request) && !mayBeFork(node, request));
  const isCompared = first !== undefined && node.terms.termAt(first.index) === first.term;
  const hasPrevious = node.terms.termAt(previous) !== undefined;
  if (isKnown || isCompared || !hasPrevious) {
    node.comparedLeader = { id, address };
    return null;
  }
  return Math.max(previous - ENTRIES_TO_COMPARE, node.terms.firstIndex - 1);
}

/** Returns the range of a request's entries that this server must compare with its own, or null. */
export function entriesToCompare(
  node: NodeState,
  request: AppendEntriesRequest,
): { readonly first: number; readonly last: number } | null {
  const sent = request.entries ?? [];
  const { firstIndex, lastIndex } = node.terms;
  const start = Math.max(sent[0]?.index ?? Number.MAX_SAFE_INTEGER, firstIndex);
  const last = Math.min(sent.at(-1)?.index ?? 0, lastIndex);
  if (start > last) return null;
  if (isFromThisCluster(node, request) && !mayBeFork(node, request)) return null;
  // Each founder writes its own first entry, and may order or spell the members differently.
  const first = start === 1 && mayBeOurs(node, request) ? 2 : start;
  return first > last ? null : { first, last };
}

/**
 * Returns an error if the leader's entry differs from `ours` at the same index and term, or null.
 * Within one cluster this cannot happen (§5.3), so the logs belong to different clusters.
 */
export function compareEntries(
  node: NodeState,
  request: AppendEntriesRequest,
  ours: readonly Log[],
  nowMs: number,
): RaftError | null {
  const firstIndex = request.entries?.[0]?.index ?? 0;
  for (const own of ours) {
    const sent = request.entries?.[own.index - firstIndex];
    if (sent === undefined || sent.term !== own.term || isSameEntry(sent, own)) continue;
    if (own.index === 1 && hasSameMembers(node, sent, own)) continue;
    const { self } = node;
    const { id, address } = senderOf(self, request);
    const error = new RaftError(
      'ERR_CLUSTER_MISMATCH',
      `entry ${own.index} of term ${own.term} differs between server "${id}" at ${address} and ` +
        `server "${self.id}" at ${self.address}: they belong to separately bootstrapped clusters, ` +
        'or to copies of one. Check the peer addresses; to move a server to another cluster, stop and reset it first. ' +
        NEW_ID_HINT,
    );
    node.rejectedPeers.record({ id, address }, 'cluster-mismatch', nowMs);
    const text = 'rejecting messages from another cluster';
    node.limitedLogger.error('other entries', nowMs, { error }, text);
    return error;
  }
  return null;
}

/** Founders may order the members differently. The same members prove as much as the same bytes. */
function hasSameMembers(node: NodeState, one: Log, other: Log): boolean {
  const membersIn = (entry: Log) =>
    configurationOf(node, entry)
      ?.servers.map(({ id, address, suffrage }) => JSON.stringify([id, address, suffrage]))
      .sort()
      .join();
  try {
    const members = membersIn(one);
    return members !== undefined && members === membersIn(other);
  } catch {
    return false; // the request has not been validated yet
  }
}

/**
 * Compares type and data only: old Go versions drop `extensions`, and some stores round
 * `appendedAt`.
 */
function isSameEntry(one: Log, other: Log): boolean {
  const none = new Uint8Array();
  return one.type === other.type && bytesEqual(one.data ?? none, other.data ?? none);
}
