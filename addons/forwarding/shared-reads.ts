/** Options for {@link SharedReads}. */
interface SharedReadsOptions {
  /** Asks the leader for a read index. Must not throw synchronously. */
  readonly request: () => Promise<number>;
  /** Calls `send` later. The reads that begin meanwhile share its request. */
  readonly defer: (send: () => void) => void;
  /** How many requests may be in flight. Further reads share the next one. Default: no limit. */
  readonly maxRequests?: number;
}

/**
 * Lets concurrent reads share a request to the leader. A read never joins a request that was already
 * sent, because that index may predate a write that the reader has seen.
 */
export class SharedReads {
  readonly #options: SharedReadsOptions;
  #next: PromiseWithResolvers<number> | null = null;
  /** True while the next request waits for an earlier one to finish. */
  #isBlocked = false;
  #inFlight = 0;

  constructor(options: SharedReadsOptions) {
    this.#options = options;
  }

  /** Returns the index for a linearizable read. */
  readIndex(): Promise<number> {
    if (this.#next === null) {
      this.#next = Promise.withResolvers();
      this.#options.defer(() => this.#send());
    }
    return this.#next.promise;
  }

  #send(): void {
    const { request, maxRequests = Number.POSITIVE_INFINITY } = this.#options;
    const next = this.#next;
    this.#isBlocked = this.#inFlight >= maxRequests;
    if (next === null || this.#isBlocked) return;
    this.#next = null;
    this.#inFlight += 1;
    void request()
      .then(next.resolve, next.reject)
      .then(() => {
        this.#inFlight -= 1;
        if (this.#isBlocked) this.#send();
      });
  }
}
