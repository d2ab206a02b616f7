import { formatPeer, votersOf } from '../../configuration.ts';
import type { Effects } from '../effect.ts';
import type { NodeState } from '../node-state.ts';
import { becomeFollower } from '../role.ts';
import type { InputOf, PeerRule, Rule } from '../rule.ts';
import { MAX_FAILURE_SCALE } from '../timers.ts';

/**
 * Gives up a leadership in the peers' lane, as the main lane may be waiting for the disk or the
 * FSM. From now on users see a follower, and the followers hear no heartbeat. The main lane ends
 * the leadership when it gets `input`.
 */
export function resign(input: InputOf<'resign' | 'newerTerm'>, out: Effects): void {
  input.leadership.isResigning = true;
  out.push({ kind: 'post', input });
}

/** Steps down, unless the leadership has ended meanwhile. */
export const onResign: Rule<'resign'> = (node, { leadership }, now, out) => {
  if (node.leadership === leadership) becomeFollower(node, now, out);
};

/** The stores of a leader cannot work for now: it resigns, unless no other server could lead. */
export const onStoresBlocked: PeerRule<'storesBlocked'> = (node, { leadership }, out) => {
  if (!hasOtherVoter(node)) return;
  node.log.warn({}, 'stores wait for the thread pool, stepping down');
  resign({ kind: 'resign', leadership }, out);
};

/**
 * The leader could not read what a follower needs next. If that goes on until the pauses no longer
 * grow, about ten seconds, it resigns: another voter has data of its own.
 */
export const onReadFailed: PeerRule<'readFailed'> = (node, { peer }, out) => {
  peer.readFailures += 1;
  if (peer.readFailures < MAX_FAILURE_SCALE || !hasOtherVoter(node)) return;
  if (peer.leadership.restore?.isStoring) return; // the follower will get that snapshot
  const fields = { peer: formatPeer(peer.server) };
  node.log.error(fields, 'failed to read what a follower needs, stepping down');
  resign({ kind: 'resign', leadership: peer.leadership }, out);
};

/** True if another server could lead. */
export function hasOtherVoter({ configurations, self }: NodeState): boolean {
  return votersOf(configurations.latest).some(({ id }) => id !== self.id);
}
