import { type Line, numberField } from '../../processes/cluster/peer-process.ts';
import type { RoundDuration } from '../plan/plan.ts';
import { costOf } from './process-cost.ts';
import type { Sample } from './round.ts';

const MICROSECONDS = 1e6;
const KEYS = 10_000;

/** The key that all readers read. */
export const READ_KEY = 'read';

/** Picks the next key to write. */
export function randomKey(): string {
  return `key/${Math.floor(Math.random() * KEYS)}`;
}

/**
 * One round of a load, after its warm-up.
 *
 * @param pids the processes whose processor time counts, the leader first
 * @param load runs the clients for `seconds` and returns the fields of a `LoadResult`
 */
export async function sampleLoad(
  pids: readonly number[],
  { warmUpSeconds, seconds }: RoundDuration,
  load: (seconds: number) => Promise<Line>,
): Promise<Sample> {
  if (warmUpSeconds > 0) await load(warmUpSeconds);
  const before = await Promise.all(pids.map(costOf));
  const result = await load(seconds);
  const after = await Promise.all(pids.map(costOf));
  const ops = numberField(result, 'ops');
  return {
    value: ops / numberField(result, 'seconds'),
    p50Ms: numberField(result, 'p50'),
    p99Ms: numberField(result, 'p99'),
    cpuMicroseconds: after.map(
      ({ cpuSeconds }, i) => ((cpuSeconds - (before[i]?.cpuSeconds ?? 0)) * MICROSECONDS) / ops,
    ),
    memoryMB: Math.max(...after.map(({ anonymousBytes }) => anonymousBytes)) / 1e6,
  };
}
