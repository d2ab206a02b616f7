import { DeadlineTimer } from '../../../internal/time/deadline-timer.ts';
import type { NodeContext } from '../shared/context.ts';

/**
 * How many times the limit may be raised before the FSM has caught up. Without a maximum, a link that
 * keeps dropping out would lift the backpressure (invariant 14: bound queues and long tasks).
 */
const MAX_RAISES = 3;

/**
 * Limits the committed entries that may wait for the FSM before the main loop blocks.
 *
 * A blocked follower cannot vote, because the vote request waits behind the old leader's pipelined
 * requests, each of which waits for the FSM. When the leader falls silent, the follower therefore
 * raises the limit by one full pipeline. The limit stays raised until the FSM has caught up, or the
 * new leader's first write would wait for all of those requests instead.
 *
 * Without any limit, a new leader would have to apply an unbounded backlog before its first write.
 */
export class BacklogLimit {
  readonly #context: NodeContext;
  #raises = 0;

  constructor(context: NodeContext) {
    this.#context = context;
  }

  /** The current limit, in entries. */
  get entries(): number {
    const { limits, config } = this.#context.dependencies;
    return (limits.fsmBatches + this.#raises * limits.pipelinedRequests) * config.maxAppendEntries;
  }

  /** Returns to the normal limit. Call when the FSM has no backlog. */
  reset(): void {
    this.#raises = 0;
    this.#context.node.isFsmBehind = false;
  }

  /** Waits for `applied`, unless the leader falls silent first and the limit can be raised. */
  untilRoom(applied: Promise<void>): Promise<void> {
    const { clock, node } = this.#context;
    if (node.leadership !== null || this.#raises === MAX_RAISES) return applied;
    const startMs = clock.monotonicMs();
    const leftMs = (): number =>
      (node.lastContactMs ?? startMs) + node.config.heartbeatTimeoutMs - clock.monotonicMs();
    return new Promise((resolve, reject) => {
      const timer = new DeadlineTimer(clock, () => {
        if (leftMs() > 0) return timer.set(leftMs());
        this.#raises += 1;
        node.isFsmBehind = true;
        resolve();
      });
      timer.set(Math.max(leftMs(), 0));
      applied.finally(() => timer.cancel()).then(resolve, reject);
    });
  }
}
