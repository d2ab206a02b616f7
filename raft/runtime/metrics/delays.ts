import { RingBuffer } from '../../../internal/ring-buffer.ts';

/** About so many of the newest values make a mean. */
const MEAN_VALUES = 8;
/** A late timer is reported for this long at least, and for twice as long at most. */
const PEAK_WINDOW_MS = 5000;
/** Commits within this time count as one, which keeps their queue short. */
const COMMIT_STEP_MS = 10;
/** How long the wait of entries is still reported after they are finished. */
const FINISHED_WAIT_MS = 1000;

/** A mean in which old values count less and less. */
class RecentMean {
  #count = 0;
  #mean = 0;

  /** `null` before the first value. */
  get value(): number | null {
    return this.#count === 0 ? null : this.#mean;
  }

  /** Adds a value, which counts `times` times. */
  add(value: number, times = 1): void {
    this.#count = Math.min(this.#count + times, MEAN_VALUES);
    this.#mean += (value - this.#mean) * Math.min(1, times / this.#count);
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

/** The recent delays of a node, for its status. It needs no meter, and sets no timer. */
export class Delays {
  /** The time of the state machine for one command. */
  readonly applyMs = new RecentMean();
  /** The time from append to commit, in this leadership. */
  readonly commitMs = new RecentMean();
  readonly #nowMs: () => number;
  /** Those that the state machine has not finished, oldest first. */
  readonly #commits = new RingBuffer<Commit>();
  #finishedAtMs = 0;
  #finishedWaitMs = 0;
  /** The longest delay of a timer, in the newest windows that had one. */
  #peaks: { readonly window: number; lateMs: number }[] = [];

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** The state machine may apply everything up to `upTo`. */
  committed(upTo: number, atMs: number): void {
    const newest = this.#commits.at(this.#commits.length - 1);
    if (newest !== undefined && atMs - newest.atMs < COMMIT_STEP_MS) newest.upTo = upTo;
    else this.#commits.push({ upTo, atMs });
  }

  /** The state machine has finished everything up to `index`. */
  finished(index: number): void {
    for (let oldest = this.#commits.at(0); oldest !== undefined; oldest = this.#commits.at(0)) {
      if (oldest.upTo > index) return;
      this.#commits.shift();
      this.#finishedAtMs = this.#nowMs();
      this.#finishedWaitMs = this.#finishedAtMs - oldest.atMs;
    }
  }

  /**
   * How long the oldest unfinished entry has waited, or those that were just finished: nobody can
   * ask while a synchronous state machine works, and afterwards its queue may be empty.
   */
  applyLagMs(): number {
    const nowMs = this.#nowMs();
    const waitingMs = nowMs - (this.#commits.at(0)?.atMs ?? nowMs);
    const isRecent = nowMs - this.#finishedAtMs < FINISHED_WAIT_MS;
    return Math.max(waitingMs, isRecent ? this.#finishedWaitMs : 0);
  }

  /** A timer of the node has expired this much too late. */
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
