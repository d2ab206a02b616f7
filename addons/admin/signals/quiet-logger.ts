import type { LogFields, Logger } from '../../../internal/log/logger.ts';
import { RateLimitedLogger } from '../../../internal/log/rate-limit.ts';
import type { Clock } from '../../../internal/time/clock.ts';
import { COMPETING_PRE_VOTE, FSM_BLOCKED, STALE_PRE_VOTE } from '../../../raft/internal.ts';
import type { ChangeLogger } from './change-logger.ts';

// The literals below are hashicorp/raft's messages, which never change. Import any other message.

function rejections(...reasons: readonly string[]): string[] {
  return reasons.flatMap((reason) => [
    `rejecting vote request since ${reason}`,
    `rejecting pre-vote request since ${reason}`,
  ]);
}

/** Messages that repeat while a server is down, and also occur during a normal startup. */
const REPEATING = new Set([
  'failed to heartbeat to',
  'failed to appendEntries to',
  'failed to pipeline appendEntries',
  'failed to start pipeline replication to',
  'failed to contact',
  'failed to make requestVote RPC',
  'failed to get previous log',
  'appendEntries rejected, sending older logs',
  'heartbeat timeout reached, starting election',
  'Election timeout reached, restarting election',
  'no known peers, aborting election',
  'duplicate requestVote for same term',
  'ignoring installSnapshot request with older term than current term',
  ...rejections('we have a leader', 'our last term is greater', 'our last index is greater'),
  STALE_PRE_VOTE,
  COMPETING_PRE_VOTE,
]);
/** Election messages, which repeat as long as there is no quorum. */
const ELECTION = new Set([
  'entering candidate state',
  'calculated votes needed',
  'asking for pre-vote',
  'asking for vote',
  'pre-voting for self',
  'voting for self',
  'pre-vote received',
  'pre-vote granted',
  'pre-vote denied',
  'pre-vote denied: found newer term, falling back to follower',
  'pre-vote successful, starting election',
  'pre-vote campaign failed, waiting for election timeout',
  'vote granted',
  'duplicate requestVote from',
  'target does not support pre-vote RPC, treating as granted',
  'received a requestPreVote with a newer term, grant the pre-vote',
  'lost leadership because received a requestVote with a newer term',
  ...rejections('node is not in configuration', 'node is not a voter'),
]);

/**
 * Limits hashicorp/raft's repetitive messages to one per minute per peer, and downgrades them to
 * INFO during startup. This lets the Raft core log every event without keeping rate-limit state.
 */
export class QuietLogger implements Logger {
  readonly trace = this.#methodFor('trace');
  readonly debug = this.#methodFor('debug');
  readonly info = this.#methodFor('info');
  readonly warn = this.#methodFor('warn');
  readonly error = this.#methodFor('error');
  readonly #log: Logger;
  readonly #limited: RateLimitedLogger;
  readonly #clock: Clock;
  readonly #changes: ChangeLogger;
  readonly #onFsmBlocked: (blockedMs: number) => void;

  /** @param onFsmBlocked called when the node reports that its FSM blocked the event loop */
  constructor(
    log: Logger,
    clock: Clock,
    changes: ChangeLogger,
    onFsmBlocked = (_blockedMs: number) => {},
  ) {
    this.#onFsmBlocked = onFsmBlocked;
    this.#log = log;
    this.#limited = new RateLimitedLogger(log);
    this.#clock = clock;
    this.#changes = changes;
  }

  #methodFor(level: keyof Logger) {
    return (fields: LogFields, message: string): void => this.#write(level, fields, message);
  }

  #write(level: keyof Logger, fields: LogFields, message: string): void {
    if (message === FSM_BLOCKED) this.#onFsmBlocked(Number(fields['duration-ms']));
    const isRepeating =
      REPEATING.has(message) || (this.#changes.isLeaderless && ELECTION.has(message));
    if (!isRepeating) return this.#log[level](fields, message);
    const isProblem = level === 'warn' || level === 'error';
    const nowMs = this.#clock.monotonicMs();
    const shown = isProblem && this.#changes.isStarting(nowMs) ? 'info' : level;
    const peer = fields['peer'] ?? fields['target'] ?? fields['server-id'] ?? fields['from'] ?? '';
    this.#limited.write(shown, `${shown} ${message} ${peer}`, nowMs, fields, message);
  }
}
