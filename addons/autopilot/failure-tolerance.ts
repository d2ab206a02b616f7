import { majorityOf } from '../../raft/internal.ts';

/** How many more voters may fail before there is no quorum; below 0 if there is none now. */
export function failureTolerance(voters: number, healthyVoters: number): number {
  return healthyVoters - majorityOf(voters);
}
