import type { Violation } from '../../testing/sim/checker/invariant-checker.ts';
import { fewest } from '../../testing/sim/fewest.ts';

/** Options of a run that say which faults come. */
interface Striking {
  readonly strikes?: readonly number[];
}

/** What a run tells of its faults, and of the rule that it broke. */
interface Struck {
  readonly strikes: readonly number[];
  readonly violation: Violation | null;
}

/** A failure with as few faults as were needed. */
export interface Shrunk<Options, Result> {
  /** What gives the failure again. */
  readonly options: Options;
  /** How the run goes. */
  readonly result: Result;
  /** How many runs it took to get there. */
  readonly runs: number;
}

/** More runs than this are not worth the wait. */
const MAX_RUNS = 200;

/** Looks for the fewest faults that still break the same rule; `null` when the run breaks none. */
export async function shrink<Options extends Striking, Result extends Struck>(
  options: Options,
  run: (options: Options) => Promise<Result>,
): Promise<Shrunk<Options, Result> | null> {
  let result = await run(options);
  const broken = result.violation?.invariant;
  if (broken === undefined) return null;
  let runs = 1;
  const strikes = await fewest(result.strikes, async (fewer) => {
    if (runs >= MAX_RUNS) return false;
    const tried = await run({ ...options, strikes: fewer });
    runs += 1;
    if (tried.violation?.invariant !== broken) return false;
    result = tried;
    return true;
  });
  return { options: { ...options, strikes }, result, runs };
}
