import type { Clock, TimerHandle } from '../../internal/time/clock.ts';

/** After running handshakes for this long, the scheduler yields to the event loop. */
export const TURN_BUDGET_MS = 2;
/** The time per second that all handshakes together may use. */
export const TOTAL_MS_PER_SECOND = 250;
/** The time per second that one address may use for handshakes that have not succeeded. */
export const SOURCE_MS_PER_SECOND = 100;

/** The resolution of CPU time on the coarsest platform, Windows. */
const CPU_TICK_MS = 16;

/** The clocks that the scheduler reads. */
export interface SchedulerClock extends Pick<Clock, 'monotonicMs' | 'setTimer' | 'afterIO'> {
  /** Returns the CPU time that the process has used. */
  cpuMs(): number;
}

/** An incoming handshake, as the scheduler sees it. */
export interface Handshake {
  /** The client's IP address. */
  readonly source: string;
  /** True if the client has sent bytes that TLS has not processed. */
  readonly hasInput: boolean;
  /** Processes the input synchronously. Returns true if that authenticated the client. */
  step(): boolean;
  /** Closes the connection to make room for another. */
  evict(): void;
  /** Closes the connection without reporting a failure. */
  abort(): void;
}

/** A token bucket that holds one second's worth of time, and can be overdrawn. */
class TimeBudget {
  readonly #msPerSecond: number;
  /** The time at which everything spent so far will have been refilled. */
  #fullAtMs = Number.NEGATIVE_INFINITY;

  constructor(msPerSecond: number) {
    this.#msPerSecond = msPerSecond;
  }

  /** The earliest time at which the budget is no longer overdrawn. */
  get availableAtMs(): number {
    return this.#fullAtMs - 1000;
  }

  isFull(nowMs: number): boolean {
    return this.#fullAtMs <= nowMs;
  }

  spend(costMs: number, nowMs: number): void {
    this.#fullAtMs = Math.max(this.#fullAtMs, nowMs) + (costMs * 1000) / this.#msPerSecond;
  }

  refund(costMs: number): void {
    this.#fullAtMs -= (costMs * 1000) / this.#msPerSecond;
  }
}

interface Source {
  readonly budget: TimeBudget;
  /** The handshakes, oldest first, and the milliseconds that each has used; `null` if not started. */
  readonly handshakes: Map<Handshake, number | null>;
}

interface Candidate {
  readonly source: Source;
  readonly handshake: Handshake;
  readonly isStarted: boolean;
}

/**
 * Returns the address's next handshake with input: a started one, or else the newest. In a backlog,
 * the clients of the oldest have already given up. Serving those would use up the budget, while the
 * same clients' new attempts grow just as old.
 */
function candidateOf(source: Source): Candidate | undefined {
  let newest: Handshake | undefined;
  for (const [handshake, usedMs] of source.handshakes) {
    if (!handshake.hasInput) continue;
    if (usedMs !== null) return { source, handshake, isStarted: true };
    newest = handshake;
  }
  return newest && { source, handshake: newest, isStarted: false };
}

/**
 * Decides which incoming handshake runs when. Node runs handshakes on the main thread, where they
 * compete with heartbeats, and the client decides how expensive they are. A step cannot be
 * interrupted, so its time is charged afterward and delays the steps that follow.
 */
export class HandshakeScheduler {
  readonly #maxHandshakes: number;
  readonly #clock: SchedulerClock;
  readonly #budget = new TimeBudget(TOTAL_MS_PER_SECOND);
  readonly #sources = new Map<string, Source>();
  #count = 0;
  #isTurnPending = false;
  #prefersStarted = true;
  #timer: TimerHandle | null = null;

  constructor(maxHandshakes: number, clock: SchedulerClock) {
    this.#maxHandshakes = maxHandshakes;
    this.#clock = clock;
  }

