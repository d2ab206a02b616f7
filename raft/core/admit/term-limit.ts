import { RaftError } from '../../../internal/raft-error.ts';
import type { NodeState } from '../node-state.ts';

/**
 * The most elections a server can have missed: a hundred per second for eleven days, or one per
 * second for three years.
 */
const MAX_TERM_STEP = 100_000_000;

/**
 * Rejects a term that no election can have reached: returns an error, or null. Terms end at 2^53 -
 * 1. If a server adopted such a term from a damaged or hostile message, neither it nor any server
 * it contacts could be elected again. An empty server accepts any term, because it must be able to
 * join.
 */
export function validateTerm(
  node: NodeState,
  term: number,
  from: string,
  nowMs: number,
): RaftError | null {
  const limit = node.currentTerm + MAX_TERM_STEP;
  const isEmpty = node.terms.lastIndex === 0 && node.snapshotIndex === 0;
  if (term <= limit || isEmpty) return null;
  // The term is damaged or invented.
  const error = new RaftError(
    'ERR_IMPOSSIBLE_TERM',
    `expected a term of at most ${limit}, got ${term} of "${from}": its data are damaged, ` +
      'or it is no server of this cluster',
  );
  const text = 'rejecting a message with a term that no election can have reached';
  node.limitedLogger.error(error.code, nowMs, { error }, text);
  return error;
}
