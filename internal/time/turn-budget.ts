import { systemClock } from './clock.ts';
import { nextTurn, type TurnSource } from './next-turn.ts';
import { SLICE_MS } from './time-slicer.ts';

/** How many calls may finish in one turn of the event loop without waiting for I/O or a timer. */
export const CALLS_PER_TURN = 32;
/**
 * The limit for a `FakeRaft`, which has no clock. It is higher because a test's virtual clock fires
 * many timers in one real turn, and would keep advancing while a call waits for the next.
 */
export const FAKE_CALLS_PER_TURN = 1024;

/** The calls that have been counted in the current turn. */
interface TurnBudget {
  readonly startMs: number;
  readonly end: Promise<void>;
  calls: number;
}

/** One budget for each clock, because a simulated clock has its own event loop. */
const budgets = new WeakMap<TurnSource, TurnBudget>();
const NO_CLOCK: TurnSource = {};

/**
 * Counts a call that can finish within microtasks. Returns a promise for the next turn of the event
 * loop once such calls have used up the current turn, by their number or by the time since the
 * first. A loop that awaits the promise cannot starve timers and I/O.
 */
export function yieldIfDue(clock: TurnSource = NO_CLOCK): Promise<void> | undefined {
  // Real time must not affect a simulation, or a test with a fake node or clock.
  const nowMs = clock === systemClock ? systemClock.monotonicMs() : 0;
  const budget = budgets.get(clock) ?? startBudget(clock, nowMs);
  budget.calls += 1;
  const maxCalls = clock === NO_CLOCK ? FAKE_CALLS_PER_TURN : CALLS_PER_TURN;
  const isDue = budget.calls > maxCalls || nowMs - budget.startMs >= SLICE_MS;
  return isDue ? budget.end : undefined;
}

function startBudget(clock: TurnSource, startMs: number): TurnBudget {
  const end = nextTurn(clock).then(() => void budgets.delete(clock));
  const budget = { startMs, end, calls: 0 };
  budgets.set(clock, budget);
  return budget;
}

/** Settles like `call`, but in the next turn if {@link yieldIfDue} says so. */
export function paced<T>(clock: TurnSource | undefined, call: Promise<T>): Promise<T> {
  return call.finally(() => yieldIfDue(clock ?? systemClock));
}
