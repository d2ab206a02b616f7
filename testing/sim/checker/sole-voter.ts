import type { Facts } from './facts.ts';
import type { NodeView } from './node-view.ts';
import { isInEveryQuorum, voterIDs } from './reference-rules.ts';

/**
 * Returns whether the leader's own copy decides the entry at `index`: the leader belongs to every
 * quorum both before and after a configuration entry at that index or later, and was the only voter
 * before it.
 */
export function decidesAlone(facts: Facts, leader: NodeView, index: number): boolean {
  const newestFirst = facts.configurationsOf(leader, Number.POSITIVE_INFINITY);
  return newestFirst.some((change, at) => {
    const before = newestFirst[at + 1]?.configuration;
    if (before === undefined || change.index < index || voterIDs(before).length > 1) return false;
    return [before, change.configuration].every((servers) => isInEveryQuorum(servers, leader.id));
  });
}
