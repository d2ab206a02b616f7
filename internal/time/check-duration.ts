import { invalidConfig } from '../checks.ts';
import { MAX_TIMER_DELAY_MS } from './clock.ts';

/** One day. Even 100 ms exceeds it when written in nanoseconds, as Go's durations are. */
export const MAX_DURATION_MS = 86_400_000;

/**
 * Throws if a setting is so long that it must be in the wrong unit, which would silently disable
 * what it controls. `Infinity` and the longest timer delay pass, because they mean "never".
 */
export function checkDuration(
  name: string,
  durationMs: number,
  maxMs = MAX_DURATION_MS,
  newError: (text: string) => Error = invalidConfig,
): void {
  const isNever = durationMs === Number.POSITIVE_INFINITY || durationMs === MAX_TIMER_DELAY_MS;
  if (durationMs <= maxMs || isNever) return;
  const text = `${name} must be at most ${maxMs} milliseconds, got ${durationMs}`;
  throw newError(`${text}: convert Go durations from nanoseconds`);
}
