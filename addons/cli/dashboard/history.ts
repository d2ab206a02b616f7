import type { Diagnosis, ServerRow } from '../../admin/diagnosis/diagnosis-types.ts';
import { MAX_SAMPLES, type Sample } from './view.ts';

function writesPerSecond(before: Diagnosis | null, now: Diagnosis): number | null {
  if (before === null || before.commitIndex === 0 || before.clusterID !== now.clusterID)
    return null;
  const entries = now.commitIndex - before.commitIndex;
  const elapsedMs = now.timeMs - before.timeMs;
  // The index decreases when the most up-to-date server stops responding.
  return entries < 0 || elapsedMs <= 0 ? null : (entries * 1000) / elapsedMs;
}

function lagOf({ fsmIndex }: ServerRow, { commitIndex }: Diagnosis): number | null {
  return fsmIndex === null || commitIndex === 0 ? null : Math.max(0, commitIndex - fsmIndex);
}

/** A bounded time series of metrics from recent diagnoses. */
export class History {
  readonly #samples: Sample[] = [];
  #last: Diagnosis | null = null;

  add(diagnosis: Diagnosis): void {
    const { timeMs, leader, term, commitLatencyMs } = diagnosis;
    const rate = writesPerSecond(this.#last, diagnosis);
    this.#samples.push({
      serial: (this.#samples.at(-1)?.serial ?? 0) + 1,
      timeMs,
      leader,
      term,
      writesPerSecond: rate,
      // A leader reports its last latency for as long as it commits nothing.
      commitLatencyMs: rate !== null && rate > 0 ? commitLatencyMs : null,
      servers: diagnosis.servers.map((row) => ({
        id: row.id,
        isWorking: row.isWorking,
        lag: lagOf(row, diagnosis),
        eventLoopDelayMs: row.eventLoopDelayMs,
      })),
    });
    if (this.#samples.length > MAX_SAMPLES) this.#samples.shift();
    this.#last = diagnosis;
  }

  /** Returns the samples after `serial`, oldest first. */
  after(serial: number): Sample[] {
    return this.#samples.filter((sample) => sample.serial > serial);
  }
}
