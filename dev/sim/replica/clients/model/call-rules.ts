import { awakeFrom, type Call, type History, INSTANT_MS, ms, NEVER } from './history.ts';
import { describe, hasStarted } from './turns.ts';

/** Without faults, `close()` needs at most this long after its jobs. */
const SHUTDOWN_MS = 2000;

const WAITER_ERRORS = ['ERR_ABORTED', 'ERR_RAFT_SHUTDOWN', 'ERR_JOB', 'ERR_NOT_APPLIED'];
const READ_ERRORS = ['ERR_TIMEOUT', 'ERR_ABORTED', 'ERR_RAFT_SHUTDOWN'];
const ERRORS: Readonly<Record<Exclude<Call['kind'], 'mistake'>, readonly string[]>> = {
  apply: ['ERR_NOT_APPLIED', 'ERR_OUTCOME_UNKNOWN', 'ERR_JOURNAL', 'ERR_OTHER_VALUE'],
  sync: READ_ERRORS,
  query: READ_ERRORS,
  watch: [],
  request: [...WAITER_ERRORS, 'ERR_TIMEOUT'],
  lock: WAITER_ERRORS,
  singleton: WAITER_ERRORS,
  once: [...WAITER_ERRORS, 'ERR_LOCK_LOST', 'ERR_OUTCOME_UNKNOWN'],
};

export function* knownErrors(history: History): Iterable<string> {
  const mayBeRefused = new Set<Call>(
    history.writes.filter(({ request }) => 'onlyVersion' in request && request.onlyVersion),
  );
  for (const call of history.calls) {
    const { id, kind, life, outcome, cause, settledAt } = call;
    if (kind === 'mistake' || outcome === 'ok' || settledAt === NEVER) continue;
    if (outcome === 'ERR_INVALID_ARGUMENT' && mayBeRefused.has(call)) continue;
    const reason = kind === 'apply' ? cause : outcome;
    const mayHaveFailed = settledAt > life.unreadyAt || settledAt < life.readyAt;
    const hasStopped = mayHaveFailed && (life.failure !== null || life.closedAt === NEVER);
    if (!ERRORS[kind].includes(outcome) || !(hasStopped || hasReason(call, reason))) {
      yield `${kind} ${id} was rejected at ${ms(settledAt)} with ${outcome} ${cause}`;
    }
  }
}

function hasReason({ life, calledAt, timeoutMs, abortedAt, settledAt }: Call, code: string) {
  if (code === 'ERR_TIMEOUT') return settledAt + INSTANT_MS >= calledAt + timeoutMs;
  if (code === 'ERR_ABORTED') return settledAt > abortedAt;
  if (code === 'ERR_RAFT_SHUTDOWN') return settledAt > life.closingAt;
  return true;
}

export function* badArguments({ mistakes }: History): Iterable<string> {
  for (const { id, outcome, expected, life, calledAt } of mistakes) {
    const isStopping = calledAt > Math.min(life.closingAt, life.unreadyAt);
    if (outcome === expected || outcome === '' || (isStopping && outcome !== 'ok')) continue;
    yield `${id} gave ${outcome}, not ${expected}`;
  }
}

export function* callsSettle({ calls, turns, endAt }: History): Iterable<string> {
  const running = new Set<Call>(turns.filter(hasStarted));
  for (const call of calls) {
    const { id, kind, life, calledAt, timeoutMs, abortedAt, settledAt } = call;
    const limitAt = Math.max(calledAt, Math.min(calledAt + timeoutMs, abortedAt, life.closedAt));
    // A job or the reader of a watch takes its own time, and an open watch has no end.
    const isUnlimited = running.has(call) || kind === 'watch';
    if (kind === 'watch' && limitAt === NEVER) continue;
    const dueAt = Math.min(isUnlimited ? NEVER : awakeFrom(life, limitAt) + 1, endAt);
    if (Math.min(settledAt, life.endedAt) <= dueAt) continue;
    yield `${kind} ${id} of ${ms(calledAt)} was due at ${ms(dueAt)}, and settled ${ms(settledAt)}`;
  }
}

export function* closeWaits({ lives, turns, calmAt }: History): Iterable<string> {
  for (const life of lives.filter(({ closingAt, failure }) => closingAt < NEVER && !failure)) {
    const { id, closingAt, closeLimitAt, closedAt } = life;
    const jobs = turns.filter((turn) => turn.life === life && hasStarted(turn));
    for (const job of jobs) {
      const askedAt = job.kind === 'once' ? awakeFrom(life, closeLimitAt) : closingAt;
      if (Math.min(job.signalledAt, job.endedAt, life.endedAt) > askedAt + 1) {
        yield `close() did not abort the signal of ${describe(job)}`;
      }
      if (job.startedAt > closingAt && !job.leaves) yield `${describe(job)} began after close()`;
    }
    const doneAt = Math.min(closeLimitAt, Math.max(closingAt, ...jobs.map((job) => job.endedAt)));
    if (closedAt < doneAt - 1) yield `${id} closed at ${ms(closedAt)}, while a job ran`;
    if (closingAt > calmAt && closedAt > doneAt + SHUTDOWN_MS) {
      yield `${id} could close at ${ms(doneAt)}, and did so ${ms(closedAt)}`;
    }
  }
}
