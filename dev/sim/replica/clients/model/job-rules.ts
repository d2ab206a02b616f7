import { type History, type LockAttempt, ms, NEVER } from './history.ts';
import { describe, hasStarted, isLeaseSafe } from './lock-attempts.ts';

export function* jobResult(history: History): Iterable<string> {
  for (const attempt of history.attempts) {
    if (attempt.settledAt === NEVER || isRightResult(history, attempt)) continue;
    yield `${describe(attempt)} settled at ${ms(attempt.settledAt)}: ${attempt.outcome} ${attempt.result}`;
  }
}

/** A job returns its attempt's ID, or throws `ERR_JOB`. */
function isRightResult(history: History, attempt: LockAttempt): boolean {
  const { id, kind, incarnation, outcome, result, startedAt, endedAt, settledAt } = attempt;
  const isStopping =
    settledAt > Math.min(incarnation.closingAt, incarnation.unreadyAt) ||
    incarnation.readyAt === NEVER;
  if (kind === 'singleton' && outcome === 'ok' && result === 'undefined') return isStopping;
  if (!hasStarted(attempt)) {
    return outcome !== 'ok' || (result === 'undefined' && (attempt.ifAvailable || kind === 'once'));
  }
  if (settledAt < endedAt) return false;
  if (attempt.hasThrown) return outcome === 'ERR_JOB';
  if (outcome === 'ok') return result === id;
  const isCutShort = settledAt > incarnation.closeLimitAt - 1;
  // After a fault, a snapshot may deliver the completion record without its response, even though
  // the lease is still valid.
  const isUnconfirmed = outcome === 'ERR_OUTCOME_UNKNOWN' && endedAt < history.stableAt;
  const isLost = !isLeaseSafe(history, attempt, startedAt, settledAt);
  return kind === 'once' && (isCutShort || isUnconfirmed || isLost);
}

/** Returns the attempts that may have recorded this `once` call's job as done. */
function recordersFor({ attempts }: History, attempt: LockAttempt): LockAttempt[] {
  const candidates = hasStarted(attempt)
    ? [attempt]
    : attempts.filter(({ name }) => name === attempt.name);
  return candidates.filter((other) => {
    if (other.skipsIfInterrupted) {
      return other.calledAt < attempt.settledAt && (hasStarted(other) || other.outcome !== 'ok');
    }
    return other.endedAt < Math.min(other.signaledAt, attempt.settledAt) && !other.hasThrown;
  });
}

export function* onceIsDone(history: History): Iterable<string> {
  for (const attempt of history.attempts) {
    if (attempt.kind !== 'once' || attempt.outcome !== 'ok') continue;
    if (recordersFor(history, attempt).length > 0) continue;
    yield `${describe(attempt)} resolved, but no job had finished while holding the lock`;
  }
}

export function* onceOnly(history: History): Iterable<string> {
  for (const attempt of history.attempts) {
    const isRecorded =
      attempt.outcome === 'ok' || (attempt.skipsIfInterrupted && hasStarted(attempt));
    if (attempt.kind !== 'once' || !isRecorded) continue;
    const recorders = recordersFor(history, attempt);
    const keptUntil = Math.min(
      ...recorders.map(
        (one) => (one.skipsIfInterrupted ? one.calledAt : one.endedAt) + one.retentionMs,
      ),
    );
    const doneAt = Math.min(attempt.startedAt, attempt.settledAt);
    const again = history.attempts.find((other) => {
      if (other.name !== attempt.name || recorders.includes(other)) return false;
      return doneAt < other.startedAt && other.startedAt < keptUntil;
    });
    if (again !== undefined) yield `${describe(again)} ran after ${describe(attempt)}`;
  }
}
