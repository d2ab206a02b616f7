import type { Clock, TimerHandle } from '../../internal/time/clock.ts';
import { ClusterClock, MAX_TICK_MS, type Tick } from './cluster-clock.ts';

/** A state machine in which things end by themselves. */
export interface TimedMachine {
  readonly time: ClusterClock;
  /** True while there is something that will end. */
  readonly hasDeadlines: boolean;
}

/** True for a state machine that wants to know the time. */
export function isTimed(machine: object): machine is TimedMachine {
  return 'time' in machine && machine.time instanceof ClusterClock;
}

/** What a {@link Ticker} needs. */
export interface TickerOptions {
  readonly machine: TimedMachine;
  readonly clock: Clock;
  /** Has a tick applied by the state machine on all replicas. */
  readonly apply: (tick: Tick, timeoutMs: number) => Promise<unknown>;
  /** True while this replica leads: it counts the time. */
  readonly leads: () => boolean;
}

const EVERY_MS = 250;

/** While this replica leads, counts the time for a state machine. */
export class Ticker {
  readonly #options: TickerOptions;
  #timer: TimerHandle | null = null;
  /** When the last tick was applied here. */
  #tickedMs: number;
  #isClosed = false;

  constructor(options: TickerOptions) {
    this.#options = options;
    this.#tickedMs = options.clock.monotonicMs();
    options.machine.time.onTick = () => {
      this.#tickedMs = options.clock.monotonicMs();
    };
    this.#plan();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #plan(): void {
    if (this.#isClosed) return;
    this.#timer = this.#options.clock.setTimer(EVERY_MS, () => {
      const next = (): void => this.#plan();
      this.#tick().then(next, next);
    });
  }

  async #tick(): Promise<void> {
    const { apply, clock, leads, machine } = this.#options;
    if (!leads() || !machine.hasDeadlines) return;
    const elapsedMs = Math.min(clock.monotonicMs() - this.#tickedMs, MAX_TICK_MS);
    await apply({ tick: machine.time.nextTick, elapsedMs }, MAX_TICK_MS);
  }
}
