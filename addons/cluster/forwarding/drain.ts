import { sleep } from '../../../internal/time/wait.ts';
import type { LocalServer } from '../local-server.ts';

/** The limit for each wait of a shutdown or a handover. */
const DRAIN_TIMEOUT_MS = 500;
export const DRAIN_INTERVAL_MS = 5;

/** Waits briefly while `isBusy` holds. */
export async function drain({ clock }: LocalServer, isBusy: () => boolean): Promise<void> {
  const deadlineMs = clock.monotonicMs() + DRAIN_TIMEOUT_MS;
  while (isBusy() && clock.monotonicMs() < deadlineMs) await sleep(clock, DRAIN_INTERVAL_MS);
}
