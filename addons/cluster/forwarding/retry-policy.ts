import type { Timeout } from '../../../index.ts';
import { codeOf } from '../../../raft/internal.ts';
import { retry } from '../../forwarding/retry.ts';
import type { LocalServer } from '../local-server.ts';

/** The pause before a write or a read is tried again. */
export const RETRY_INTERVAL_MS = 20;

/** True if every forwarded call will be refused, so that waiting would not help. */
export function isFinal(error: Error): boolean {
  return ['ERR_UNSUPPORTED_PROTOCOL', 'ERR_PERMISSION_DENIED', 'ERR_REMOVED'].includes(
    codeOf(error),
  );
}

/** Repeats a call that changes nothing, until it succeeds or its error is final. */
export function retryCall<T>(
  { clock, closing }: LocalServer,
  timeout: Timeout,
  failure: string,
  attempt: () => Promise<T>,
): Promise<T> {
  const everyMs = (error: Error) => (isFinal(error) ? null : RETRY_INTERVAL_MS);
  return retry({ clock, closing, timeout, failure, everyMs }, attempt);
}
