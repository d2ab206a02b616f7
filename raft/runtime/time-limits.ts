import type { Config } from '../config.ts';

/** Time limit for disks and snapshot streams: this many election timeouts, at least 10 s. */
const SILENCE_ELECTION_TIMEOUTS = 10;
const MIN_SILENCE_MS = 10_000;

/** How long the sender of a snapshot may be silent before the transfer is cancelled. */
export function silenceLimitMs(config: Config): number {
  return Math.max(MIN_SILENCE_MS, SILENCE_ELECTION_TIMEOUTS * config.electionTimeout);
}

/** How long a write may take before the disk counts as failed. */
export function diskLimitMs(config: Config): number {
  return config.diskTimeout ?? silenceLimitMs(config);
}
