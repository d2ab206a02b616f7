import { invariants } from '../../../testing/sim/invariants/index.ts';
import type { SimulationResult } from './run-options.ts';

/**
 * A cluster that breaks one of these is slow or does needless work. It loses nothing, tells no
 * client anything false, and works again after the faults.
 */
const TIMING: ReadonlySet<string> = new Set([
  'campaigns-after-silence',
  'no-vote-against-a-leader',
  'one-election-a-transfer',
  'heartbeats-do-not-wait',
  'changes-do-not-wait',
  'timeouts-are-kept',
  'one-snapshot-is-enough',
  'snapshots-keep-coming',
  'old-snapshots-are-removed',
]);

/** Rules whose violation is only reported: the run goes on. */
export const timingRules = invariants.filter(({ name }) => TIMING.has(name));

/** All other rules, so new ones too. A violation ends the run, and fails the search. */
export const safetyRules = invariants.filter(({ name }) => !TIMING.has(name));

/** One line for each rule of timing that was broken: in how many runs, and how in the first. */
export function describeTimingViolations(
  results: readonly Pick<SimulationResult, 'seed' | 'timingViolations'>[],
): string[] {
  const byRule = new Map<string, { count: number; readonly first: string }>();
  for (const { seed, timingViolations } of results) {
    for (const [rule, message] of timingViolations) {
      const seen = byRule.get(rule) ?? { count: 0, first: `seed ${seed}: ${message}` };
      seen.count += 1;
      byRule.set(rule, seen);
    }
  }
  return Array.from(
    byRule,
    ([rule, { count, first }]) => `${rule}: in ${count} of ${results.length} runs, first ${first}`,
  );
}
