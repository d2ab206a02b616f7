import type { ServerAddress } from '../../raft/configuration.ts';
import type { IdentityAnswer } from './founding.ts';

/** The messages of the errors among `answers`, to append to a reason; '' if there are none. */
export function errorsOf(answers: Iterable<IdentityAnswer | null | undefined>): string {
  const messages = [...answers].flatMap((one) => (one instanceof Error ? [one.message] : []));
  return messages.length === 0 ? '' : ` (${messages.join('; ')})`;
}

/**
 * The leader that the answers name, or why there is none to ask.
 *
 * @param own the ID of this replica's cluster; '' if it has none
 */
export function findLeader(
  answers: readonly IdentityAnswer[],
  own: string,
): { readonly leader: ServerAddress; readonly clusterID: string } | { readonly reason: string } {
  const leaders = new Map<string, ServerAddress>();
  for (const answer of answers) {
    if (answer instanceof Error || answer.leaderAddress === '') continue;
    // After a member has moved, a server of another cluster may have got its address.
    if (own !== '' && answer.clusterID !== own) continue;
    if (!leaders.has(answer.clusterID)) leaders.set(answer.clusterID, answer.leaderAddress);
  }
  // Members of a new cluster learn its ID one after the other. An answer without an ID is
  // therefore no sign of a second cluster.
  if (leaders.size > 1) leaders.delete('');
  const [leader, other] = leaders.values();
  if (other !== undefined) {
    return { reason: `there are two clusters, led by ${leader} and ${other}: stop one of them` };
  }
  const [clusterID = ''] = leaders.keys();
  if (leader !== undefined) return { leader, clusterID };
  return { reason: `there is no leader: a majority of the replicas must run${errorsOf(answers)}` };
}
