import { type History, ms, NEVER, type Turn } from './history.ts';
import { describe, hasStarted, isLeaseSafe } from './turns.ts';

export function* jobResult(history: History): Iterable<string> {
  for (const turn of history.turns) {
    if (turn.settledAt === NEVER || isRightResult(history, turn)) continue;
    yield `${describe(turn)} settled at ${ms(turn.settledAt)}: ${turn.outcome} ${turn.result}`;
  }
}

/** A job returns the id of its turn, or throws `ERR_JOB`. */
function isRightResult(history: History, turn: Turn): boolean {
  const { id, kind, life, outcome, result, startedAt, endedAt, settledAt } = turn;
  const isStopping = settledAt > Math.min(life.closingAt, life.unreadyAt) || life.readyAt === NEVER;
  if (kind === 'singleton' && outcome === 'ok' && result === 'undefined') return isStopping;
  if (!hasStarted(turn)) {
    return outcome !== 'ok' || (result === 'undefined' && (turn.ifAvailable || kind === 'once'));
  }
  if (settledAt < endedAt) return false;
  if (turn.hasThrown) return outcome === 'ERR_JOB';
  if (outcome === 'ok') return result === id;
  const isCutShort = settledAt > life.closeLimitAt - 1;
  // After a fault, a snapshot may bring the record without its answer, while the lease lasts.
  const isUnconfirmed = outcome === 'ERR_OUTCOME_UNKNOWN' && endedAt < history.calmAt;
  const isLost = !isLeaseSafe(history, turn, startedAt, settledAt);
  return kind === 'once' && (isCutShort || isUnconfirmed || isLost);
}

/** The turns that may have recorded the job which this call of `once` takes for done. */
function recordersFor({ turns }: History, turn: Turn): Turn[] {
  const candidates = hasStarted(turn) ? [turn] : turns.filter(({ name }) => name === turn.name);
  return candidates.filter((other) => {
    if (other.leaves) {
      return other.calledAt < turn.settledAt && (hasStarted(other) || other.outcome !== 'ok');
    }
    return other.endedAt < Math.min(other.signalledAt, turn.settledAt) && !other.hasThrown;
  });
}

export function* onceIsDone(history: History): Iterable<string> {
  for (const turn of history.turns) {
    if (turn.kind !== 'once' || turn.outcome !== 'ok') continue;
    if (recordersFor(history, turn).length > 0) continue;
    yield `${describe(turn)} resolved, but no job had finished with its lock`;
  }
}

export function* onceOnly(history: History): Iterable<string> {
  for (const turn of history.turns) {
    const isRecorded = turn.outcome === 'ok' || (turn.leaves && hasStarted(turn));
    if (turn.kind !== 'once' || !isRecorded) continue;
    const recorders = recordersFor(history, turn);
    const keptUntil = Math.min(
      ...recorders.map((one) => (one.leaves ? one.calledAt : one.endedAt) + one.keepMs),
    );
    const doneAt = Math.min(turn.startedAt, turn.settledAt);
    const again = history.turns.find((other) => {
      if (other.name !== turn.name || recorders.includes(other)) return false;
      return doneAt < other.startedAt && other.startedAt < keptUntil;
    });
    if (again !== undefined) yield `${describe(again)} ran after ${describe(turn)}`;
  }
}
