import type { LogFields, Logger } from '../../../internal/log/logger.ts';
import { formatDuration } from '../../../internal/time/duration.ts';

const DEFAULT_THRESHOLD_MS = 100;
/** Fast proposals are logged once in this time: a line for each would slow them down. */
const DEBUG_INTERVAL_MS = 1000;

/** When the steps of a batch of proposals ended, by the monotonic clock. */
export interface ProposalTimes {
  readonly lastIndex: number;
  /** The first one was proposed. Infinity for the leader's own entries. */
  readonly proposedMs: number;
  /** The leader appended them to its log, and began to write and to send them. */
  readonly appendedMs: number;
  /** They were on the leader's disk. Infinity until then. */
  readonly storedMs: number;
  /** A majority had them. */
  readonly committedMs: number;
}

function rounded(milliseconds: number): string {
  return formatDuration(Math.round(milliseconds * 10) / 10);
}

/**
 * The time of each step; together they are the whole. The leader's disk and the followers work at
 * the same time, so the followers count from the moment when the disk is done. If a majority has
 * the entries before this disk, nobody waited for it.
 */
function sharesOf(times: ProposalTimes, appliedMs: number): LogFields {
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

/** Logs what proposals wait for; see `Config.slowApplyThreshold`. */
export class ProposalLog {
  readonly #log: Logger;
  readonly #thresholdMs: number;
  #warnedMs = Number.NEGATIVE_INFINITY;
  #debuggedMs = Number.NEGATIVE_INFINITY;

  constructor(log: Logger, thresholdMs = DEFAULT_THRESHOLD_MS) {
    this.#log = log;
    this.#thresholdMs = thresholdMs;
  }

  /**
   * The callers of a batch have their answers. One warning is enough for proposals that waited at
   * the same time: a disk that stalls delays thousands.
   */
  answered(times: ProposalTimes, appliedMs: number): void {
    const limitMs = this.#thresholdMs;
    if (appliedMs - times.proposedMs > limitMs || limitMs === 0) {
      if (appliedMs - this.#warnedMs < limitMs) return;
      this.#warnedMs = appliedMs;
      this.#log.warn(sharesOf(times, appliedMs), 'proposal took too long');
    } else if (appliedMs - this.#debuggedMs >= DEBUG_INTERVAL_MS) {
      this.#debuggedMs = appliedMs;
      this.#log.debug(sharesOf(times, appliedMs), 'proposal was applied');
    }
  }
}
