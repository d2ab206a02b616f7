/** Infers a request's state in the replicated lock table from what clients observed. */
import {
  awakeUntil,
  type History,
  isServing,
  LATE_MS,
  type LockAttempt,
  ms,
  NEVER,
  PROMPT_MS,
} from './history.ts';

/** A call waits at most this long for its release to be committed. */
const MAX_RELEASE_MS = 10_000;

export function hasStarted(attempt: LockAttempt): boolean {
  return attempt.startedAt < NEVER;
}

/** Returns the attempts that cannot hold the lock at the same time as this one. */
export function conflictingAttempts({ attempts }: History, attempt: LockAttempt): LockAttempt[] {
  return attempts.filter((other) => {
    if (other === attempt || other.name !== attempt.name) return false;
    return other.mode === 'exclusive' || attempt.mode === 'exclusive';
  });
}

/** True for a call of `once` that may first have to commit the expiry of an earlier `retention`. */
export function mayExpireRetention(history: History, attempt: LockAttempt): boolean {
  const respondedAt = Math.min(attempt.startedAt, attempt.settledAt, history.endAt);
  return conflictingAttempts(history, attempt).some(({ kind, calledAt, retentionMs }) => {
    return kind === 'once' && calledAt + retentionMs < respondedAt;
  });
}

/** When the caller no longer wanted the lock, or was gone. */
export function wantedUntil(attempt: LockAttempt): number {
  const { incarnation, abortedAt, settledAt, endedAt } = attempt;
  if (hasStarted(attempt)) return Math.min(endedAt, incarnation.endedAt);
  return Math.min(abortedAt, settledAt, incarnation.closingAt, incarnation.endedAt);
}

/**
 * True if an attempt's lease cannot have been in doubt during an interval: either there were no
 * faults, or less than two thirds of the TTL has passed since the process first used it.
 */
export function isLeaseSafe(
  history: History,
  attempt: LockAttempt,
  fromAt: number,
  untilAt: number,
) {
  const { incarnation, ttlMs } = attempt;
  if (
    !isServing(incarnation, fromAt) ||
    untilAt > Math.min(incarnation.closeLimitAt, incarnation.endedAt)
  )
    return false;
  if (incarnation.closingAt > incarnation.unreadyAt && untilAt >= incarnation.unreadyAt)
    return false;
  if (incarnation.failure !== null) return false;
  const first =
    history.attempts.find((other) => other.incarnation === incarnation && other.ttlMs === ttlMs) ??
    attempt;
  return fromAt > history.stableAt || untilAt < first.calledAt + (ttlMs * 2) / 3 - 1;
}

/**
 * Returns the time until which a started attempt certainly holds its lock. A lease lasts a third of
 * its TTL beyond the last time the process was running and considered it valid.
 */
export function heldUntil(history: History, attempt: LockAttempt): number {
  const { incarnation, startedAt, signaledAt, endedAt, ttlMs } = attempt;
  const renewedUntil = Math.min(endedAt, incarnation.closeLimitAt, incarnation.endedAt);
  const isSafe = isLeaseSafe(history, attempt, startedAt, renewedUntil);
  const sureAt = isSafe ? renewedUntil : Math.min(signaledAt, incarnation.endedAt);
  return Math.min(endedAt, awakeUntil(incarnation, sureAt) + ttlMs / 3 - 1);
}

/** Returns the time by which the request is certainly gone from the lock table. */
export function goneAt(history: History, attempt: LockAttempt): number {
  const { incarnation, ttlMs, startedAt, settledAt } = attempt;
  const unwantedAt = Math.max(wantedUntil(attempt), history.stableAt);
  const canDrop =
    unwantedAt < incarnation.endedAt && unwantedAt + PROMPT_MS < incarnation.closeLimitAt;
  const expiredAt = Math.max(incarnation.endedAt, history.stableAt) + ttlMs + LATE_MS;
  const successors = conflictingAttempts(history, attempt).filter(
    (other) => other.startedAt > startedAt,
  );
  return Math.min(
    isConfirmedGone(attempt) ? settledAt : NEVER,
    canDrop ? unwantedAt + PROMPT_MS : expiredAt,
    ...successors.map((other) => other.startedAt),
  );
}

function isConfirmedGone(attempt: LockAttempt): boolean {
  const { incarnation, outcome, settledAt, endedAt, ttlMs } = attempt;
  if (!isServing(incarnation, settledAt)) return false;
  if (!hasStarted(attempt)) return outcome === 'ok';
  if (attempt.kind === 'once' && outcome !== 'ok') return false;
  return settledAt < endedAt + Math.min(ttlMs, MAX_RELEASE_MS) - 1;
}

/** Formats an attempt for a violation message. */
export function describe({
  id,
  kind,
  mode,
  name,
  ttlMs,
  calledAt,
  startedAt,
  endedAt,
}: LockAttempt) {
  const times = `called ${ms(calledAt)}, started ${ms(startedAt)}, ended ${ms(endedAt)}`;
  return `${id} (${kind} of ${name}, ${mode}, ttl ${ttlMs}, ${times})`;
}
