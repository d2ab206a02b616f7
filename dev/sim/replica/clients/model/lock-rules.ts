import {
  type History,
  isServing,
  type ListedLock,
  type LockAttempt,
  ms,
  NEVER,
  PROMPT_MS,
  type Query,
} from './history.ts';
import {
  conflictingAttempts,
  describe,
  goneAt,
  hasStarted,
  heldUntil,
  isLeaseSafe,
  mayExpireRetention,
  wantedUntil,
} from './lock-attempts.ts';
import { APPLIED_OUTCOMES, appliedWrites } from './write-rules.ts';

/** Yields each pair of conflicting attempts that have both started, the earlier one first. */
function* successions(history: History): Iterable<[LockAttempt, LockAttempt]> {
  for (const second of history.attempts.filter(hasStarted)) {
    for (const first of conflictingAttempts(history, second)) {
      if (first.startedAt < second.startedAt) yield [first, second];
    }
  }
}

export function* exclusion(history: History): Iterable<string> {
  for (const [first, second] of successions(history)) {
    const untilAt = heldUntil(history, first);
    if (second.startedAt >= untilAt) continue;
    yield `${describe(second)} started while ${describe(first)} had the lock until ${ms(untilAt)}`;
  }
}

export function* tokensIncrease(history: History): Iterable<string> {
  for (const [first, second] of successions(history)) {
    if (first.token < second.token) continue;
    yield `${describe(second)} got token ${second.token}, after ${first.token}`;
  }
  const tokens = history.attempts.filter(hasStarted).map(({ token }) => token);
  if (new Set(tokens).size < tokens.length) yield 'two attempts got the same token';
}

export function* lockIsKept(history: History): Iterable<string> {
  for (const attempt of history.attempts) {
    const { incarnation, kind, startedAt, signaledAt, endedAt } = attempt;
    const allowedAt = Math.min(
      endedAt,
      kind === 'once' ? incarnation.closeLimitAt - 1 : incarnation.closingAt,
    );
    if (signaledAt >= allowedAt || !isLeaseSafe(history, attempt, startedAt, signaledAt)) continue;
    yield `the signal of ${describe(attempt)} was aborted at ${ms(signaledAt)} without a reason`;
  }
}

export function* signalInTime({ attempts }: History): Iterable<string> {
  for (const attempt of attempts.filter(
    ({ silenceMs, ttlMs }) => silenceMs > (ttlMs * 2) / 3 + 1,
  )) {
    yield `${describe(attempt)} considered its lock held for ${ms(attempt.silenceMs)} without a renewal`;
  }
}

/** Returns the time by which a request was certainly queued. */
function queuedAt(
  { queries, stableAt }: History,
  { incarnation, calledAt, isRepeat }: LockAttempt,
): number {
  const later = queries.filter((query) => {
    return (
      !isRepeat &&
      query.incarnation === incarnation &&
      query.calledAt > calledAt &&
      query.outcome === 'ok'
    );
  });
  const promptAt = Math.max(calledAt, stableAt) + PROMPT_MS;
  return Math.min(promptAt, ...later.map(({ settledAt }) => settledAt));
}

export function* fifoOrder(history: History): Iterable<string> {
  for (const [winner, loser] of successions(history)) {
    const promptAt = Math.max(loser.calledAt, history.stableAt) + PROMPT_MS;
    if (winner.calledAt < promptAt && mayExpireRetention(history, loser)) continue;
    const isSameLease = winner.incarnation === loser.incarnation && winner.ttlMs === loser.ttlMs;
    const isOrderedByCall = isSameLease && !loser.isRepeat && loser.calledAt > history.stableAt;
    const placedAt = isOrderedByCall ? loser.calledAt : queuedAt(history, loser);
    if (winner.calledAt < placedAt) continue;
    if (!isLeaseSafe(history, loser, placedAt, winner.startedAt)) continue;
    yield `${describe(winner)} overtook ${describe(loser)}`;
  }
}

export function* startOrder({ attempts }: History): Iterable<string> {
  const started = attempts.filter(hasStarted);
  // A job with `interrupted: 'skip'` first waits for its record, and `lock()` has no callback.
  for (const attempt of started.filter(
    ({ kind, skipsIfInterrupted }) => kind !== 'lock' && !skipsIfInterrupted,
  )) {
    const early = started.find(({ incarnation, token, startedAt }) => {
      return (
        incarnation === attempt.incarnation &&
        token > attempt.token &&
        startedAt < attempt.startedAt
      );
    });
    if (early === undefined) continue;
    yield `${describe(early)} started before ${describe(attempt)}, which was granted first`;
  }
}

