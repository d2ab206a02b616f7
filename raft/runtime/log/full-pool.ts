import { formatDuration } from '../../../internal/time/duration.ts';
import { asError } from '../../errors.ts';
import type { NodeContext } from '../context.ts';

/** Logs that a call of a store waits for a thread, and lets a leader give up its leadership. */
export function reportFullPool(context: NodeContext, call: string, waitedMs: number): void {
  const { log, leadership } = context.node;
  try {
    log.warn(
      { call, time: formatDuration(waitedMs) },
      'the thread pool of Node.js is full, and the stores wait for it: ' +
        'raise UV_THREADPOOL_SIZE, or run fewer calls of crypto, zlib and fs at once',
    );
  } catch (error) {
    context.fail(asError(error));
  }
  if (leadership !== null) context.stepPeer({ kind: 'storesBlocked', leadership });
}
