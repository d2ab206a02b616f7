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

/** Times consecutive calls, after a warm-up. */
export async function timedCalls(
  { calls = 0, warmUpCalls = 0 }: Task,
  call: (number: number) => unknown,
): Promise<object> {
  const run = async (first: number, count: number): Promise<void> => {
    for (let number = first; number < first + count; number += 1) await call(number);
  };
  await run(0, warmUpCalls);
  return timed(() => run(warmUpCalls, calls));
}
