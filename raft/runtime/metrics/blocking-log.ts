import type { Logger } from '../../../internal/log/logger.ts';
import { RateLimitedLogger } from '../../../internal/log/rate-limit.ts';

/** The warning about an FSM call that blocked the thread. */
export const FSM_BLOCKED =
  'the event loop was blocked by the state machine, which can cause an election: ' +
  'see docs/guides/worker-threads.md';
const LINES_PER_MINUTE = 5;

/** A call to the FSM, as the warning describes it. */
export interface FsmCall {
  readonly method: 'apply' | 'applyBatch' | 'storeConfiguration' | 'restore';
  /** The index of the entry, the first entry of the batch, or the snapshot. */
  readonly index: number;
  readonly 'last-index'?: number;
}

/** Warns about FSM calls that block the thread for long enough to endanger the leader lease. */
export class BlockingLog {
  readonly #log: RateLimitedLogger;
  readonly #limitMs: number;

  constructor(logger: Logger, leaseMs: number) {
    this.#log = new RateLimitedLogger(logger, LINES_PER_MINUTE);
    this.#limitMs = leaseMs / 2;
  }

  isTooLong(blockedMs: number): boolean {
    return blockedMs >= this.#limitMs;
  }

  warn(call: FsmCall, blockedMs: number, nowMs: number): void {
    const fields = { ...call, 'duration-ms': Math.round(blockedMs) };
    this.#log.write('warn', call.method, nowMs, fields, FSM_BLOCKED);
  }
}
