import { type Configuration, checkConfiguration, hasVote } from '../configuration.ts';
import { asError, ErrCantBootstrap, ErrNotVoter } from '../errors.ts';
import type { Log } from '../ports/log.ts';
import { RaftState } from '../state.ts';
import { configurationProposal, trackEntries } from './log/configuration-entries.ts';
import type { Handler } from './shared/handler.ts';
import { lastIndexOf, type NodeState } from './shared/node-state.ts';

/**
 * Returns true if this node has no state. Term 1 alone does not count, because a bootstrap that was
 * interrupted by a crash leaves it behind. Any node that has led or voted is beyond term 1. Go:
 * `HasExistingState`.
 */
function hasNoState(node: NodeState): boolean {
  return node.currentTerm <= 1 && node.vote === null && lastIndexOf(node) === 0;
}

/** Returns an error if this node cannot be bootstrapped with `configuration`, or null. */
function bootstrapError(node: NodeState, configuration: Configuration): Error | null {
  if (node.role !== RaftState.Follower) return ErrCantBootstrap;
  if (!hasVote(configuration, node.self.id)) return ErrNotVoter;
  try {
    checkConfiguration(configuration);
  } catch (error) {
    return asError(error);
  }
  return hasNoState(node) ? null : ErrCantBootstrap;
}

/**
 * Bootstraps a running node by writing the configuration at index 1, term 1. Every bootstrapped
 * server must be given the same configuration. Go: `liveBootstrap`.
 */
export const onBootstrap: Handler<'bootstrap'> = (node, { configuration, requestID }, now, out) => {
  const error = bootstrapError(node, configuration);
  if (error !== null) return out.fail(requestID, error);
  // Unlike membership changes, protocol version 2 still uses the legacy format here, because
  // version 1 servers may read this log.
  const proposal = configurationProposal(configuration, node.self, node.config.protocolVersion < 3);
  const entry: Log = { index: 1, term: 1, ...proposal, appendedAt: now.wall };
  node.currentTerm = entry.term;
  out.persistHardState(entry.term, null);
  trackEntries(node, [entry]);
  out.append([entry]);
  out.push({ kind: 'settle', requestID, value: undefined });
};
