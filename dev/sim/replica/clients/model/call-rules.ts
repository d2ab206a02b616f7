import { awakeFrom, type Call, type History, INSTANT_MS, ms, NEVER } from './history.ts';
import { describe, hasStarted } from './lock-attempts.ts';

/** Without faults, `close()` needs at most this long after its jobs. */
const SHUTDOWN_MS = 2000;

const WAITER_ERRORS = ['ERR_ABORTED', 'ERR_RAFT_SHUTDOWN', 'ERR_JOB', 'ERR_NOT_APPLIED'];
const READ_ERRORS = ['ERR_TIMEOUT', 'ERR_ABORTED', 'ERR_RAFT_SHUTDOWN'];
const ERRORS: Readonly<Record<Exclude<Call['kind'], 'mistake'>, readonly string[]>> = {
  apply: ['ERR_NOT_APPLIED', 'ERR_OUTCOME_UNKNOWN', 'ERR_JOURNAL', 'ERR_VALUE_MISMATCH'],
  sync: READ_ERRORS,
  query: READ_ERRORS,
  watch: [],
  request: [...WAITER_ERRORS, 'ERR_TIMEOUT'],
  lock: WAITER_ERRORS,
  singleton: WAITER_ERRORS,
  once: [...WAITER_ERRORS, 'ERR_LOCK_LOST', 'ERR_OUTCOME_UNKNOWN'],
};

export function* knownErrors(history: History): Iterable<string> {
  const mayBeRejected = new Set<Call>(
    history.writes.filter(({ request }) => 'onlyVersion' in request && request.onlyVersion),
  );
  for (const call of history.calls) {
    const { id, kind, incarnation, outcome, cause, settledAt } = call;
    if (kind === 'mistake' || outcome === 'ok' || settledAt === NEVER) continue;
    if (outcome === 'ERR_INVALID_ARGUMENT' && mayBeRejected.has(call)) continue;
    const reason = kind === 'apply' ? cause : outcome;
    const mayHaveFailed = settledAt > incarnation.unreadyAt || settledAt < incarnation.readyAt;
    const hasStopped =
      mayHaveFailed && (incarnation.failure !== null || incarnation.closedAt === NEVER);
    if (!ERRORS[kind].includes(outcome) || !(hasStopped || hasReason(call, reason))) {
      yield `${kind} ${id} was rejected at ${ms(settledAt)} with ${outcome} ${cause}`;
    }
  }
}

function hasReason({ incarnation, calledAt, timeoutMs, abortedAt, settledAt }: Call, code: string) {
  if (code === 'ERR_TIMEOUT') return settledAt + INSTANT_MS >= calledAt + timeoutMs;
  if (code === 'ERR_ABORTED') return settledAt > abortedAt;
  if (code === 'ERR_RAFT_SHUTDOWN') return settledAt > incarnation.closingAt;
  return true;
}

export function* badArguments({ invalidCalls }: History): Iterable<string> {
  for (const { id, outcome, expected, incarnation, calledAt } of invalidCalls) {
    const isStopping = calledAt > Math.min(incarnation.closingAt, incarnation.unreadyAt);
    if (outcome === expected || outcome === '' || (isStopping && outcome !== 'ok')) continue;
    yield `${id}: expected ${expected}, got ${outcome}`;
  }
}

export function* callsSettle({ calls, attempts, endAt }: History): Iterable<string> {
  const running = new Set<Call>(attempts.filter(hasStarted));
  for (const call of calls) {
    const { id, kind, incarnation, calledAt, timeoutMs, abortedAt, settledAt } = call;
    const limitAt = Math.max(
      calledAt,
      Math.min(calledAt + timeoutMs, abortedAt, incarnation.closedAt),
    );
    // Jobs and watch consumers set their own pace, and an open watch never settles.
    const isUnlimited = running.has(call) || kind === 'watch';
    if (kind === 'watch' && limitAt === NEVER) continue;
    const dueAt = Math.min(isUnlimited ? NEVER : awakeFrom(incarnation, limitAt) + 1, endAt);
    if (Math.min(settledAt, incarnation.endedAt) <= dueAt) continue;
    yield `${kind} ${id}: called ${ms(calledAt)}, due ${ms(dueAt)}, settled ${ms(settledAt)}`;
  }
}

export function* closeWaits({ incarnations, attempts, stableAt }: History): Iterable<string> {
  for (const incarnation of incarnations.filter(
    ({ closingAt, failure }) => closingAt < NEVER && !failure,
  )) {
    const { id, closingAt, closeLimitAt, closedAt } = incarnation;
    const jobs = attempts.filter(
      (attempt) => attempt.incarnation === incarnation && hasStarted(attempt),
    );
    for (const job of jobs) {
      const askedAt = job.kind === 'once' ? awakeFrom(incarnation, closeLimitAt) : closingAt;
      if (Math.min(job.signaledAt, job.endedAt, incarnation.endedAt) > askedAt + 1) {
        yield `close() did not abort the signal of ${describe(job)}`;
      }
      if (job.startedAt > closingAt && !job.skipsIfInterrupted)
        yield `${describe(job)} began after close()`;
    }
    const doneAt = Math.min(closeLimitAt, Math.max(closingAt, ...jobs.map((job) => job.endedAt)));
    if (closedAt < doneAt - 1) yield `${id} closed at ${ms(closedAt)}, while a job ran`;
    if (closingAt > stableAt && closedAt > doneAt + SHUTDOWN_MS) {
      yield `${id} closed late: jobs done ${ms(doneAt)}, closed ${ms(closedAt)}`;
    }
  }
}
