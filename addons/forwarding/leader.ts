/** Tracks which server leads, and whether it still responds. */

import type { LeaderInfo, RaftNode } from '../../index.ts';
import { RaftError } from '../../internal/raft-error.ts';
import type { Clock } from '../../internal/time/clock.ts';

/** How often the leader's liveness is checked during a slow request. */
const LIVENESS_INTERVAL_MS = 1000;

/** Returns the leader that a node knows. Throws `ERR_NO_LEADER` with `reason` if there is none. */
export function requireLeader(raft: RaftNode | null, reason: string): LeaderInfo {
  const leader = raft?.leaderWithID();
  if (leader !== undefined && leader.address !== '') return leader;
  throw new RaftError('ERR_NO_LEADER', reason);
}

/**
 * Calls `changed` whenever a node learns of a leader, or with `null` when it loses one. Returns a
 * function that stops the calls.
 */
export function watchLeader(raft: RaftNode, changed: (leader: LeaderInfo | null) => void) {
  const observer: Parameters<RaftNode['registerObserver']>[0] = {
    observe({ data }) {
      if (data.kind !== 'LeaderObservation') return;
      changed(data.leaderAddr === '' ? null : { id: data.leaderID, address: data.leaderAddr });
    },
  };
  raft.registerObserver(observer);
  return () => raft.deregisterObserver(observer);
}

/**
 * Waits for a potentially slow request, and calls `ping` every second meanwhile.
 *
 * If the leader's host loses power after receiving the request, nothing closes the connection, and
 * the request would wait for its full timeout. The ping uses the same connection with a shorter
 * timeout. If it gets no response, the client closes the connection, which also fails the request.
 */
export async function withLivenessCheck<T>(
  clock: Clock,
  ping: () => Promise<unknown>,
  request: () => Promise<T>,
): Promise<T> {
  let isSettled = false;
  const check = (): void => void ping().then(wait, wait);
  const wait = (): void => {
    if (!isSettled) timer = clock.setTimer(LIVENESS_INTERVAL_MS, check);
  };
  let timer = clock.setTimer(LIVENESS_INTERVAL_MS, check);
  try {
    return await request();
  } finally {
    isSettled = true;
    timer.cancel();
  }
}
