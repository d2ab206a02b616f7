import { formatPeer } from '../../configuration.ts';
import { ErrLeadershipLost } from '../../errors.ts';
import type { Effects } from '../shared/effect.ts';
import type { Handler, InputOf, PeerHandler } from '../shared/handler.ts';
import { hasOtherVoter } from '../shared/node-state.ts';
import { MAX_FAILURE_SCALE } from '../shared/timers.ts';
import { becomeFollower } from './role.ts';

/**
 * Starts stepping down from a peer loop, since the main loop may be blocked on the disk or the FSM.
 * The node immediately reports itself as a follower and stops sending heartbeats. The main loop
 * completes the transition when it processes `input`, and only then do pending calls fail.
 */
export function resign(input: InputOf<'resign' | 'newerTerm'>, out: Effects): void {
  input.leadership.isResigning = true;
  out.push({ kind: 'post', input });
  // The main loop may be waiting for this quorum check, which can no longer succeed.
  const verifyID = input.leadership.restore?.verifyID ?? null;
  if (verifyID !== null) out.fail(verifyID, ErrLeadershipLost);
}

/** Steps down, unless this leadership has already ended. */
export const onResign: Handler<'resign'> = (node, { leadership }, now, out) => {
  if (node.leadership === leadership) becomeFollower(node, now, out);
};

/** Steps down when the leader's disk is stalled, unless there is no other voter. */
export const onDiskStalled: PeerHandler<'diskStalled'> = (node, { leadership }, out) => {
  if (!hasOtherVoter(node)) return;
  node.logger.warn({}, 'disk operations are stalled, stepping down');
  resign({ kind: 'resign', leadership }, out);
};

/**
 * Handles a failure to read entries or a snapshot for a follower. If failures continue until the
 * backoff reaches its cap (about ten seconds), steps down so that a voter with readable data can
 * lead.
 *
 * The node stops only for corrupt or missing data. Other errors may affect every server, as a bug
 * in `snapshot()` does, and stopping would take down each new leader in turn. A sole voter neither
 * stops nor steps down, because it may hold the last copy of the state.
 */
export const onReadFailed: PeerHandler<'readFailed'> = (node, { peer }, out) => {
  peer.readFailures += 1;
  if (peer.readFailures < MAX_FAILURE_SCALE || !hasOtherVoter(node)) return;
  if (peer.leadership.restore?.isStoring) return; // the follower will get that snapshot
  const fields = { peer: formatPeer(peer.server) };
  node.logger.error(fields, 'failed to read entries or snapshot for a follower, stepping down');
  resign({ kind: 'resign', leadership: peer.leadership }, out);
};