export function* handoffIsPrompt(history: History): Iterable<string> {
  for (const attempt of history.attempts) {
    const waitedUntil = Math.min(attempt.startedAt, wantedUntil(attempt), history.endAt);
    // A shared request also waits for the holders that block an exclusive request ahead of it.
    const before = conflictingAttempts(history, attempt).filter((other) => {
      const isBehind = hasStarted(other) && other.startedAt > attempt.startedAt;
      return other.calledAt < waitedUntil && !isBehind;
    });
    const goneAts = before.map((other) => goneAt(history, other));
    const freeAt = Math.max(attempt.calledAt, history.stableAt, ...goneAts);
    if (waitedUntil <= freeAt + PROMPT_MS) continue;
    yield `${describe(attempt)} waited until ${ms(waitedUntil)} for a lock free at ${ms(freeAt)}`;
  }
}

/** True if a conflicting attempt held the lock between this one being queued and starting. */
function hasWaited(history: History, attempt: LockAttempt): boolean {
  const { calledAt, startedAt } = attempt;
  if (!hasStarted(attempt) || !isLeaseSafe(history, attempt, calledAt, startedAt)) return false;
  return conflictingAttempts(history, attempt).some((other) => {
    return other.startedAt < startedAt && heldUntil(history, other) > queuedAt(history, attempt);
  });
}

export function* ifAvailable(history: History): Iterable<string> {
  for (const attempt of history.attempts.filter((one) => one.ifAvailable)) {
    const { calledAt, startedAt, settledAt, outcome } = attempt;
    const respondedAt = Math.min(startedAt, settledAt);
    const isLate = respondedAt > calledAt + PROMPT_MS && calledAt > history.stableAt;
    if (isLate || hasWaited(history, attempt))
      yield `${describe(attempt)} waited despite ifAvailable`;
    if (hasStarted(attempt) || outcome !== 'ok') continue;
    const wasTaken = conflictingAttempts(history, attempt).some((other) => {
      return other.calledAt < settledAt && goneAt(history, other) > calledAt;
    });
    if (!wasTaken) yield `${describe(attempt)} got null, but the lock was free`;
  }
}

export function* fencing(history: History): Iterable<string> {
  const holderOf = (token: number | null): LockAttempt | undefined => {
    return history.attempts.find((attempt) => hasStarted(attempt) && attempt.token === token);
  };
  const writers = new Set<LockAttempt>();
  for (const { write } of appliedWrites(history)) {
    if (write.token === null) continue;
    const holder = holderOf(write.token);
    if (holder === undefined || goneAt(history, holder) < write.calledAt) {
      yield `${write.id} was applied with token ${write.token}, which nobody held`;
      continue;
    }
    if (
      conflictingAttempts(history, holder).some(
        (other) => writers.has(other) && other.token > holder.token,
      )
    ) {
      yield `${write.id} was applied after a command of the next holder`;
    }
    writers.add(holder);
  }
  for (const { id, token, outcome, cause, settledAt } of history.writes) {
    if (APPLIED_OUTCOMES.includes(outcome) || cause !== 'ERR_LOCK_LOST') continue;
    const holder = holderOf(token);
    if (token === null || (holder !== undefined && settledAt < heldUntil(history, holder))) {
      yield `${id} got ERR_LOCK_LOST, but its lock was held`;
    }
  }
}

export function* queryIsCurrent(history: History): Iterable<string> {
  for (const query of history.queries.filter(({ outcome }) => outcome === 'ok')) {
    const { id, held, pending, calledAt, settledAt } = query;
    const attempts = history.attempts.filter((attempt) => attempt.calledAt < settledAt);
    const holders = attempts.filter((attempt) => {
      return attempt.startedAt < calledAt && heldUntil(history, attempt) > settledAt;
    });
    const own = attempts.filter((attempt) => isOwnWaiter(history, query, attempt));
    const possible = attempts.filter((attempt) => mayBeListed(history, query, attempt));
    const all = [...held, ...pending];
    const missing = surplus(holders.map(listed), held) ?? surplus(own.map(listed), all);
    if (missing !== undefined) yield `${id} at ${ms(calledAt)} lacks ${missing}`;
    const requested = all.filter(({ name }) => !name.startsWith('-keep/'));
    const extra = surplus(requested, possible.map(listed));
    if (extra !== undefined) yield `${id} at ${ms(calledAt)} lists ${extra}, which was gone`;
    for (const { name, mode } of all) {
      const modes = held.filter((item) => item.name === name).map((item) => item.mode);
      if (modes.length === 1 || (modes.length > 1 && !modes.includes('exclusive'))) continue;
      yield `${id} lists a ${mode} request for ${name}, whose holders are [${modes}]`;
    }
  }
}

