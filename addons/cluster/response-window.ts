const MIN_COMMANDS = 64;
/** How many times larger the window can become in a round trip. */
const GROWTH = 4;
const RESPONSE_BYTES = 16 * 1024 * 1024;

/**
 * Limits the forwarded commands in flight by the size of their responses, which the leader must
 * hold until it has sent them. That size is unknown in advance, so the window opens only as far as
 * it is being used, and as recent responses allow.
 */
export class ResponseWindow {
  #limit = MIN_COMMANDS;
  #used = 0;

  /** Returns how many more commands may be sent. */
  room(inFlight: number): number {
    return this.#limit - inFlight;
  }

  /** Records how many commands are in flight after sending some. */
  sent(inFlight: number): void {
    this.#used = inFlight;
  }

  /** Records the size of a command's response. */
  received(sizeBytes: number): void {
    const needed = Math.max(MIN_COMMANDS, GROWTH * this.#used);
    const affordable = Math.ceil(RESPONSE_BYTES / (sizeBytes + 1));
    this.#limit = Math.min(this.#limit + GROWTH - 1, needed, affordable);
  }
}
