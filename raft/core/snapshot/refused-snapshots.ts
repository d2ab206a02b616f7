import { RaftError } from '../../../internal/raft-error.ts';
import { cappedBackoffMs } from '../../../internal/time/backoff.ts';
import { formatDuration } from '../../../internal/time/duration.ts';
import { hasCode } from '../../errors.ts';
import type { Now } from '../input.ts';
import type { NodeState } from '../node-state.ts';
import { MAX_FAILURE_SCALE } from '../timers.ts';

/** Longest pause before another snapshot of the same leader is accepted. */
const MAX_PAUSE_MS = 60_000;

/**
 * The error for a leader whose snapshot the FSM could not restore; other errors are returned
 * unchanged. The leader will send the snapshot again, and each attempt costs this server two
 * restores: so the pause before the next attempt starts at one election timeout and doubles.
 */
export function rejectSnapshots(node: NodeState, cause: Error, now: Now): Error {
  if (!hasCode(cause, 'ERR_FSM_RESTORE')) return cause;
  const { self, config, leaderID, leaderAddress } = node;
  const count = (node.refusedSnapshots?.count ?? 0) + 1;
  const { electionTimeoutMs } = config;
  const pauseMs = cappedBackoffMs(electionTimeoutMs, count, MAX_FAILURE_SCALE, MAX_PAUSE_MS);
  const error = new RaftError(
    'ERR_FSM_RESTORE',
    `the state machine of server "${self.id}" cannot restore the snapshot of server ` +
      `"${leaderID}" at ${leaderAddress}: ${cause.message}. It keeps the state that it had, and ` +
      'gets no new entries until it can. Run the same version of the service on both servers',
    { cause },
  );
  node.log.error({ error, 'backoff time': formatDuration(pauseMs) }, 'failed to restore snapshot');
  node.refusedSnapshots = { count, leaderAddress, untilMs: now.ms + pauseMs, error };
  return error;
}

/**
 * Why the leader's snapshot is rejected for now; null when it is accepted. Another leader need not
 * wait: it may run a version of the service whose snapshots can be restored.
 */
export function validateNextSnapshot(node: NodeState, now: Now): RaftError | null {
  const { refusedSnapshots: refused } = node;
  if (refused === null || refused.leaderAddress !== node.leaderAddress) return null;
  return now.ms < refused.untilMs ? refused.error : null;
}
