import { RaftError } from '../../../internal/raft-error.ts';
import type { NodeState } from '../shared/node-state.ts';

/**
 * The largest plausible term increase: a hundred elections per second for eleven days, or one per
 * second for three years.
 */
const MAX_TERM_INCREASE = 100_000_000;

/**
 * Returns an error for an implausibly high term, or null. Terms are limited to 2^53 - 1, so
 * adopting a huge term from a corrupt or malicious message could prevent all future elections. An
 * empty server accepts any term, because it must be able to join.
 */
export function implausibleTermError(
  node: NodeState,
  term: number,
  from: string,
  nowMs: number,
): RaftError | null {
  const limit = node.currentTerm + MAX_TERM_INCREASE;
  const isEmpty = node.terms.lastIndex === 0 && node.snapshotIndex === 0;
  if (term <= limit || isEmpty) return null;
  const error = new RaftError(
    'ERR_INVALID_TERM',
    `term ${term} from "${from}" is implausibly high (limit ${limit}): the sender has corrupt ` +
      'data or does not belong to this cluster',
  );
  const text = 'rejecting a message with an implausibly high term';
  node.limitedLogger.error(error.code, nowMs, { error }, text);
  return error;
}
