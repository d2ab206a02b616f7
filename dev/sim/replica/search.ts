import { ExemptionCounts } from '../../../testing/sim/checker/exemptions.ts';
import { runNodeDiagnosis } from '../cluster/diagnosis/run.ts';
import type { Search } from '../search.ts';
import { shrink } from '../shrink.ts';
import { runDiagnosis } from './diagnosis/run.ts';
import { replicaInvariants } from './invariants.ts';
import { runPlatform } from './platform/run.ts';
import { runReplicas } from './run.ts';
import type { RunOptions, RunResult } from './run-result.ts';
import { runWorkers } from './workers/run.ts';

/** The number of trailing trace lines kept, and the number printed by default. */
const KEPT_LINES = 50_000;
const PRINTED_LINES = 200;
/** Matches Raft messages and disk writes, which make up 90% of a trace. */
const RAFT_LINE = /^ *[\d.]+ \S+ +(sends|asks for|has synced|commits) /;

/** Output options for a {@link ReplicaSearch}. */
export interface PrintOptions {
  /** The number of trace lines to print. */
  readonly lines?: number | undefined;
  /** Receives a passing run's trace; `null` disables tracing, which is faster. */
  readonly printTrace: ((text: string) => void) | null;
}

type Scenario = (options: RunOptions) => Promise<RunResult>;

/** Fuzzes complete replicas and totals the counters of all runs. */
class ReplicaSearch implements Search {
  readonly #scenarios: readonly Scenario[];
  readonly #printing: PrintOptions;
  readonly #totals = new Map<string, number>();
  readonly #exemptions = new ExemptionCounts();
  readonly #longestWaitsMs = new Map<string, number>();

  constructor(scenarios: readonly Scenario[], printing: PrintOptions) {
    this.#scenarios = scenarios;
    this.#printing = printing;
  }

  async run(seed: number): Promise<string | null> {
    for (const scenario of this.#scenarios) {
      const failure = await this.#runScenario(scenario, seed);
      if (failure !== null) return failure;
    }
    return null;
  }

  async #runScenario(scenario: Scenario, seed: number): Promise<string | null> {
    const { printTrace } = this.#printing;
    const result = await scenario({ seed, traceLines: printTrace === null ? 0 : KEPT_LINES });
    if (result.violation !== null) return this.#describeShrunk(scenario, seed);
    this.#exemptions.addAll(result.exemptions);
    for (const [name, count] of Object.entries(result.counts)) {
      this.#totals.set(name, (this.#totals.get(name) ?? 0) + count);
    }
    for (const [procedure, ms] of result.longestWaitsMs ?? []) {
      this.#longestWaitsMs.set(procedure, Math.max(this.#longestWaitsMs.get(procedure) ?? 0, ms));
    }
    printTrace?.([...this.#lines(result), `seed ${seed}: trace ${result.traceHash}`].join('\n'));
    return null;
  }

  describe(): string {
    const totals = Array.from(this.#totals, ([name, total]) => `${total} ${name}`).join(', ');
    const waits = Array.from(
      this.#longestWaitsMs,
      ([procedure, ms]) => `${procedure}: a client waited up to ${(ms / 1000).toFixed(1)} s`,
    );
    return [totals, this.#exemptions.describe(), ...waits.sort()].join('\n  ');
  }

  /** Shrinks a failing run to a minimal set of faults and describes it. */
  async #describeShrunk(scenario: Scenario, seed: number): Promise<string> {
    const options: RunOptions = { seed };
    const shrunk = await shrink(options, scenario);
    if (shrunk === null)
      return `seed ${seed} violated an invariant, but the failure did not reproduce`;
    const result = await scenario({ ...shrunk.options, traceLines: KEPT_LINES });
    const faults = result.trace.filter((line) => / -- +fault \d/.test(line));
    const { invariant, message } = result.violation ?? {};
    const needed = `shrunk to ${result.faultNumbers.length} faults in ${shrunk.runs} runs`;
    const broken = `seed ${seed}: ${invariant}: ${message}`;
    return [...this.#lines(result), needed, ...faults, broken].join('\n');
  }

  /** Returns the tail of the trace, omitting Raft's lines unless a Raft invariant was violated. */
  #lines({ trace, violation }: RunResult): readonly string[] {
    const isRaftViolation = replicaInvariants().some(({ name }) => name === violation?.invariant);
    const lines = isRaftViolation ? trace : trace.filter((line) => !RAFT_LINE.test(line));
    return lines.slice(Math.max(lines.length - (this.#printing.lines ?? PRINTED_LINES), 0));
  }
}

/** Fuzzes two scenarios per seed: replicas under client load, and diskless workers. */
export function replicaSearch(printing: PrintOptions): Search {
  return new ReplicaSearch([runReplicas, runWorkers], printing);
}

/** Fuzzes operator procedures, such as upgrades, replacements and restores, under faults. */
export function platformSearch(printing: PrintOptions): Search {
  return new ReplicaSearch([runPlatform], printing);
}

/** Fuzzes diagnosis: under persistent faults, the operator runs `status` and follows its advice. */
export function diagnosisSearch(printing: PrintOptions): Search {
  return new ReplicaSearch([runDiagnosis, runNodeDiagnosis], printing);
}

/** Like {@link diagnosisSearch}, but without the replicas. */
export function nodeDiagnosisSearch(printing: PrintOptions): Search {
  return new ReplicaSearch([runNodeDiagnosis], printing);
}
