import type { Clock } from '../../../../internal/time/clock.ts';
import { SLICE_MS } from '../../../../internal/time/time-slicer.ts';
import { hasCode } from '../../../../raft/errors.ts';
import type { SimNode } from '../../../../testing/sim/world/sim-node.ts';

/** The situations that a search should reach. */
export const threadEvents = [
  'several batches in flight',
  'slow command',
  'call while commands wait',
  'slow command while calls wait',
  'snapshot in the thread',
  'restore in the thread',
  'restore while calls wait',
  'crash with a batch in flight',
  'graceful shutdown',
  'uncaught error',
  'commands are dropped',
  'FSM is closed',
] as const;

/** One of {@link threadEvents}. */
export type ThreadEvent = (typeof threadEvents)[number];

/** How long a call takes. */
export const CALL_MS = 1;
/** The least time that a slow command takes. */
export const SLOW_COMMAND_MS = SLICE_MS + 1;

/**
 * Checks when the FSM in one simulated thread is called. How much of its turn a lane has used is
 * measured in work instead of time, because the process can be paused.
 */
export class ThreadMonitor {
  readonly record: (event: ThreadEvent) => void;
  readonly #node: SimNode;
  readonly #clock: Clock;
  /** The requests that have reached the thread, and that it has not answered. */
  #openBatches = 0;
  #openCalls = 0;
  /** The work that one side has started while the other side has waited without progress. */
  #callsInARow = 0;
  #slowCommandsInARow = 0;
  /** The lane that was active last, and the longest turn that it may be entitled to. */
  #turn = { lane: 'commands', limitMs: SLICE_MS };
  #lastStartMs: number;
  #running: string | null = null;
  #isStopping = false;
  #isClosed = false;

  constructor(node: SimNode, clock: Clock, record: (event: ThreadEvent) => void) {
    this.#node = node;
    this.#clock = clock;
    this.#lastStartMs = clock.monotonicMs();
    this.record = record;
  }

  /** Follows a batch from its arrival in the thread to its response. */
  async watchBatch<T>(run: () => Promise<T>): Promise<T> {
    this.#openBatches += 1;
    if (this.#openBatches === 2) this.record('several batches in flight');
    try {
      return await run();
    } catch (error) {
      if (hasCode(error, 'ERR_RAFT_SHUTDOWN')) this.record('commands are dropped');
      throw error;
    } finally {
      this.#openBatches -= 1;
      this.#noteTurn('commands');
      this.#callsInARow = 0;
    }
  }

  /** Follows a call from its arrival in the thread to its response. */
  async watchCall<T>(run: () => Promise<T>): Promise<T> {
    this.#openCalls += 1;
    try {
      return await run();
    } finally {
      this.#openCalls -= 1;
    }
  }

  /** Runs a method of the FSM, which must have the FSM to itself. */
  async exclusively<T>(method: string, run: () => T | Promise<T>): Promise<T> {
    if (this.#isClosed) this.violated('threads-stop', `runs ${method} after close()`);
    if (this.#running !== null) {
      this.#node.world.checker.overlapped(this.#node, method, this.#running);
    }
    this.#running = method;
    try {
      return await run();
    } finally {
      this.#running = null;
    }
  }

  /** @param isSlow true if the command takes longer than a time slice */
  commandStarts(isSlow: boolean): void {
    if (this.#isStopping) this.violated('threads-stop', 'starts a command that it should drop');
    this.#taskStarts('commands');
    this.#callsInARow = 0;
    if (!isSlow) return;
    this.record('slow command');
    if (this.#openCalls === 0) return;
    this.record('slow command while calls wait');
    if (this.#slowCommandsInARow * SLOW_COMMAND_MS > this.#turn.limitMs) {
      this.violated('threads-take-turns', 'starves its calls');
    }
    this.#slowCommandsInARow += 1;
  }

  snapshotStarts(): void {
    this.#taskStarts('commands');
  }

  callStarts(): void {
    this.#taskStarts('calls');
    this.#slowCommandsInARow = 0;
    if (this.#openBatches === 0) return;
    if (this.#callsInARow === 0) this.record('call while commands wait');
    if (this.#callsInARow * CALL_MS > this.#turn.limitMs) {
      this.violated('threads-take-turns', 'starves its commands');
    }
    this.#callsInARow += 1;
  }

  #taskStarts(lane: 'commands' | 'calls'): void {
    this.#noteTurn(lane);
    this.#lastStartMs = this.#clock.monotonicMs();
  }

  /** A new turn may exceed one slice by at most the time since the other lane's last task began. */
  #noteTurn(lane: 'commands' | 'calls'): void {
    if (lane === this.#turn.lane) return;
    this.#turn = { lane, limitMs: SLICE_MS + this.#clock.monotonicMs() - this.#lastStartMs };
  }

  restoreArrives(): void {
    this.record('restore in the thread');
    if (this.#openCalls > 0) this.record('restore while calls wait');
  }

  /** Records that the thread has learned of a shutdown or an uncaught error. */
  stopping(): void {
    this.#isStopping = true;
  }

  closed(): void {
    if (!this.#isStopping) this.violated('threads-stop', 'closes a thread that it has not stopped');
    this.#isClosed = true;
    this.record('FSM is closed');
  }

  /** Checks a node whose shutdown has finished. */
  shutDown(): void {
    if (!this.#isClosed) this.violated('threads-stop', 'has shut down without closing its FSM');
  }

  /** Records that the process has died, and the thread with it. */
  killed(): void {
    if (this.#openBatches > 0) this.record('crash with a batch in flight');
  }

  violated(invariant: string, message: string): void {
    this.#node.world.checker.violated(invariant, `${this.#node.id} ${message}`);
  }
}
