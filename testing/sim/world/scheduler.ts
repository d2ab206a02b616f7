import { RingBuffer } from '../../../internal/ring-buffer.ts';
import { type Clock, clampDelayMs, type TimerHandle } from '../../../internal/time/clock.ts';
import { realImmediate } from '../../../internal/time/immediate.ts';
import { Timestamp } from '../../../internal/time/timestamp.ts';
import { EventQueue, type QueuedEvent } from './event-queue.ts';

/** The wall-clock time at virtual time 0. */
const WALL_START_SECONDS = 1_700_000_000;

/** A callback scheduled in virtual time. */
export class SimEvent implements QueuedEvent, TimerHandle {
  atMs: number;
  readonly phase: 0 | 1;
  order: number;
  /** The process that runs the event; `null` for the simulator's own events. */
  readonly process: SimProcess | null;
  /** When a paused process resumes, overdue timers fire before pending I/O is delivered. */
  readonly isTimer: boolean;
  /** The callback; `null` once it has run or been canceled. */
  run: (() => void) | null;

  constructor(
    atMs: number,
    phase: 0 | 1,
    order: number,
    process: SimProcess | null,
    isTimer: boolean,
    run: () => void,
  ) {
    this.atMs = atMs;
    this.phase = phase;
    this.order = order;
    this.process = process;
    this.isTimer = isTimer;
    this.run = run;
  }

  cancel(): void {
    this.run = null;
  }
}

/**
 * Calls `next` in a new macrotask, after all pending microtasks. This is the simulation's only use
 * of the real event loop. Consecutive calls run back to back, with only microtasks in between.
 */
const nextTurn = realImmediate;

/** Turns are scheduled in batches, since an event loop iteration costs more than most turns. */
const TURNS_PER_BATCH = 64;

/** After this many `nextTurn` callbacks at one virtual instant, further ones take a millisecond. */
const TURNS_PER_INSTANT = 8;

/**
 * Runs all nodes' events from a single queue in virtual time. Events run one at a time, and
 * microtasks are drained after each. Time advances only between events.
 */
export class Scheduler {
  #nowMs = 0;
  #order = 0;
  #eventsRun = 0;
  #activeRuns = 0;
  readonly #queue = new EventQueue<SimEvent>();
  readonly #afterEvent: (() => void) | null;

  /**
   * @param afterEvent called after each event's microtasks, before the event loop runs anything
   *   else
   */
  constructor(afterEvent: (() => void) | null = null) {
    this.#afterEvent = afterEvent;
  }

  /** Milliseconds since the simulation began. */
  get nowMs(): number {
    return this.#nowMs;
  }

  /** True while {@link Scheduler.run} is in progress. */
  get isRunning(): boolean {
    return this.#activeRuns > 0;
  }

  /** How many events have run. */
  get eventsRun(): number {
    return this.#eventsRun;
  }

  /**
   * Schedules `run` after `delayMs` (0 or more) of virtual time. If a `process` is given, the event
   * is dropped if the process has died, and deferred while it is paused.
   */
  schedule(delayMs: number, run: () => void, process: SimProcess | null = null): TimerHandle {
    return this.#enqueue(delayMs, run, process, false, 0);
  }

  /** Schedules a process's timer. */
  scheduleTimer(delayMs: number, run: () => void, process: SimProcess): TimerHandle {
    return this.#enqueue(delayMs, run, process, true, 0);
  }

  /** Runs `run` now, after everything else that is due now. */
  scheduleLast(run: () => void, process: SimProcess): TimerHandle {
    return this.#enqueue(0, run, process, false, 1);
  }

  /** Requeues deferred events to run now, in the given order. */
  reschedule(held: readonly SimEvent[]): void {
    for (const event of held) {
      this.#order += 1;
      event.atMs = this.#nowMs;
      event.order = this.#order;
      this.#queue.push(event);
    }
  }

