import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { countFullCollections } from '../../processes/peer/pauses.ts';
import type { NodeContender } from '../plan/contenders.ts';
import type { Operation } from '../plan/operations.ts';

/** GC entries reach their observer asynchronously. */
const OBSERVER_DELAY_MS = 10;

/** The argument of an operation's process, in either language. */
export interface Task extends Omit<Operation, 'operation'>, Omit<NodeContender, 'name' | 'kind'> {
  readonly operation: Operation['operation'] | 'fill';
  /** The address and directory of the first server. Its log outlives the process. */
  readonly address: string;
  readonly data: string;
  /** An empty directory for everything else. */
  readonly scratch: string;
}

/** Returns the CPU time and elapsed time of `run`, and the number of full collections. */
export function timed(run: () => PromiseLike<unknown>): Promise<object> {
  return countFullCollections(async () => {
    const startMs = performance.now();
    const before = process.cpuUsage();
    await run();
    const { user, system } = process.cpuUsage(before);
    const elapsedMs = performance.now() - startMs;
    await sleep(OBSERVER_DELAY_MS);
    return { cpuMs: (user + system) / 1000, elapsedMs };
  });
}

/** Warms up with `calls` consecutive calls, and times as many more. */
export async function timedCalls(
  { calls = 1 }: Task,
  call: (number: number) => unknown,
): Promise<object> {
  const run = async (first: number): Promise<void> => {
    for (let number = first; number < first + calls; number += 1) await call(number);
  };
  await run(0);
  return timed(() => run(calls));
}
