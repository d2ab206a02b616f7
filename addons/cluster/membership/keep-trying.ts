import type { Future, Timeout } from '../../../index.ts';
import { asError, codeOf, SettableFuture } from '../../../raft/internal.ts';
import { retry } from '../../forwarding/retry.ts';
import type { LocalServer } from '../local-server.ts';

const PAUSE_MS = 250;
/** The first pause for a server that is catching up, which often takes only a moment. It doubles. */
const CATCH_UP_PAUSE_MS = 16;
/** The pause after an obstacle. A Go server logs an error for every attempt. */
const OBSTACLE_PAUSE_MS = 2000;
const WARNING_INTERVAL_MS = 5000;
/** No attempt can succeed after these. */
const MISTAKES = [
  'ERR_INVALID_ARGUMENT',
  'ERR_INVALID_ADDRESS',
  'ERR_PERMISSION_DENIED',
  'ERR_UNAUTHENTICATED',
];
/** These last until someone acts, so the first one is logged at once. */
const OBSTACLES = ['ERR_ADDRESS_IN_USE', 'ERR_UNSUPPORTED_PROTOCOL'];

/** An operation that waits for other servers. */
interface Task {
  readonly timeout: Timeout;
  /** The prefix of the timeout's message. */
  readonly failure: string;
  /** The message to log while it waits. */
  readonly waiting: string;
  /** The codes of the errors that end it. */
  readonly finalCodes: readonly string[];
  /** Called after an attempt that will be repeated. */
  readonly onRetry?: (error: Error) => void;
  /** @param signal aborted when the attempt or the whole call ends; check it before any change */
  attempt(signal: AbortSignal): Promise<void>;
}

/** Repeats a task's attempts until one succeeds, and logs why they fail. */
export function keepTrying({ clock, closing, logger }: LocalServer, task: Task): Future<void> {
  let warnAtMs = clock.monotonicMs() + WARNING_INTERVAL_MS;
  let hasWarned = false;
  let catchUpPauseMs = CATCH_UP_PAUSE_MS;
  const pauseAfter = (error: Error): number | null => {
    const code = codeOf(error);
    if (MISTAKES.includes(code) || task.finalCodes.includes(code)) return null;
    task.onRetry?.(error);
    if (clock.monotonicMs() >= warnAtMs || (!hasWarned && OBSTACLES.includes(code))) {
      logger.warn({ reason: error.message }, task.waiting);
      warnAtMs = clock.monotonicMs() + WARNING_INTERVAL_MS;
      hasWarned = true;
    }
    if (OBSTACLES.includes(code)) return OBSTACLE_PAUSE_MS;
    if (code !== 'ERR_SERVER_NOT_READY') return PAUSE_MS;
    const pauseMs = catchUpPauseMs;
    catchUpPauseMs = Math.min(2 * pauseMs, PAUSE_MS);
    return pauseMs;
  };
  let current = new AbortController();
  const attempt = (): Promise<void> => {
    const own = new AbortController();
    current = own;
    return task.attempt(own.signal).finally(() => own.abort());
  };
  const { timeout, failure } = task;
  const done = retry({ clock, closing, timeout, failure, everyMs: pauseAfter }, attempt);
  const future = new SettableFuture<void>(clock);
  future.whenSettled(() => current.abort());
  done.then(
    () => future.succeed(),
    (error: unknown) => future.fail(asError(error)),
  );
  return future;
}
