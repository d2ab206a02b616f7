import { RaftError } from '../../internal/raft-error.ts';
import type { Clock } from '../../internal/time/clock.ts';
import { resolvesWithin } from '../../internal/time/wait.ts';
import type { NodeDependencies } from './shared/node-dependencies.ts';

/** Stores and state machines that a stopped node still uses. */
const busy = new WeakMap<object, string>();

/**
 * Prevents other nodes from using `parts` until `end` settles. The stopped node's unfinished write
 * may still reach the disk and overwrite what the next node has read or written (invariant 19: wait
 * for the last write at shutdown).
 */
export function markInUseUntil(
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

/** Throws if a previous node is still using the stores or the state machine. */
export function assertNotInUse({ fsm, logs, stable }: NodeDependencies): void {
  const what = [logs, stable, fsm].map((part) => busy.get(part)).find((text) => text !== undefined);
  if (what === undefined) return;
  const text =
    `the stores or state machine are still in use: ${what} on the previous node ` +
    'has not finished; wait for it, or exit the process';
  throw new RaftError('ERR_SHUTDOWN_INCOMPLETE', text);
}

/** Waits for all shutdown tasks. On timeout, rejects with the names of the unfinished ones. */
export async function awaitShutdownTasks(
  clock: Clock,
  tasks: Map<string, Promise<unknown>>,
  timeoutMs: number,
): Promise<void> {
  const all = [...tasks].map(async ([what, end]) => {
    await end;
    tasks.delete(what);
  });
  if (await resolvesWithin(clock, timeoutMs, Promise.all(all))) return;
  const text = `${[...tasks.keys()].join(', ')} did not finish within ${timeoutMs} ms`;
  throw new RaftError('ERR_SHUTDOWN_INCOMPLETE', text);
}
