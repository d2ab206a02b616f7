/** The rules about how much of the log a compaction keeps, as a pure function. */
import { budgetOf, fileShareOf, type SpaceFacts } from './space-facts.ts';
import { planSpace } from './space-rules.ts';

const UNLIMITED = Number.POSITIVE_INFINITY;
/** Unless room is short, a follower's budgets are at least this large, whatever the settings. */
const MIN_BUDGET_BYTES = 4 * 2 ** 20;

/** The sizes of the newest entries that a compaction keeps. */
export interface Retention {
  /** The most for followers that are catching up. */
  readonly catchUpBytes: number;
  /** The most for `trailingLogs`. */
  readonly trailingBytes: number;
  /** The least after an early snapshot, which must not make an absent follower need a snapshot. */
  readonly earlyBytes: number;
  /** True if entries whose size a restart has forgotten count as too large. */
  readonly dropsUnknown: boolean;
}

/** What a follower would be sent in place of the entries. */
export interface Transfer {
  /** The size of the last snapshot that was sent; 0 if there was none. */
  readonly sentBytes: number;
  /** The size of a durable FSM's databases, which its tiny checkpoints do not show; else 0. */
  readonly databaseBytes: number;
  /** See `NodeLimits.catchUpBudgets`. */
  readonly catchUpBudgets: number;
}

/** Decides how much of the log a compaction keeps. */
export function planRetention(facts: SpaceFacts, transfer: Transfer): Retention {
  const { policy } = facts;
  const { sentBytes, databaseBytes, catchUpBudgets } = transfer;
  const usualBytes = Math.max(sentBytes, catchUpBudgets * MIN_BUDGET_BYTES);
  if (policy.maxLogBytes === UNLIMITED) {
    return {
      catchUpBytes: usualBytes,
      trailingBytes: UNLIMITED,
      earlyBytes: 0,
      dropsUnknown: false,
    };
  }
  const { affordableBytes: affordable, level } = planSpace(facts);
  const budget = budgetOf(facts);
  const routineBytes = Math.min(affordable, fileShareOf(facts) / 2);
  // Without a measurement or early snapshots, nothing would take the entries back in time.
  const share = facts.log !== null && policy.snapshotsEarly ? 1 : 1 / 4;
  const wantedBytes = catchUpBudgets && catchUpBudgets * Math.max(budget, sentBytes);
  const yields = level !== 'ample' && policy.snapshotsEarly;
  return {
    catchUpBytes: Math.max(share * Math.min(wantedBytes, affordable), yields ? 0 : usualBytes),
    trailingBytes: policy.limitsTrailing
      ? Math.min(Math.max(budget, databaseBytes), routineBytes)
      : UNLIMITED,
    earlyBytes: Math.min(budget, routineBytes),
    dropsUnknown: yields && policy.limitsTrailing,
  };
}
