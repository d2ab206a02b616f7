/** What a server says about its disk space. */
import type { Logger } from '../../../internal/log/logger.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import type { SpaceFacts } from './space-facts.ts';

export const WHOLE_LOG_KEPT =
  'keeping the whole log, because a restart loses the snapshots: use newFileSnapshotStore()';

/** How to end a refusal. A follower does not report its stores, but usually has the leader's. */
export function remedyOf(facts: SpaceFacts, isShrinking: boolean): string {
  const { policy, isFailing, isFull, snapshots } = facts;
  if (policy.keepsWholeLog)
    return 'add space, or use newFileSnapshotStore() so that the log can shrink';
  if (isShrinking) return 'wait for the log file to shrink, or add space';
  if (isFailing) return 'fix the failing snapshots, or add space';
  if (isFull && snapshots?.heldBytes)
    return 'wait for the backup or follower that is reading a deleted snapshot, or add space';
  if (!snapshots?.retainedBytes) return 'add space or delete data';
  return "add space, delete data, or lower the snapshot store's retain";
}

/** The error for a command that is refused because of `servers`. */
export function noSpaceError(servers: readonly string[], remedy: string): RaftError {
  const text =
    `not enough disk space on ${servers.join(', ')}: ${remedy}; ` +
    'see docs/operations/troubleshooting.md#the-disk-is-full';
  return new RaftError('ERR_NO_SPACE', text);
}

/** Logs that a server has become full or, if it misses nothing, that it no longer is. */
export function logFullState(logger: Logger, missingBytes: number, retainedBytes: number): void {
  if (missingBytes === 0) return logger.info({}, 'there is disk space for commands again');
  const fields = { 'missing-bytes': missingBytes, 'retained-bytes': retainedBytes };
  logger.error(fields, 'not enough disk space for commands');
}
