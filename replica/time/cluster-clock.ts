/** How much time one tick usually may add, in milliseconds. */
export const MAX_TICK_MS = 500;

/** So much time has passed since the tick before, on the clock of the leader. */
export interface Tick {
  /** The number of this tick. */
  readonly tick: number;
  readonly elapsedMs: number;
}

/** An item of a snapshot. */
export interface ClockItem {
  readonly timeMs: number;
  readonly ticks: number;
}

/**
 * Time in a state machine, for what ends by itself. It is what the leaders have counted, one after
 * the other: it depends on no time of day, and stands still without a leader. Each tick begins when
 * the one before was applied, so the sum is never more than has really passed, and nothing ends
 * early.
 */
export class ClusterClock {
  readonly #maxTickMs: number;
  #timeMs = 0;
  #ticks = 0;
  /** Called on this replica when a tick was applied, and when a snapshot has replaced the time. */
  onTick: () => void = () => {};

  /** @param maxTickMs how much time one tick may add, in milliseconds */
  constructor(maxTickMs = MAX_TICK_MS) {
    this.#maxTickMs = maxTickMs;
  }

  /** The time so far. */
  get timeMs(): number {
    return this.#timeMs;
  }

  /** The number of the next tick. */
  get nextTick(): number {
    return this.#ticks + 1;
  }

  /**
   * When something ends that begins now and lasts `ttlMs`. The next tick may count time from before
   * now: so it gets that much more.
   */
  endOf(ttlMs: number): number {
    return this.#timeMs + ttlMs + this.#maxTickMs;
  }

  /** Counts a tick. False for one that was counted before: two leaders may count the same time. */
  apply({ tick, elapsedMs }: Tick): boolean {
    if (tick !== this.nextTick) return false;
    this.#ticks = tick;
    this.#timeMs += Math.min(elapsedMs, this.#maxTickMs);
    this.onTick();
    return true;
  }

  snapshot(): ClockItem {
    return { timeMs: this.#timeMs, ticks: this.#ticks };
  }

  restore({ timeMs, ticks }: ClockItem): void {
    this.#timeMs = timeMs;
    this.#ticks = ticks;
    this.onTick();
  }
}
