/** Checks who has sent a request or a reply, by the rule in `identity/rule.ts`. */
import { utf8ToString } from '../../../internal/bytes.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { MAX_NAME_BYTES } from '../../arguments.ts';
import {
  inConfiguration,
  type ServerAddress,
  type ServerID,
  serverOf,
} from '../../configuration.ts';
import { NEW_ID_HINT } from '../../errors.ts';
import type { RPCRequest, WithRPCHeader } from '../../ports/messages.ts';
import { CLUSTER_ID_LENGTH } from '../../ports/stable.ts';
import { leftOutError } from '../identity/left-out.ts';
import { clusterIDIn, judge } from '../identity/rule.ts';
import { isSameServer, legacyAddressOf, shownBy } from '../identity/sender-identity.ts';
import type { RPCOutcome } from '../shared/input.ts';
import { isBehind, type NodeState } from '../shared/node-state.ts';
import type { Shown } from '../shared/state-parts.ts';
import { implausibleTermError } from './plausible-term.ts';

/** The error for a message from another cluster. */
function clusterMismatchError(node: NodeState, sender: Shown, nowMs: number): RaftError {
  // An unknown sender may send text of any length.
  const theirs = sender.clusterID?.slice(0, CLUSTER_ID_LENGTH);
  const error = new RaftError(
    'ERR_CLUSTER_MISMATCH',
    `server "${sender.id}" at ${sender.address} belongs to cluster ${theirs}, but server ` +
      `"${node.self.id}" at ${node.self.address} belongs to cluster ${node.clusterID}. ` +
      'Check the peer addresses; to move a server to another cluster, stop and reset it first. ' +
      NEW_ID_HINT,
  );
  node.limitedLogger.error(
    'other cluster',
    nowMs,
    { error },
    'rejecting messages from another cluster',
  );
  return error;
}

/** The error for a request that must wait, or null if the request can change nothing anyway. */
function unknownSenderError(node: NodeState, sender: Shown, request: RPCRequest): RaftError | null {
  if ('term' in request && request.term === 0) return null;
  const isVote = request.kind === 'RequestVoteRequest' || request.kind === 'RequestPreVoteRequest';
  if (isVote && isBehind(node, request)) return null;
  const { id, address } = node.self;
  return new RaftError(
    'ERR_CLUSTER_MISMATCH',
    `server "${id}" at ${address} does not know "${sender.id}" at ${sender.address}, and ` +
      `"${sender.clusterID ? id : sender.id}" has no cluster ID to compare. If this lasts, check the ` +
      'peer addresses; see docs/concepts/identity.md#if-a-member-refuses-another',
  );
}

/** Detects an oversized sender ID or address, which would be echoed in errors and log lines. */
function hasOversizedSender(request: RPCRequest): boolean {
  const { id, addr } = request.rpcHeader;
  const longest = Math.max(id?.length ?? 0, (addr ?? legacyAddressOf(request))?.length ?? 0);
  return longest > MAX_NAME_BYTES;
}

/**
 * Checks a request's sender before any handler runs, and returns the error to reply with, or null.
 * For example, a leader that is also listed under a second ID and address must not follow its own
 * heartbeat.
 */
export function requestSenderError(node: NodeState, request: RPCRequest, nowMs: number) {
  const { self } = node;
  if (hasOversizedSender(request)) {
    const text = `sender ID or address exceeds ${MAX_NAME_BYTES} bytes`;
    return new RaftError('ERR_MALFORMED_REQUEST', text);
  }
  const sender = shownBy(node, request);
  const verdict = judge(node, sender);
  if (verdict === 'refuse') {
    node.rejectedPeers.record(sender, 'cluster-mismatch', nowMs);
    return clusterMismatchError(node, sender, nowMs);
  }
  const leftOut = leftOutError(node, sender.id, request);
  const foreign =
    leftOut ?? (verdict === 'wait' ? unknownSenderError(node, sender, request) : null);
  if (foreign !== null) {
    node.rejectedPeers.record(sender, 'cluster-mismatch', nowMs);
    const text = leftOut
      ? 'rejecting messages from another cluster'
      : 'rejecting messages from an unknown server';
    node.limitedLogger.error(`foreign ${sender.id}`, nowMs, { error: foreign }, text);
    return foreign;
  }
  if (!isSameServer(sender, self)) {
    const term = request.kind === 'TimeoutNowRequest' ? 0 : request.term;
    return implausibleTermError(node, term, sender.id, nowMs);
  }
  node.limitedLogger.error(
    self.id,
    nowMs,
    { id: self.id, address: self.address, from: sender.address },
    'rejecting requests that carry our own ID: if the address of another member points to this ' +
      'server, correct it or remove that member; if two servers share this ID, stop one',
  );
  return new RaftError(
    'ERR_DUPLICATE_SERVER_ID',
    `request from "${sender.id}" at ${sender.address} has the same server ID as its receiver at ` +
      `${self.address}: check for a duplicate ID or a wrong peer address`,
  );
}

/** Checks a reply's sender and term. Returns the error to substitute for the reply, or null. */
function replySenderError(
  node: NodeState,
  expectedID: ServerID,
  configured: ServerAddress,
  reply: WithRPCHeader,
  nowMs: number,
) {
  const header = reply.getRPCHeader();
  const id = utf8ToString(header.id);
  const clusterID = clusterIDIn(header);
  const isForeign = judge(node, { id, address: configured, clusterID }) === 'refuse';
  if ((id === '' || id === expectedID) && !isForeign) {
    const term = 'term' in reply && typeof reply.term === 'number' ? reply.term : 0;
    return implausibleTermError(node, term, expectedID, nowMs);
  }
  const address = node.addresses.of({ id: expectedID, address: configured });
  if (isForeign) return clusterMismatchError(node, { id, address, clusterID }, nowMs);
  const isMember = inConfiguration(node.configurations.latest, id);
  node.limitedLogger.error(
    expectedID,
    nowMs,
    { address, expected: expectedID, actual: id },
    isMember
      ? 'ignoring reply from a different member than expected: correct the address'
      : 'ignoring reply from a server whose ID is not in the configuration: ' +
          'if it lost its data and so got a new ID, remove the expected member, and add it; see ' +
          'docs/operations/disaster-recovery.md#a-disk-is-lost. Restart it under the expected ID ' +
          'only with the original data directory of that ID. If it is an unrelated server, ' +
          'correct the address',
  );
  return new RaftError(
    'ERR_PEER_ID_MISMATCH',
    `expected a reply from server "${expectedID}" at ${address}, got one from "${id}"`,
  );
}

/**
 * Verifies the outcome of an RPC. A reply from the wrong server becomes an error: it does not count
 * as a vote, acknowledgment or contact, and its term is ignored.
 */
export function verifyOutcome<Reply extends WithRPCHeader>(
  node: NodeState,
  expectedID: ServerID,
  outcome: RPCOutcome<Reply>,
  nowMs: number,
  address = serverOf(node.configurations.latest, expectedID)?.address ?? 'unknown',
): RPCOutcome<Reply> {
  if (outcome.reply === undefined) return outcome;
  const error = replySenderError(node, expectedID, address, outcome.reply, nowMs);
  return error === null ? outcome : { error };
}
