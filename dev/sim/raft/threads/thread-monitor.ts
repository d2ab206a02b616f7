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
/** The calls that fit into one turn, plus one for rounding. */
const MAX_CALLS_PER_TURN = SLICE_MS / CALL_MS + 1;

/**
 * Checks when the FSM in one simulated thread is called. Fairness is measured in work instead of
 * time, because the process can be paused.
 */
export class ThreadMonitor {
  readonly record: (event: ThreadEvent) => void;
  readonly #node: SimNode;
  /** The requests that have reached the thread, and that it has not answered. */
  #openBatches = 0;
  #openCalls = 0;
  /** The work that one side has started while the other side has waited without progress. */
  #callsInARow = 0;
  #slowCommandsInARow = 0;
  #running: string | null = null;
  #isStopping = false;
  #isClosed = false;

  constructor(node: SimNode, record: (event: ThreadEvent) => void) {
    this.#node = node;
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

  /** @param isSlow true if the command takes longer than a turn */
  commandStarts(isSlow: boolean): void {
    if (this.#isStopping) this.violated('threads-stop', 'starts a command that it should drop');
    this.#callsInARow = 0;
    if (!isSlow) return;
    this.record('slow command');
    if (this.#openCalls === 0) return;
    this.record('slow command while calls wait');
    this.#slowCommandsInARow += 1;
    if (this.#slowCommandsInARow > 1) this.violated('threads-take-turns', 'starves its calls');
  }

  callStarts(): void {
    this.#slowCommandsInARow = 0;
    if (this.#openBatches === 0) return;
    if (this.#callsInARow === 0) this.record('call while commands wait');
    this.#callsInARow += 1;
    if (this.#callsInARow > MAX_CALLS_PER_TURN) {
      this.violated('threads-take-turns', 'starves its commands');
    }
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
