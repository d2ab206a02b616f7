import { systemClock } from './clock.ts';
import { nextTurn, type TurnSource } from './next-turn.ts';
import { SLICE_MS } from './time-slicer.ts';

/** How many calls may finish in one turn of the event loop without waiting for I/O or a timer. */
export const CALLS_PER_TURN = 32;

/** The calls that have been counted in the current turn. */
interface TurnBudget {
  readonly startMs: number;
  readonly end: Promise<void>;
  calls: number;
}

/** One budget for each event loop: the real one, and those that simulated clocks provide. */
const budgets = new WeakMap<TurnSource, TurnBudget>();

/**
 * Counts a call that can finish within microtasks. Returns a promise for the next turn of the event
 * loop once such calls have used up the current turn, by their number or by the time since the
 * first. A loop that awaits the promise cannot starve timers and I/O.
 */
export function yieldIfDue(clock: TurnSource | undefined): Promise<void> | undefined {
  const eventLoop = clock?.nextTurn === undefined ? systemClock : clock;
  // Real time must not affect a simulation.
  const nowMs = eventLoop === systemClock ? systemClock.monotonicMs() : 0;
  const budget = budgets.get(eventLoop) ?? startBudget(eventLoop, nowMs);
  budget.calls += 1;
  const isDue = budget.calls > CALLS_PER_TURN || nowMs - budget.startMs >= SLICE_MS;
  return isDue ? budget.end : undefined;
}

function startBudget(eventLoop: TurnSource, startMs: number): TurnBudget {
  const end = nextTurn(eventLoop).then(() => void budgets.delete(eventLoop));
  const budget = { startMs, end, calls: 0 };
  budgets.set(eventLoop, budget);
  return budget;
}

/** Settles like `call`, but in the next turn if {@link yieldIfDue} says so. */
export function paced<T>(clock: TurnSource | undefined, call: Promise<T>): Promise<T> {
  return call.finally(() => yieldIfDue(clock));
}
