import { votersOf } from '../../configuration.ts';
import { becomeFollower } from '../role.ts';
import type { PeerRule, Rule } from '../rule.ts';

/**
 * The stores of a leader cannot work for now: it gives up its leadership, unless no other server
 * could lead. The main lane may be waiting for those stores, so the peers' lane stops first. Then
 * the followers hear no heartbeat, and elect another leader.
 */
export const onStoresBlocked: PeerRule<'storesBlocked'> = (node, { leadership }, out) => {
  if (votersOf(node.configurations.latest).every(({ id }) => id === node.self.id)) return;
  leadership.isResigning = true;
  out.push({ kind: 'post', input: { kind: 'resign', leadership } });
};

/** Steps down, unless the leadership has ended meanwhile. */
export const onResign: Rule<'resign'> = (node, { leadership }, now, out) => {
  if (node.leadership !== leadership) return;
  node.log.warn({}, 'stores wait for the thread pool, stepping down');
  becomeFollower(node, now, out);
};
