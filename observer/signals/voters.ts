import { type ServerID, ServerSuffrage } from '../../raft/configuration.ts';
import type { NodeStatus } from '../../raft/status/node-status.ts';

/** The members that have a vote. */
export function votersOf({ members }: NodeStatus): ServerID[] {
  return members.filter(({ suffrage }) => suffrage === ServerSuffrage.Voter).map(({ id }) => id);
}

/** How many of the voters are a majority. */
export function majorityOf(voters: readonly ServerID[]): number {
  return Math.floor(voters.length / 2) + 1;
}
