import { DeadlineTimer } from '../../../internal/time/deadline-timer.ts';
import type { TimerRequest } from '../../core/shared/effect.ts';
import type { TimerName } from '../../core/shared/timers.ts';
import type { NodeContext } from '../shared/context.ts';

/**
 * The timers that the core sets. Peer and lease timers are handled immediately; the others are
 * queued for the main loop. A timer starts as soon as its handler returns, without waiting for the
 * handler's writes, so that a slow disk cannot delay an election.
 */
export class NodeTimers {
  readonly #context: NodeContext;
  /** Timers by owner and name. The owner is a peer, or `this` for node-wide timers. */
  readonly #timers = new WeakMap<object, Map<string, DeadlineTimer>>();
  /** Timers that were set and have not fired. */
  readonly #running = new Set<DeadlineTimer>();
  /** Timers that fired and are in the inbox of the main loop. */
  readonly #fired = new Set<TimerName>();
  #isClosed = false;

  constructor(context: NodeContext) {
    this.#context = context;
  }

  /** Sets or cancels a timer for the core. */
  request(request: TimerRequest): void {
    if (this.#isClosed) return;
    const { delayMs } = request;
    const timer = this.#timerOf(request);
    if (!('peer' in request)) this.#fired.delete(request.timer);
    if (delayMs === null) {
      timer.cancel();
      this.#running.delete(timer);
    } else {
      timer.set(delayMs);
      this.#running.add(timer);
    }
  }

  /** True if `timer` fired and was neither set nor canceled since. Call once per firing. */
  consumeFired(timer: TimerName): boolean {
    return this.#fired.delete(timer);
  }

  /** Cancels all timers; none can be set afterward. */
  close(): void {
    this.#isClosed = true;
    for (const timer of this.#running) timer.cancel();
    this.#running.clear();
  }

  #timerOf(request: TimerRequest): DeadlineTimer {
    const owner = 'peer' in request ? request.peer : this;
    const timers = this.#timers.get(owner) ?? new Map<string, DeadlineTimer>();
    const known = timers.get(request.timer);
    if (known !== undefined) return known;
    this.#timers.set(owner, timers);
    const timer = new DeadlineTimer(this.#context.clock, (lateMs) => {
      this.#running.delete(timer);
      this.#onExpired(request, lateMs);
    });
    timers.set(request.timer, timer);
    return timer;
  }

  #onExpired(request: TimerRequest, lateMs: number): void {
    this.#context.telemetry.delays.timerExpired(lateMs);
    if ('peer' in request) {
      const { peer, timer } = request;
      this.#context.stepPeer({ kind: 'peerTimer', peer, timer });
    } else if (request.timer === 'lease') {
      const { leadership } = this.#context.node;
      const nowMs = this.#context.clock.monotonicMs();
      if (leadership) this.#context.stepPeer({ kind: 'leaseTimer', leadership, nowMs, lateMs });
    } else {
      this.#fired.add(request.timer);
      this.#context.post({ kind: 'timer', timer: request.timer });
    }
  }
}