  /**
   * Runs events until `isDone` holds (returns true) or virtual time reaches `untilMs` (false).
   *
   * @param stepped called after each process event
   */
  run(
    isDone: () => boolean,
    untilMs: number,
    stepped: (process: SimProcess) => void,
  ): Promise<boolean> {
    return new Promise((resolve, reject) => {
      let ran: SimEvent | null = null;
      let turnsLeft = 0;
      let hasEnded = false;
      this.#activeRuns += 1;
      const schedule = (): void => {
        for (turnsLeft = 0; turnsLeft < TURNS_PER_BATCH; turnsLeft += 1) {
          nextTurn(turn);
          if (this.#afterEvent !== null) nextTurn(this.#afterEvent);
        }
      };
      const turn = (): void => {
        if (hasEnded) return;
        turnsLeft -= 1;
        try {
          if (ran?.process) stepped(ran.process);
          ran = this.#runNext(isDone, untilMs);
          hasEnded = ran === null;
        } catch (error) {
          hasEnded = true;
          this.#activeRuns -= 1;
          this.#afterEvent?.();
          reject(error);
          return;
        }
        if (hasEnded) {
          this.#activeRuns -= 1;
          resolve(isDone());
        } else if (turnsLeft === 0) schedule();
      };
      schedule();
    });
  }

  #enqueue(
    delayMs: number,
    run: () => void,
    process: SimProcess | null,
    isTimer: boolean,
    phase: 0 | 1,
  ): TimerHandle {
    this.#order += 1;
    const atMs = this.#nowMs + delayMs;
    const event = new SimEvent(atMs, phase, this.#order, process, isTimer, run);
    this.#queue.push(event);
    return event;
  }

  /**
   * Runs events through the next process event and returns it, or `null` if there is none.
   * Simulator events resolve no promises, so they do not need their own turn.
   */
  #runNext(isDone: () => boolean, untilMs: number): SimEvent | null {
    for (;;) {
      if (isDone()) return null;
      const event = this.#next(untilMs);
      if (event === null) return null;
      this.#eventsRun += 1;
      const { run, process } = event;
      event.run = null;
      run?.();
      if (process !== null) return event;
    }
  }

  /** Dequeues the next runnable event and advances time to it. */
  #next(untilMs: number): SimEvent | null {
    for (;;) {
      const event = this.#queue.peek();
      if (event === undefined || event.atMs > untilMs) {
        this.#nowMs = untilMs;
        return null;
      }
      this.#queue.pop();
      this.#nowMs = event.atMs;
      if (event.run === null || event.process?.isAlive === false) continue;
      if (event.process?.isPaused === true) event.process.hold(event);
      else return event;
    }
  }
}

/**
 * One incarnation of a node's process, and its clock. It can be paused (as with SIGSTOP, which
 * defers timers and I/O) or killed.
 */
export class SimProcess implements Clock {
  /** The name shown in traces. */
  readonly name: string;
  readonly #scheduler: Scheduler;
  readonly #clockOffsetMs: number;
  #alive = true;
  #paused = false;
  #isBlocked = false;
  #held: SimEvent[] = [];
  #resumedMs = 0;
  /** The last virtual instant at which `nextTurn` callbacks ran, and how many did. */
  #turns = { atMs: 0, count: 0 };
  /** Waiting `nextTurn` callbacks. They run in order, even if only some of them take time. */
  readonly #turnCallbacks = new RingBuffer<() => void>();
  /** The total wall-clock adjustment, in milliseconds. */
  #wallJumpMs = 0;
  /** Called when the process is paused, resumed or killed. */
  watcher: ((what: 'paused' | 'resumed' | 'ended') => void) | null = null;

  /** @param clockOffsetMs the monotonic clock's value at virtual time 0 */
  constructor(scheduler: Scheduler, name: string, clockOffsetMs = 0) {
    this.#scheduler = scheduler;
    this.name = name;
    this.#clockOffsetMs = clockOffsetMs;
  }