  /**
   * Adds a handshake. At the limit, evicts the oldest handshake of the address that has the most.
   * Each address is thus guaranteed an equal share, and may use more while there is room. A fixed
   * quota would keep a cluster on one host, or behind one proxy, from starting.
   */
  add(handshake: Handshake): void {
    const own = this.#sources.getOrInsertComputed(handshake.source, () => ({
      budget: new TimeBudget(SOURCE_MS_PER_SECOND),
      handshakes: new Map<Handshake, number | null>(),
    }));
    own.handshakes.set(handshake, null);
    this.#count += 1;

    const nowMs = this.#clock.monotonicMs();
    let largest: Source | undefined;
    for (const [address, source] of this.#sources) {
      const { size } = source.handshakes;
      // Keep an address until its budget has refilled, so that reconnecting does not reset it.
      if (size === 0 && source.budget.isFull(nowMs)) this.#sources.delete(address);
      if (size > (largest?.handshakes.size ?? 0)) largest = source;
    }
    if (this.#count <= this.#maxHandshakes || largest === undefined) return;
    // On a tie, evict from the new connection's address, unless this is its only handshake.
    if (own.handshakes.size > 1 && own.handshakes.size === largest.handshakes.size) largest = own;
    const [oldest] = largest.handshakes.keys();
    if (oldest === undefined) return;
    this.remove(oldest);
    oldest.evict();
  }

  /** Stops tracking a handshake that has ended. Does nothing if it is not tracked. */
  remove(handshake: Handshake): void {
    if (this.#sources.get(handshake.source)?.handshakes.delete(handshake)) this.#count -= 1;
    if (this.#count === 0) this.#timer?.cancel();
  }

  /** Aborts the handshakes in progress. */
  abortAll(): void {
    for (const { handshakes } of this.#sources.values()) {
      for (const handshake of handshakes.keys()) {
        this.remove(handshake);
        handshake.abort();
      }
    }
  }

  /** Schedules a turn. Call this when a handshake has received input. */
  wake(): void {
    if (this.#isTurnPending) return;
    this.#isTurnPending = true;
    this.#clock.afterIO(() => {
      this.#isTurnPending = false;
      this.#runTurn();
    });
  }

  #runTurn(): void {
    this.#timer?.cancel();
    const startMs = this.#clock.monotonicMs();
    for (let next = this.#next(); next !== undefined; next = this.#next()) {
      const nowMs = this.#clock.monotonicMs();
      const waitMs = Math.max(this.#budget.availableAtMs, next.source.budget.availableAtMs) - nowMs;
      if (waitMs > 0) {
        this.#timer = this.#clock.setTimer(waitMs, () => this.wake());
        return;
      }
      if (nowMs - startMs >= TURN_BUDGET_MS) {
        this.wake();
        return;
      }
      this.#prefersStarted = !next.isStarted || !this.#prefersStarted;
      this.#step(next.source, next.handshake, nowMs);
    }
  }

  /**
   * Returns a started handshake whose address has budget left, so that it finishes before its client
   * gives up. Otherwise returns the next handshake of the address with the most budget left.
   * Started handshakes never go first twice in a row, or a few addresses could keep all others out.
   */
  #next(): Candidate | undefined {
    const nowMs = this.#clock.monotonicMs();
    let next: Candidate | undefined;
    for (const source of this.#sources.values()) {
      const candidate = candidateOf(source);
      if (candidate === undefined) continue;
      const { availableAtMs } = source.budget;
      if (this.#prefersStarted && candidate.isStarted && availableAtMs <= nowMs) return candidate;
      if (next === undefined || availableAtMs < next.source.budget.availableAtMs) next = candidate;
    }
    return next;
  }

  #step(source: Source, handshake: Handshake, startMs: number): void {
    const earlierMs = source.handshakes.get(handshake) ?? 0;
    const startCpuMs = this.#clock.cpuMs();
    const isAuthenticated = handshake.step();
    // Cap the cost at the CPU time used. Charging for a process pause would lock members out.
    const costMs = Math.min(
      this.#clock.monotonicMs() - startMs,
      this.#clock.cpuMs() - startCpuMs + CPU_TICK_MS,
    );
    this.#budget.spend(costMs, startMs);
    if (isAuthenticated) {
      // Refund a successful handshake: many members can share an address, such as a proxy's.
      source.budget.refund(earlierMs);
      this.remove(handshake);
      return;
    }
    source.budget.spend(costMs, startMs);
    if (source.handshakes.has(handshake)) source.handshakes.set(handshake, earlierMs + costMs);
  }
}
