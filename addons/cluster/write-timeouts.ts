import type { Clock } from '../../internal/time/clock.ts';
import type { Write } from './write.ts';

/** Writes that begin within this time share a timer, and may expire that much later. */
const GROUP_MS = 1;

interface Group {
  readonly timeoutMs: number;
  readonly untilMs: number;
  readonly writes: Write[];
  readonly leave: () => void;
  unfinished: number;
}

/** Expires writes. A timer for each would add a tenth to the cost of a write on the leader. */
export class WriteTimeouts {
  readonly #clock: Clock;
  readonly #expire: (writes: readonly Write[], timeoutMs: number) => void;
  #newest: Group | null = null;

  constructor(clock: Clock, expire: (writes: readonly Write[], timeoutMs: number) => void) {
    this.#clock = clock;
    this.#expire = expire;
  }

  /** Expires `write` after `timeoutMs`, unless it has ended by then. */
  watch(write: Write, timeoutMs: number): void {
    const nowMs = this.#clock.monotonicMs();
    let group = this.#newest;
    if (group?.timeoutMs !== timeoutMs || nowMs >= group.untilMs) {
      group = this.#begin(timeoutMs, nowMs);
    }
    group.writes.push(write);
    group.unfinished += 1;
    write.onEnd = group.leave;
  }

  #begin(timeoutMs: number, nowMs: number): Group {
    const writes: Write[] = [];
    const timer = this.#clock.setTimer(timeoutMs + GROUP_MS, () => this.#expire(writes, timeoutMs));
    const leave = (): void => {
      group.unfinished -= 1;
      if (group.unfinished > 0) return;
      timer.cancel();
      if (this.#newest === group) this.#newest = null;
    };
    const group = { timeoutMs, untilMs: nowMs + GROUP_MS, writes, leave, unfinished: 0 };
    this.#newest = group;
    return group;
  }
}
