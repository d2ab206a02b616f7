import type { LogFields, Logger } from '../../../internal/log/logger.ts';
import { formatDuration } from '../../../internal/time/duration.ts';

const DEFAULT_THRESHOLD_MS = 100;
/** Fast proposals are logged at most once per interval, since logging each would be costly. */
const DEBUG_INTERVAL_MS = 1000;

/** Monotonic timestamps for each stage of a proposal batch. */
export interface ProposalTimes {
  readonly lastIndex: number;
  /** When the first entry was proposed. Infinity for entries that the leader generates itself. */
  readonly proposedMs: number;
  /** When the leader appended the batch and began writing and replicating it. */
  readonly appendedMs: number;
  /** When the batch became durable on the leader. Infinity until then. */
  readonly storedMs: number;
  /** When the batch was committed. */
  readonly committedMs: number;
}

function rounded(milliseconds: number): string {
  return formatDuration(Math.round(milliseconds * 10) / 10);
}

/**
 * Splits the total latency into stages. The local write and replication overlap, so follower time
 * is counted from the end of the local write. If the batch commits before that, no time is
 * attributed to the disk.
 */
function latencyBreakdown(times: ProposalTimes, appliedMs: number): LogFields {
  const { lastIndex, proposedMs, appendedMs, storedMs, committedMs } = times;
  const diskEndMs = storedMs <= committedMs ? storedMs : appendedMs;
  return {
    index: lastIndex,
    took: rounded(appliedMs - proposedMs),
    queue: rounded(appendedMs - proposedMs),
    disk: rounded(diskEndMs - appendedMs),
    followers: rounded(committedMs - diskEndMs),
    'state-machine': rounded(appliedMs - committedMs),
  };
}

/** Logs a latency breakdown for proposals; see `Config.slowApplyThreshold`. */
export class ProposalLog {
  readonly #logger: Logger;
  readonly #thresholdMs: number;
  #lastWarnMs = Number.NEGATIVE_INFINITY;
  #lastDebugMs = Number.NEGATIVE_INFINITY;

  constructor(logger: Logger, thresholdMs = DEFAULT_THRESHOLD_MS) {
    this.#logger = logger;
    this.#thresholdMs = thresholdMs;
  }

  /**
   * Logs a batch that has been applied. Warnings are rate-limited, because one disk stall can delay
   * thousands of proposals.
   */
  logApplied(times: ProposalTimes, appliedMs: number): void {
    const limitMs = this.#thresholdMs;
    if (appliedMs - times.proposedMs > limitMs || limitMs === 0) {
      if (appliedMs - this.#lastWarnMs < limitMs) return;
      this.#lastWarnMs = appliedMs;
      this.#logger.warn(latencyBreakdown(times, appliedMs), 'proposal took too long');
    } else if (appliedMs - this.#lastDebugMs >= DEBUG_INTERVAL_MS) {
      this.#lastDebugMs = appliedMs;
      this.#logger.debug(latencyBreakdown(times, appliedMs), 'proposal was applied');
    }
  }
}
