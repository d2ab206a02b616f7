import { RingBuffer } from '../../../internal/ring-buffer.ts';

/** The approximate number of samples that a moving average spans. */
const AVERAGE_SAMPLES = 8;
/** Peak timer delays are tracked per window. The status covers the current and previous windows. */
const PEAK_WINDOW_MS = 5000;
/** Commits within this interval are merged, to keep the queue short. */
const COMMIT_STEP_MS = 10;
/** How long an entry's lag is still reported after it is applied. */
const LAG_RETENTION_MS = 1000;

/** An exponentially weighted moving average. */
class MovingAverage {
  #count = 0;
  #mean = 0;

  /** `null` before the first value. */
  get value(): number | null {
    return this.#count === 0 ? null : this.#mean;
  }

  /** Adds a sample with the given weight. */
  add(value: number, weight = 1): void {
    this.#count = Math.min(this.#count + weight, AVERAGE_SAMPLES);
    this.#mean += (value - this.#mean) * Math.min(1, weight / this.#count);
  }

  clear(): void {
    this.#count = 0;
  }
}

/** Entries that were committed at about the same time. */
interface Commit {
  upTo: number;
  readonly atMs: number;
}

/** Tracks recent latencies for the node's status. Needs no meter and sets no timers. */
export class Delays {
  /** The time to apply one command. */
  readonly applyMs = new MovingAverage();
  /** The time from append to commit, since this node became leader. */
  readonly commitMs = new MovingAverage();
  readonly #nowMs: () => number;
  /** Commits that have not been fully applied, oldest first. */
  readonly #commits = new RingBuffer<Commit>();
  #finishedAtMs = 0;
  #finishedWaitMs = 0;
  /** The peak timer delay in each of the last two windows in which a timer fired. */
  #peaks: { readonly window: number; lateMs: number }[] = [];

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** Records that entries up to `upTo` are committed. */
  committed(upTo: number, atMs: number): void {
    const newest = this.#commits.at(this.#commits.length - 1);
    if (newest !== undefined && atMs - newest.atMs < COMMIT_STEP_MS) newest.upTo = upTo;
    else this.#commits.push({ upTo, atMs });
  }

  /** Records that entries up to `index` are applied. */
  finished(index: number): void {
    for (let oldest = this.#commits.at(0); oldest !== undefined; oldest = this.#commits.at(0)) {
      if (oldest.upTo > index) return;
      this.#commits.shift();
      this.#finishedAtMs = this.#nowMs();
      this.#finishedWaitMs = this.#finishedAtMs - oldest.atMs;
    }
  }

  /**
   * Returns the lag of the oldest unapplied entry or of the entries just applied, whichever is
   * larger. The latter matters for a synchronous FSM: status cannot be queried while it runs, and
   * its queue may be empty afterward.
   */
  applyLagMs(): number {
    const nowMs = this.#nowMs();
    const waitingMs = nowMs - (this.#commits.at(0)?.atMs ?? nowMs);
    const isRecent = nowMs - this.#finishedAtMs < LAG_RETENTION_MS;
    return Math.max(waitingMs, isRecent ? this.#finishedWaitMs : 0);
  }

  /**
   * Records how late one of the node's timers fired. Measuring this way adds no timer to a
   * simulated node.
   */
  timerExpired(lateMs: number): void {
    const window = this.#window();
    const [newest] = this.#peaks;
    if (newest?.window === window) newest.lateMs = Math.max(newest.lateMs, lateMs);
    else this.#peaks = [{ window, lateMs }, ...this.#peaks.slice(0, 1)];
  }

  /** The longest recent delay of a timer. */
  eventLoopDelayMs(): number {
    const previous = this.#window() - 1;
    return Math.max(0, ...this.#peaks.map((peak) => (peak.window >= previous ? peak.lateMs : 0)));
  }

  #window(): number {
    return Math.floor(this.#nowMs() / PEAK_WINDOW_MS);
  }
}
