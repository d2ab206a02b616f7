import { RingBuffer } from '../internal/ring-buffer.ts';
import type { Clock } from '../internal/time/clock.ts';
import { SLICE_MS, TimeSlices } from '../internal/time/time-slicer.ts';

/** Tasks that run in their order of arrival. A task never rejects. */
type Lane = RingBuffer<() => Promise<void>>;

/** Tasks that all finish before any task of the next phase starts. */
class Phase {
  readonly commands: Lane = new RingBuffer();
  readonly calls: Lane = new RingBuffer();
  next: Phase | null = null;
}

/**
 * Gives tasks exclusive access to an FSM. Commands and calls wait in separate lanes, which take
 * turns, so that a backlog in one lane does not starve the other. A turn lasts one time slice, plus
 * the time by which the other lane has just overrun its own turn.
 *
 * Two backlogs thus share the time equally. Matching the whole previous turn would let the turns
 * grow without bound. An empty lane forfeits its turn, so the thread never idles while work waits.
 */
export class TurnQueue {
  readonly #clock: Clock;
  readonly #slices: TimeSlices;
  #current = new Phase();
  #newest = this.#current;
  #isRunning = false;
  /** Infinite while the queue is idle, because idle time is not an overrun. */
  #turnEndMs = Number.POSITIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#slices = new TimeSlices(clock);
  }

  /** True if the running task should call {@link pause}. */
  get isPauseDue(): boolean {
    const nowMs = this.#clock.monotonicMs();
    return this.#slices.isDueAt(nowMs) || nowMs >= this.#turnEndMs;
  }

  get #isTurnOver(): boolean {
    return this.#clock.monotonicMs() >= this.#turnEndMs;
  }

  /** Runs `work` after the earlier tasks of its lane. */
  run<T>(lane: 'commands' | 'calls', work: () => Promise<T>): Promise<T> {
    return this.#enqueue(this.#newest[lane], work);
  }

  /** Runs `work` after all earlier tasks, and before all later ones. */
  runInOrder<T>(work: () => Promise<T>): Promise<T> {
    const own = this.#addPhase();
    this.#addPhase();
    return this.#enqueue(own.commands, work);
  }

  /** Pauses a task of the command lane for the event loop and, if its turn is over, for the calls. */
  async pause(): Promise<void> {
    await this.#slices.next();
    if (!this.#isTurnOver) return;
    await this.#takeTurn(this.#current.calls);
    this.#startTurn();
  }

  #addPhase(): Phase {
    this.#newest.next = new Phase();
    this.#newest = this.#newest.next;
    return this.#newest;
  }

  #enqueue<T>(lane: Lane, work: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      lane.push(() => work().then(resolve, reject));
      if (!this.#isRunning) void this.#drain();
    });
  }

  async #drain(): Promise<void> {
    this.#isRunning = true;
    for (let phase: Phase | null = this.#current; phase !== null; phase = phase.next) {
      this.#current = phase;
      while (phase.commands.length + phase.calls.length > 0) {
        await this.#takeTurn(phase.commands);
        await this.#takeTurn(phase.calls);
      }
    }
    this.#isRunning = false;
    this.#turnEndMs = Number.POSITIVE_INFINITY;
  }

  #startTurn(): void {
    const nowMs = this.#clock.monotonicMs();
    const overrunMs = Math.max(nowMs - this.#turnEndMs, 0);
    this.#turnEndMs = nowMs + SLICE_MS + overrunMs;
    this.#slices.restart();
  }

  async #takeTurn(lane: Lane): Promise<void> {
    this.#startTurn();
    for (let task = lane.shift(); task !== undefined; task = lane.shift()) {
      await task();
      // Let the response be sent before the next task, which may block the thread.
      await new Promise<void>((resume) => this.#clock.afterIO(resume));
      if (this.#isTurnOver) return;
    }
  }
}
