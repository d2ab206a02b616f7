import type { Clock } from '../../../internal/time/clock.ts';

const MIN_COMMANDS = 64;
/** How many times larger the window can become in a round trip. */
const GROWTH = 4;
const RESPONSE_BYTES = 16 * 1024 * 1024;
/** After this long, one burst says nothing about the next. */
const IDLE_MS = 1000;

/**
 * Limits the forwarded commands in flight by the size of their responses, which the leader must
 * hold until it has sent them. That size is unknown in advance, so the window opens only as far as
 * it is being used, and as recent responses allow.
 */
export class ResponseWindow {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  #limit = MIN_COMMANDS;
  #used = 0;
  #receivedMs = 0;

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** Returns how many more commands may be sent. */
  room(inFlight: number): number {
    const isIdle = inFlight === 0 && this.#clock.monotonicMs() - this.#receivedMs >= IDLE_MS;
    if (isIdle) this.#limit = Math.min(this.#limit, MIN_COMMANDS);
    return this.#limit - inFlight;
  }

  /** Records how many commands are in flight after sending some. */
  sent(inFlight: number): void {
    this.#used = inFlight;
  }

  /** Records the total size of the responses to a batch of `count` commands. */
  received(count: number, sizeBytes: number): void {
    this.#receivedMs = this.#clock.monotonicMs();
    const needed = Math.max(MIN_COMMANDS, GROWTH * this.#used);
    const affordable = Math.ceil((count * RESPONSE_BYTES) / (sizeBytes + 1));
    this.#limit = Math.min(this.#limit + (GROWTH - 1) * count, needed, affordable);
  }
}
