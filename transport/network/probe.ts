import type { Clock } from '../../internal/time/clock.ts';
import { probeRequest } from '../../raft/ports/messages.ts';
import { isRefusal, type StreamConnection } from '../stream/stream-layer.ts';
import { encodeRequest } from './wire.ts';

/** A connection that stays open for so long has reached a server, which is busy. */
export const PROBE_MS = 1000;

/**
 * True if a new connection ends before the first byte of an answer, as it does at a proxy whose
 * server is dead. Sends a request, because some proxies dial their server only when bytes arrive.
 * Closes the connection, at the latest when `signal` is aborted.
 */
export function endsUnanswered(
  stream: StreamConnection,
  clock: Clock,
  signal: AbortSignal,
): Promise<boolean> {
  return new Promise((resolve) => {
    const settle = (isRefused: boolean): void => {
      timer.cancel();
      stream.end();
      resolve(isRefused);
    };
    const timer = clock.setTimer(PROBE_MS, () => settle(false));
    signal.addEventListener('abort', () => settle(false));
    stream.write(encodeRequest(probeRequest(), 'binary'));
    stream.start({
      received: () => settle(false),
      ended: () => settle(true),
      failed: (error) => settle(isRefusal(error)),
      drained: () => {},
    });
  });
}
