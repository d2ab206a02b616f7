import { setTimeout as sleep } from 'node:timers/promises';

const INTERVAL_MS = 20;

/** With the cause: that of `fetch failed` is the only one that tells anything. */
function messageOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error.cause === undefined ? error.message : `${error.message} (${messageOf(error.cause)})`;
}

/** Asks again and again until there is an answer. @throws Error when there is none in time */
export async function waitFor<T>(
  what: string,
  look: () => Promise<T | undefined | false>,
  limitMs = 120_000,
): Promise<T> {
  const endMs = performance.now() + limitMs;
  let problem = '';
  for (;;) {
    try {
      const found = await look();
      if (found !== undefined && found !== false) return found;
      problem = '';
    } catch (error) {
      problem = `: ${messageOf(error)}`;
    }
    if (performance.now() > endMs) throw new Error(`waited ${limitMs} ms for ${what}${problem}`);
    await sleep(INTERVAL_MS);
  }
}
