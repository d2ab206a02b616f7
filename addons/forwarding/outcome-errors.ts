import type { RaftError } from '../../internal/raft-error.ts';
import { wrapError } from '../../raft/internal.ts';

/** The error for a command that has not taken effect, and never will. */
export function notApplied(cause: Error): RaftError {
  return wrapError('ERR_NOT_APPLIED', 'the command was not applied', cause);
}

/** The error for a command that must not be retried blindly. */
export function unknownOutcome(cause: Error): RaftError {
  const failure = 'the command may have been applied, or may still be';
  return wrapError('ERR_OUTCOME_UNKNOWN', failure, cause);
}
