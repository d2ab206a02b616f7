import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

let collect: (() => void) | undefined;

/** Forces garbage collection, even without `--expose-gc`. */
export function collectGarbage(): void {
  setFlagsFromString('--expose-gc');
  collect ??= runInNewContext('gc') as () => void;
  collect();
  // Another thread frees the bytes of dead buffers, and the next collection waits for it.
  collect();
}

/** Returns memory and handle usage after a full garbage collection. */
export async function memory() {
  // Some memory is freed only one event loop iteration after its owner is collected.
  for (let round = 0; round < 4; round += 1) {
    collectGarbage();
    await sleep(10);
  }
  const { heapUsed, external } = process.memoryUsage();
  const resources = process.getActiveResourcesInfo();
  const sockets = resources.filter((kind) => kind === 'TCPSocketWrap').length;
  const listeners = process
    .eventNames()
    .reduce((sum, name) => sum + process.listenerCount(name), 0);
  return { heapUsed, external, sockets, resources: resources.length, listeners };
}

/** Collects garbage for up to five seconds, and returns for each reference whether it is gone. */
export async function areCollected(references: readonly WeakRef<object>[]): Promise<boolean[]> {
  const areGone = () => references.map((reference) => reference.deref() === undefined);
  for (let round = 0; round < 50 && areGone().includes(false); round += 1) {
    // `deref` keeps its result alive until the next turn.
    await sleep(100);
    collectGarbage();
  }
  return areGone();
}
