import { RaftError } from '../../internal/raft-error.ts';
import type { Clock } from '../../internal/time/clock.ts';
import { isWithin } from '../../internal/time/wait.ts';
import type { Parts } from './parts.ts';

/** Stores and state machines that a stopped node still uses. */
const busy = new WeakMap<object, string>();

/**
 * Prevents other nodes from using `parts` until `end`: an unfinished write of the stopped node may
 * still reach the disk, and overwrite what the next node has read or written (rule 19).
 */
export function holdUntil(
  end: Promise<unknown>,
  what: string,
  parts: readonly object[],
): Promise<unknown> {
  for (const part of parts) busy.set(part, what);
  const release = (): void => {
    for (const part of parts) busy.delete(part);
  };
  end.then(release, release);
  return end;
}

/** Throws if an earlier node still uses one of these parts. */
export function checkReleased({ fsm, logs, stable }: Parts): void {
  const what = [logs, stable, fsm].map((part) => busy.get(part)).find((text) => text !== undefined);
  if (what === undefined) return;
  const text =
    `expected stores and a state machine that no node uses, but ${what} of the node that was ` +
    'shut down has not ended: wait for it, or end the process';
  throw new RaftError('ERR_SHUTDOWN_INCOMPLETE', text);
}

/** Waits for all, up to a time limit, and names those that have not ended. */
export async function untilEnded(
  clock: Clock,
  ends: Map<string, Promise<unknown>>,
  limitMs: number,
): Promise<void> {
  const all = [...ends].map(async ([what, end]) => {
    await end;
    ends.delete(what);
  });
  if (await isWithin(clock, limitMs, Promise.all(all))) return;
  const text = `${[...ends.keys()].join(', ')} did not end within ${limitMs} ms`;
  throw new RaftError('ERR_SHUTDOWN_INCOMPLETE', text);
}