  /** False once the process has been killed. */
  get isAlive(): boolean {
    return this.#alive;
  }

  /** Whether the process is paused. */
  get isPaused(): boolean {
    return this.#paused;
  }

  /** When the process last resumed from a pause, in virtual milliseconds; 0 if never. */
  get resumedMs(): number {
    return this.#resumedMs;
  }

  /** True while code of this process can run. */
  get isRunning(): boolean {
    return this.#alive && !this.#paused;
  }

  monotonicMs(): number {
    return this.#scheduler.nowMs + this.#clockOffsetMs;
  }

  wallTime(): Timestamp {
    const ms = this.#scheduler.nowMs + this.#wallJumpMs;
    const seconds = Math.floor(ms / 1000);
    return new Timestamp(WALL_START_SECONDS + seconds, Math.floor((ms - seconds * 1000) * 1e6));
  }

  setTimer(delayMs: number, fire: () => void): TimerHandle {
    return this.#scheduler.scheduleTimer(clampDelayMs(delayMs), fire, this);
  }

  afterIO(resume: () => void): void {
    this.#scheduler.scheduleLast(resume, this);
  }

  /**
   * Like `afterIO`, but a long chain of turns takes time, as it does in reality. Otherwise a retry
   * loop would stop the clock. Uses the real event loop while nothing runs the scheduler.
   */
  nextTurn(resume: () => void): void {
    if (!this.#scheduler.isRunning) return nextTurn(resume);
    const { atMs, count } = this.#turns;
    const run = (): void => {
      const { nowMs } = this.#scheduler;
      if (this.#turns.atMs !== nowMs) this.#turns = { atMs: nowMs, count: 0 };
      this.#turns.count += 1;
      this.#turnCallbacks.shift()?.();
    };
    this.#turnCallbacks.push(resume);
    if (atMs === this.#scheduler.nowMs && count >= TURNS_PER_INSTANT) this.setTimer(1, run);
    else this.afterIO(run);
  }

  /** Delivers an I/O event to this process after `delayMs`. */
  deliver(delayMs: number, run: () => void): TimerHandle {
    return this.#scheduler.schedule(delayMs, run, this);
  }

  /** Resolves after `delayMs`, or never if the process dies first. */
  sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => this.deliver(delayMs, resolve));
  }

  /** Defers an event until the process resumes. */
  hold(event: SimEvent): void {
    this.#held.push(event);
  }

  /** Steps the wall clock without affecting the monotonic clock. */
  jump(ms: number): void {
    this.#wallJumpMs += ms;
  }

  /** Pauses the process, like SIGSTOP. */
  pause(): void {
    if (!this.isRunning) return;
    this.#paused = true;
    this.watcher?.('paused');
  }

  /**
   * Blocks the event loop for `ms`, as synchronous code does. Unlike a pause, a block cannot be
   * ended early, and the caller continues before any overdue timer fires.
   */
  block(ms: number): Promise<void> {
    this.pause();
    this.#isBlocked = true;
    return new Promise((resolve) => {
      this.#scheduler.schedule(ms, () => {
        this.#isBlocked = false;
        this.#held.unshift(new SimEvent(0, 0, 0, this, true, resolve));
        this.resume();
      });
    });
  }

  /** Resumes the process. As in Node's event loop, overdue timers fire before pending I/O. */
  resume(): void {
    if (!this.#paused || !this.#alive || this.#isBlocked) return;
    this.#paused = false;
    this.watcher?.('resumed');
    this.#resumedMs = this.#scheduler.nowMs;
    const held = this.#held;
    this.#held = [];
    this.#scheduler.reschedule(held.filter((event) => event.isTimer));
    this.#scheduler.reschedule(held.filter((event) => !event.isTimer));
  }

  /** Kills the process and discards its pending events. */
  kill(): void {
    this.#alive = false;
    this.#held = [];
    this.watcher?.('ended');
  }
}
