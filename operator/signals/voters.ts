import { type ServerID, ServerSuffrage } from '../../raft/configuration.ts';
import type { NodeStatus } from '../../raft/node-status.ts';

/** The members that have a vote. */
export function votersOf({ members }: NodeStatus): ServerID[] {
  return members.filter(({ suffrage }) => suffrage === ServerSuffrage.Voter).map(({ id }) => id);
}
