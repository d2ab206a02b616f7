import { RaftError, type RaftErrorCode } from '../../../internal/raft-error.ts';
import { cliCommand } from '../../../internal/shell-command.ts';
import { isError } from '../../../internal/type-guards.ts';
import { hasCause, hasCode } from '../../../raft/internal.ts';

const RESET_CODES: readonly RaftErrorCode[] = [
  'ERR_STORE_CORRUPT',
  'ERR_STATE_CORRUPT',
  'ERR_SNAPSHOT_CORRUPT',
  'ERR_RESET_INCOMPLETE',
];

/**
 * Returns true if an error from `startReplica` or `stopped` indicates corrupt data or an
 * interrupted reset, in which case the remedy is {@link resetReplica}. Returns false for a full
 * disk, a locked store, data from a newer release, a database that may belong to another cluster, a
 * state machine error, and `null`.
 *
 * @experimental
 */
export function needsReset(error: unknown): boolean {
  const cause = isError(error) ? error.cause : undefined;
  // Startup reports the entries of a snapshot that the state machine rejected as missing.
  const isUnrestorable = hasCode(error, 'ERR_STATE_CORRUPT') && hasCode(cause, 'ERR_FSM_RESTORE');
  return hasCause(isUnrestorable ? cause : error, RESET_CODES);
}

/** Appends reset instructions to a startup error caused by corrupt data. */
export function withResetAdvice(error: unknown, data: string | undefined): unknown {
  if (!(error instanceof RaftError && needsReset(error))) return error;
  // A failed page check has its own advice, which also covers a sole voter.
  if (error.message.includes('skipPageChecks')) return error;
  const reset = data === undefined ? 'resetReplica()' : `"${cliCommand('reset', data)}"`;
  const advice = `With the other replicas running, use ${reset} to resync this replica from them`;
  return new RaftError(error.code, `${error.message}. ${advice}`, { cause: error });
}
