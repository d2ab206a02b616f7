import { hasCode } from '../../raft/internal.ts';

/** The pause before a write or a read is tried again. */
export const RETRY_INTERVAL_MS = 20;

/** True if this leader will refuse every forwarded call, so that waiting would not help. */
export function isFinal(error: Error): boolean {
  return hasCode(error, 'ERR_UNSUPPORTED_PROTOCOL') || hasCode(error, 'ERR_PERMISSION_DENIED');
}
