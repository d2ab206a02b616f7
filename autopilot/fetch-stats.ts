import { onAbort } from '../internal/abort.ts';
import type { Clock } from '../internal/time/clock.ts';
import { sleep } from '../internal/time/wait.ts';
import type { ServerID } from '../raft/configuration.ts';
import type { ApplicationIntegration } from './application.ts';
import type { AutopilotServer, ServerStats } from './servers.ts';

/** How {@link fetchStats} asks. */
export interface FetchOptions {
  readonly app: ApplicationIntegration;
  readonly clock: Clock;
  readonly limitMs: number;
  /** Ends the wait; must not be aborted yet. */
  readonly signal: AbortSignal;
}

/**
 * Asks all servers at the same time. Returns the answers that came within the limit, whatever the
 * program does with the others.
 */
export async function fetchStats(
  servers: readonly AutopilotServer[],
  { app, clock, limitMs, signal }: FetchOptions,
): Promise<Map<ServerID, ServerStats>> {
  const answers = new Map<ServerID, ServerStats>();
  const request = new AbortController();
  const ask = async (server: AutopilotServer): Promise<void> => {
    try {
      const stats = await app.fetchServerStats(server, request.signal);
      if (!request.signal.aborted) answers.set(server.id, stats);
    } catch {
      // A server that does not answer is judged by its last answer.
    }
  };
  const stopWaiting = onAbort(signal, () => request.abort());
  await Promise.race([Promise.all(servers.map(ask)), sleep(clock, limitMs, request.signal)]);
  stopWaiting();
  request.abort();
  return answers;
}
