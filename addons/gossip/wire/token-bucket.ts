import type { Clock } from '../../../internal/time/clock.ts';

/** The time it takes an empty bucket to refill completely. */
const REFILL_MS = 4000;

/**
 * A token bucket for work that is disproportionate to the request size, such as responding to a
 * join. It allows the occasional bursts that members need while limiting amplification attacks.
 */
export class TokenBucket {
  readonly #maxBytes: number;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  #bytes: number;
  #filledMs: number;

  constructor(maxBytes: number, clock: Pick<Clock, 'monotonicMs'>) {
    this.#maxBytes = maxBytes;
    this.#clock = clock;
    this.#bytes = maxBytes;
    this.#filledMs = clock.monotonicMs();
  }

  /** Returns the bytes currently available; negative if the bucket is overdrawn. */
  availableBytes(): number {
    const nowMs = this.#clock.monotonicMs();
    const addedBytes = (this.#maxBytes * (nowMs - this.#filledMs)) / REFILL_MS;
    this.#bytes = Math.min(this.#maxBytes, this.#bytes + addedBytes);
    this.#filledMs = nowMs;
    return Math.floor(this.#bytes);
  }

  /** Charges for the part of `workBytes` that exceeds `unchargedBytes`. */
  spend(workBytes: number, unchargedBytes: number): void {
    if (workBytes > unchargedBytes)
      this.#bytes = this.availableBytes() - (workBytes - unchargedBytes);
  }
}
