import type { Contender } from '../plan/contenders.ts';
import type { RoundDuration } from '../plan/plan.ts';
import type { Runner, Sample } from './round.ts';

/** Limits the time that a broken contender can add to a run. */
const MAX_FAILURES = 3;

/** One contender's samples for one benchmark. */
export interface Series {
  readonly contender: Contender;
  readonly samples: Sample[];
  /** The first line of each error. */
  readonly failures: string[];
  /** Includes the warm-up and failed rounds. Absent if the runner does not count elections. */
  elections?: number;
}

/** What a trial needs from the harness. */
export interface TrialOptions {
  readonly warmUpSeconds: number;
  newRunner(): Promise<Runner>;
  /** Receives the server logs after an election or a failure. */
  saveEvidence(event: string, details: string): Promise<void>;
}

/** Measures one contender. A failure is recorded, and the round is repeated on a new cluster. */
export class Trial {
  readonly series: Series;
  readonly #options: TrialOptions;
  #runner: Runner | null = null;
  #isWarm = false;
  /** How many of the current runner's elections are already in the series. */
  #countedElections = 0;

  constructor(contender: Contender, options: TrialOptions) {
    this.series = { contender, samples: [], failures: [] };
    this.#options = options;
  }

  /** Starts the cluster ahead of the first round. */
  async start(): Promise<void> {
    await this.#ensureRunner().catch((error) => this.#recordFailure(error));
  }

  /** Adds one sample to the series, unless the contender has failed too often. */
  async round(length: RoundDuration): Promise<void> {
    while (this.series.failures.length < MAX_FAILURES) {
      try {
        const runner = await this.#ensureRunner();
        const seconds = this.#options.warmUpSeconds;
        if (!this.#isWarm && seconds > 0) await runner.round({ warmUpSeconds: 0, seconds });
        this.#isWarm = true;
        const sample = await runner.round(length);
        await this.#countElections();
        this.series.samples.push(sample);
        return;
      } catch (error) {
        await this.#recordFailure(error);
        // A cluster that cannot elect a leader has no count, and its failure is already recorded.
        await this.#countElections().catch(() => {});
        await this.close();
      }
    }
  }

  /** Stops the cluster. */
  async close(): Promise<void> {
    await this.#runner?.close().catch((error) => this.#recordFailure(error));
    this.#runner = null;
    this.#isWarm = false;
    this.#countedElections = 0;
  }

  async #ensureRunner(): Promise<Runner> {
    this.#runner ??= await this.#options.newRunner();
    return this.#runner;
  }

  async #countElections(): Promise<void> {
    const elections = await this.#runner?.elections?.();
    if (elections === undefined) return;
    const added = elections - this.#countedElections;
    this.#countedElections = elections;
    this.series.elections = (this.series.elections ?? 0) + added;
    if (added > 0) await this.#options.saveEvidence('election', this.#runner?.logs?.() ?? '');
  }

  async #recordFailure(error: unknown): Promise<void> {
    const [reason = ''] = String(error).split('\n');
    this.series.failures.push(reason);
    await this.#options.saveEvidence(reason, `${String(error)}\n${this.#runner?.logs?.() ?? ''}`);
  }
}
