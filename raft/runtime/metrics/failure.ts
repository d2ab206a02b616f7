import type { Clock } from '../../../internal/time/clock.ts';
import { codeOf } from '../../errors.ts';
import type { NodeFailure } from '../../node-status.ts';

/** A chain of causes may be a circle. */
const MAX_CAUSES = 8;

/** Describes the error that stops a server now. */
export function failureOf(error: Error, clock: Clock): NodeFailure {
  let { message, cause } = error;
  for (let depth = 0; cause instanceof Error && depth < MAX_CAUSES; depth += 1) {
    if (!message.includes(cause.message)) message += `: ${cause.message}`;
    cause = cause.cause;
  }
  return { code: codeOf(error), message, timeMs: clock.wallTime().getTime() };
}
