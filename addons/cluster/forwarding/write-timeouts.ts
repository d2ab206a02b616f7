import type { Clock, TimerHandle } from '../../../internal/time/clock.ts';
import type { Write } from './write.ts';

/** The fraction of its timeout by which a write may expire late. */
const SLACK = 0.002;

/** The writes that share a timer. */
interface Group {
  readonly timeoutMs: number;
  /** When it stops taking writes. */
  readonly untilMs: number;
  readonly timer: TimerHandle;
  /** A write that has ended leaves a gap, or it would keep its response in memory. */
  readonly writes: (Write | null)[];
  readonly leave: (slot: number) => void;
  unfinished: number;
}

/** Expires writes. Those that begin close together share a timer, to keep a write cheap. */
export class WriteTimeouts {
  readonly #clock: Clock;
  readonly #expire: (writes: readonly Write[], timeoutMs: number) => void;
  /** Keeps its timer even while it is empty, for the next writes. */
  #open: Group | null = null;

  constructor(clock: Clock, expire: (writes: readonly Write[], timeoutMs: number) => void) {
    this.#clock = clock;
    this.#expire = expire;
  }

  /** Expires `write` after `timeoutMs`, unless it has ended by then. */
  watch(write: Write, timeoutMs: number): void {
    const nowMs = this.#clock.monotonicMs();
    let group = this.#open;
    if (group?.timeoutMs !== timeoutMs || nowMs >= group.untilMs) {
      group = this.#begin(timeoutMs, nowMs);
    }
    write.slot = group.writes.push(write) - 1;
    group.unfinished += 1;
    write.onEnd = group.leave;
  }

  /** Leaves no timer running once the watched writes have ended. */
  release(): void {
    if (this.#open?.unfinished === 0) this.#open.timer.cancel();
    this.#open = null;
  }

  #begin(timeoutMs: number, nowMs: number): Group {
    this.release();
    const slackMs = Math.ceil(SLACK * timeoutMs);
    const writes: Group['writes'] = [];
    const timer = this.#clock.setTimer(timeoutMs + slackMs, () => {
      if (this.#open === group) this.#open = null;
      this.#expire(
        writes.filter((write) => write !== null),
        timeoutMs,
      );
    });
    const leave = (slot: number): void => {
      writes[slot] = null;
      group.unfinished -= 1;
      if (group.unfinished > 0) return;
      writes.length = 0;
      if (this.#open !== group) timer.cancel();
    };
    const group = { timeoutMs, untilMs: nowMs + slackMs, timer, writes, leave, unfinished: 0 };
    this.#open = group;
    return group;
  }
}
