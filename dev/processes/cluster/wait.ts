import { setTimeout as sleep } from 'node:timers/promises';

const MAX_INTERVAL_MS = 20;

/** Includes the cause, without which `fetch failed` is uninformative. */
function messageOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error.cause === undefined ? error.message : `${error.message} (${messageOf(error.cause)})`;
}

/** Polls until the result is neither `undefined` nor `false`. @throws Error on timeout */
export async function waitFor<T>(
  what: string,
  poll: () => Promise<T | undefined | false> | T | undefined | false,
  timeoutMs = 120_000,
): Promise<T> {
  const deadlineMs = performance.now() + timeoutMs;
  let problem = '';
  for (let intervalMs = 1; ; intervalMs = Math.min(2 * intervalMs, MAX_INTERVAL_MS)) {
    try {
      const found = await poll();
      if (found !== undefined && found !== false) return found;
      problem = '';
    } catch (error) {
      problem = `: ${messageOf(error)}`;
    }
    if (performance.now() > deadlineMs)
      throw new Error(`timed out after ${timeoutMs} ms waiting for ${what}${problem}`);
    await sleep(intervalMs);
  }
}