function isOwnWaiter(history: History, query: Query, attempt: LockAttempt): boolean {
  if (attempt.incarnation !== query.incarnation || attempt.kind === 'once') return false;
  if (attempt.ifAvailable || attempt.isRepeat) return false;
  // A request beyond the limit is never pending, although its promise may settle after the query's.
  if (attempt.cause === 'ERR_RESOURCE_EXHAUSTED') return false;
  if (attempt.calledAt > query.calledAt || wantedUntil(attempt) < query.settledAt) return false;
  return isServing(attempt.incarnation, query.settledAt) && attempt.calledAt > history.stableAt;
}

function mayBeListed(history: History, query: Query, attempt: LockAttempt): boolean {
  const isOwn =
    attempt.incarnation === query.incarnation && isServing(query.incarnation, query.settledAt);
  // `once` first records its job, and only then releases its lock.
  const isOwnRelease = isOwn && attempt.kind !== 'once';
  if (isOwnRelease && wantedUntil(attempt) < query.calledAt) return false;
  return goneAt(history, attempt) > query.calledAt;
}

function listed({ name, mode, incarnation }: LockAttempt): ListedLock {
  return { name, mode, clientId: incarnation.id };
}

/** Returns an item that occurs more often in `items` than in `others`. */
function surplus(items: readonly ListedLock[], others: readonly ListedLock[]): string | undefined {
  const textOf = ({ name, mode, clientId }: ListedLock): string => `${mode} ${name} of ${clientId}`;
  const left = others.map(textOf);
  return items.map(textOf).find((text) => {
    const place = left.indexOf(text);
    if (place !== -1) left.splice(place, 1);
    return place === -1;
  });
}

const TICK_EVERY_MS = 250;
/** Covers new processes' sessions, and requests that arrive just after an empty lease expires. */
const SPARE_ENTRIES = 8;
/** The log is idle if it has not grown for this long. */
export const IDLE_MS = 600;

export function* fewEntries(history: History): Iterable<string> {
  const { stableAt, endAt, steps } = history;
  if (stableAt === NEVER) return;
  const attempts = history.attempts.filter(
    (attempt) => wantedUntil(attempt) + PROMPT_MS > stableAt,
  );
  const writes = history.writes.filter(({ settledAt, incarnation }) => {
    return Math.min(settledAt, incarnation.endedAt) > stableAt;
  });
  const forAttempts = attempts.map(({ kind }) => (kind === 'once' ? 3 : 2));
  const forExpiries = 4 * attempts.filter((attempt) => mayExpireRetention(history, attempt)).length;
  const forTicks = (endAt - stableAt) / TICK_EVERY_MS;
  const parts = [
    ...forAttempts,
    ...renewalsOf(attempts, history),
    writes.length,
    forExpiries,
    forTicks,
  ];
  const allowed = Math.floor(parts.reduce((sum, part) => sum + part, SPARE_ENTRIES));
  const count = steps.filter(({ seenAt }) => seenAt > stableAt).length;
  if (count > allowed) yield `expected at most ${allowed} entries without faults, got ${count}`;
}

/** Counts each attempt's renewals, excluding time covered by earlier attempts on the same lease. */
function renewalsOf(attempts: readonly LockAttempt[], { stableAt, endAt }: History): number[] {
  return attempts.map((attempt, place) => {
    const earlier = attempts.slice(0, place).filter((other) => {
      return other.incarnation === attempt.incarnation && other.ttlMs === attempt.ttlMs;
    });
    const fromAt = Math.max(stableAt, attempt.calledAt, ...earlier.map(wantedUntil));
    return (3 * Math.max(0, Math.min(wantedUntil(attempt), endAt) - fromAt)) / attempt.ttlMs;
  });
}

/** The run does not wait for a dead process's lease of this length or more to expire. */
export const LONG_TTL_MS = 120_000;

/** True if the leader may still be counting down a dead process's long lease. */
export function mayHaveLongLease(history: History): boolean {
  return history.attempts.some((attempt) => {
    return attempt.ttlMs >= LONG_TTL_MS && goneAt(history, attempt) > LONG_TTL_MS;
  });
}

export function* idleLog(history: History): Iterable<string> {
  const { steps, endAt } = history;
  const last = steps.at(-1);
  if (last !== undefined && last.seenAt > endAt - IDLE_MS && !mayHaveLongLease(history)) {
    yield `the log is still growing at entry ${last.index}, although the replicas are idle`;
  }
}
