import { failureTolerance } from '../../autopilot/failure-tolerance.ts';

/** The counts that determine whether a cluster accepts writes. */
export interface Counts {
  /** The number of voters. */
  readonly voters: number;
  /** The number of voters running with their data. */
  readonly working: number;
  readonly hasLeader: boolean;
}

/** Returns how many more voters can fail; negative if the quorum is already lost. */
export function toleranceOf({ voters, working }: Omit<Counts, 'hasLeader'>): number {
  return failureTolerance(voters, working);
}

/** Summarizes write availability and failure tolerance. */
export function summaryOf(counts: Counts & { readonly reliable: number }): string {
  const { voters, working, reliable, hasLeader } = counts;
  const tolerance = toleranceOf(counts);
  if (tolerance < 0) {
    const have = `${working} ${working === 1 ? 'is' : 'are'}`;
    const needed = `${working - tolerance} of ${voters}`;
    return `Writes are rejected. ${needed} servers must be running with their data; ${have}.`;
  }
  if (!hasLeader)
    return `Writes are rejected. ${working} of ${voters} servers are running, but there is no leader.`;
  const mayFail = toleranceOf({ voters, working: reliable });
  if (mayFail > 0)
    return `Accepting writes. Can tolerate ${mayFail} server failure${mayFail > 1 ? 's' : ''}.`;
  if (tolerance > 0) return 'Accepting writes, but may stop if one more server fails.';
  if (reliable < voters) return 'Accepting writes, but will stop if one more server fails.';
  return voters === 1
    ? 'Accepting writes. A single voter has no failure tolerance.'
    : 'Accepting writes. Cannot tolerate a server failure.';
}
