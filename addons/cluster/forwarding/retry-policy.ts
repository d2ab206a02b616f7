import { codeOf } from '../../../raft/internal.ts';

/** The pause before a write or a read is tried again. */
export const RETRY_INTERVAL_MS = 20;

/** True if every forwarded call will be refused, so that waiting would not help. */
export function isFinal(error: Error): boolean {
  return ['ERR_UNSUPPORTED_PROTOCOL', 'ERR_PERMISSION_DENIED', 'ERR_REMOVED'].includes(
    codeOf(error),
  );
}
