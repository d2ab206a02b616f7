import { ExemptionCounts } from '../../../testing/sim/checker/exemptions.ts';
import type { Search } from '../search.ts';
import { shrink } from '../shrink.ts';
import type { SimulationOptions, SimulationResult } from './run-options.ts';
import { describeFailure, runSimulation } from './simulator.ts';

/** Fuzzes Raft clusters under all kinds of fault. */
export class RaftSearch implements Search {
  readonly #options: Omit<SimulationOptions, 'seed'>;
  readonly #printTrace: ((text: string) => void) | null;
  readonly #runOf: (seed: number) => SimulationOptions;
  readonly #results: SimulationResult[] = [];
  readonly #exemptions = new ExemptionCounts();

  /**
   * @param printTrace receives a passing run's trace; `null` disables tracing, which is faster
   * @param runOf chooses a seed's kind of run
   */
  constructor(
    options: Omit<SimulationOptions, 'seed'>,
    printTrace: ((text: string) => void) | null,
    runOf = (seed: number): SimulationOptions => ({ seed }),
  ) {
    this.#runOf = runOf;
    this.#options = options;
    this.#printTrace = printTrace;
  }

  async run(seed: number): Promise<string | null> {
    const options = { ...this.#options, ...this.#runOf(seed) };
    const isQuiet = this.#printTrace === null;
    const result = await runSimulation(isQuiet ? { ...options, traceLines: 0 } : options);
    if (result.violation !== null) return describeShrunk(options);
    this.#exemptions.addAll(result.exemptions);
    this.#results.push(result);
    this.#printTrace?.([...result.trace, describeClean(result)].join('\n'));
    return null;
  }

  describe(): string {
    const longestWait = this.#results.reduce((max, run) => Math.max(max, run.recoveryTimeouts), 0);
    const loadedMs = this.#sum(({ loadedMs }) => loadedMs);
    const totals = [
      `${this.#sum(({ events }) => events)} steps`,
      `${this.#sum(({ faultNumbers }) => faultNumbers.length)} faults`,
      `${(this.#sum(({ virtualMs }) => virtualMs) / 60_000).toFixed(1)} virtual minutes`,
      `${(loadedMs / 60_000).toFixed(1)} of them with faults`,
      `${this.#sum(({ proposed }) => proposed)} commands`,
      `${this.#sum(({ acknowledged }) => acknowledged)} of them acknowledged`,
      `${this.#sum(({ isDecided }) => (isDecided ? 0 : 1))} histories undecided`,
      `longest stall ${longestWait.toFixed(1)} election timeouts`,
    ].join(', ');
    return `${totals}\n  ${this.#exemptions.describe()}`;
  }

  #sum(of: (result: SimulationResult) => number): number {
    return this.#results.reduce((all, result) => all + of(result), 0);
  }
}

function describeClean(result: SimulationResult): string {
  const { seed, events, acknowledged, committed, newestTerm, traceHash } = result;
  return (
    `seed ${seed}: clean, ${events} steps, ${committed} committed, ` +
    `${acknowledged} acknowledged, term ${newestTerm}, trace ${traceHash}`
  );
}

/** Shrinks a failing run to a minimal set of faults and describes it. */
async function describeShrunk(options: SimulationOptions): Promise<string> {
  const shrunk = await shrink(options, runSimulation);
  if (shrunk === null)
    return `seed ${options.seed} violated an invariant, but the failure did not reproduce`;
  const { result, runs } = shrunk;
  const needed = `shrunk to ${result.faultNumbers.length} faults in ${runs} runs`;
  return `${describeFailure(result)}\n${needed}`;
}
