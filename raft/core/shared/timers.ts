import type { Random } from '../../../internal/random.ts';

/**
 * Node timers, each with the function that starts it. A node has at most one of each:
 * - `heartbeat`: a follower checks for recent leader contact (`enterFollower`)
 * - `election`: a candidate's election times out (`resetElectionTimeout`)
 * - `lease`: a leader checks quorum contact, outside the main loop (`startLeadership`)
 * - `transfer`: a leadership transfer times out (`onTransfer`)
 * - `deadLeader`: the next step of fast failover is due (`onDisconnected`)
 */
export type TimerName = 'heartbeat' | 'election' | 'lease' | 'transfer' | 'deadLeader';

/**
 * Names of the timers that a leader has for each peer:
 * - `nextHeartbeat`: the next heartbeat is due (`peer-replies.ts`)
 * - `commit`: the peer has received no log request for a while (`replicate`)
 * - `retry`: the backoff after a failure expires (`backOff`)
 * - `catchUp`: the leader checks that a joining server is still responding (`startCatchUp`)
 */
export type PeerTimerName = 'nextHeartbeat' | 'commit' | 'retry' | 'catchUp';

/** Returns a random duration in [`baseMs`, `maxMs`). Go: `randomTimeout`. */
export function randomTimeoutMs(random: Random, baseMs: number, maxMs = 2 * baseMs): number {
  return baseMs + random.next() * (maxMs - baseMs);
}

/** The initial backoff after a failed RPC; it grows exponentially. Go: `failureWait`. */
export const FAILURE_WAIT_MS = 10;
/** The failure count at which backoff stops growing. Go: `maxFailureScale`. */
export const MAX_FAILURE_SCALE = 12;
/** The shortest time between two checks of the lease. Go: `minCheckInterval`. */
export const MIN_LEASE_CHECK_MS = 10;

/**
 * Returns the minimum heartbeat interval; jitter can double it. It is short enough for both the
 * followers' timeout and the leader's lease. Go ignores the lease, so there a short lease with a
 * long heartbeat timeout makes every leader step down. Go: `heartbeat`.
 */
export function heartbeatIntervalMs(config: {
  readonly heartbeatTimeoutMs: number;
  readonly leaderLeaseTimeoutMs: number;
}): number {
  return Math.min(config.heartbeatTimeoutMs / 10, config.leaderLeaseTimeoutMs / 5);
}
