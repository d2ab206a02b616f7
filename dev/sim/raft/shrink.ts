import { fewest } from '../../../testing/sim/fewest.ts';
import type { SimulationOptions, SimulationResult } from './run-options.ts';
import { runSimulation } from './simulator.ts';

/** A failure with as few faults as were needed. */
export interface Shrunk {
  /** What gives the failure again. */
  readonly options: SimulationOptions;
  /** How the run goes. */
  readonly result: SimulationResult;
  /** How many runs it took to get there. */
  readonly runs: number;
}

/** More runs than this are not worth the wait. */
const MAX_RUNS = 200;

/** Looks for the fewest faults that still break the same rule; `null` when the run breaks none. */
export async function shrink(options: SimulationOptions): Promise<Shrunk | null> {
  let result = await runSimulation(options);
  const broken = result.violation?.invariant;
  if (broken === undefined) return null;
  let runs = 1;
  const strikes = await fewest(result.strikes, async (fewer) => {
    if (runs >= MAX_RUNS) return false;
    const tried = await runSimulation({ ...options, strikes: fewer });
    runs += 1;
    if (tried.violation?.invariant !== broken) return false;
    result = tried;
    return true;
  });
  return { options: { ...options, strikes }, result, runs };
}
