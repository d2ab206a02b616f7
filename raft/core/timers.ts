import type { Random } from '../../internal/random.ts';

/**
 * Names of the timers of a node, each with the function that starts it. A node has at most one of
 * each:
 * - `heartbeat`: a follower checks whether its leader is silent (`enterFollower`)
 * - `election`: a candidate's election has taken too long (`limitCandidacy`)
 * - `lease`: a leader checks whether it still reaches a quorum, in the peers' lane
 *   (`startLeadership`)
 * - `transfer`: a leadership transfer has taken too long (`onTransfer`)
 * - `deadLeader`: a follower whose leader has ended takes its next step (`onDisconnected`)
 */
export type TimerName = 'heartbeat' | 'election' | 'lease' | 'transfer' | 'deadLeader';

/**
 * Names of the timers that a leader has for each peer:
 * - `nextHeartbeat`: the next heartbeat is due (`peer-replies.ts`)
 * - `commit`: the peer has received no log request for a while (`replicate`)
 * - `retry`: the pause after a failure is over (`backOff`)
 * - `catchUp`: the leader checks whether a server that is being added still answers
 *   (`startCatchUp`)
 */
export type PeerTimerName = 'nextHeartbeat' | 'commit' | 'retry' | 'catchUp';

/** A random time from `baseMs` to `maxMs`, by default twice as long. Go: `randomTimeout`. */
export function randomTimeoutMs(random: Random, baseMs: number, maxMs = 2 * baseMs): number {
  return baseMs + random.next() * (maxMs - baseMs);
}

/** The first pause after a failed RPC; it doubles with each further failure. Go: `failureWait`. */
export const FAILURE_WAIT_MS = 10;
/** Failures after which the pause no longer grows. Go: `maxFailureScale`. */
export const MAX_FAILURE_SCALE = 12;
/** The shortest time between two checks of the lease. Go: `minCheckInterval`. */
export const MIN_LEASE_CHECK_MS = 10;

/**
 * The shortest time between two heartbeats; the longest is twice that. Short enough for the
 * followers' timeouts and the leader's own lease. Go ignores the lease: there, a short lease with a
 * long heartbeat timeout ends every leadership. Go: `heartbeat`.
 */
export function heartbeatIntervalMs(config: {
  readonly heartbeatTimeoutMs: number;
  readonly leaderLeaseTimeoutMs: number;
}): number {
  return Math.min(config.heartbeatTimeoutMs / 10, config.leaderLeaseTimeoutMs / 5);
}
