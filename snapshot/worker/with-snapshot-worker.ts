import { isAbsolute } from 'node:path';
import { pathToFileURL } from 'node:url';
import { types } from 'node:util';
import { assertOptions, describe, throwInvalid } from '../../internal/checks.ts';
import { assertNotBundled } from '../../internal/files/platform.ts';
import { forwardTo } from '../../internal/forward-to.ts';
import { isPlainObject } from '../../internal/type-guards.ts';
import { integerInRange, optional } from '../../internal/validators.ts';
import { performStep, wrapError } from '../../raft/errors.ts';
import type { FSM } from '../../raft/ports/fsm.ts';
import { setSnapshotBuilder } from '../../raft/ports/snapshot-builder.ts';
import { watchSnapshotCalls } from '../../raft/ports/unisolated-snapshots.ts';
import { importFactory } from './fsm-module.ts';
import { SnapshotThread } from './thread.ts';
import { FSM_METHODS, WorkerBuilder } from './worker-builder.ts';

const MIN_HEAP_MIB = 16;

/** Options for the thread that {@link withSnapshotWorker} starts. */
export interface SnapshotWorkerOptions {
  /**
   * The thread's heap limit in MiB, 16 or more. A thread that exceeds it is terminated, and the node
   * takes its snapshots on the main thread until it restarts. Buffers do not count towards the
   * limit, and a single allocation far beyond it can abort the whole process. Node's
   * `--max-old-space-size` flag overrides this option. Default: Node's limit for worker threads.
   */
  readonly maxHeapMiB?: number;
}

/** Terminates the thread of an FSM that no node shuts down, for example because `newRaft` failed. */
const unusedThreads = new FinalizationRegistry<SnapshotThread>((thread) => void thread.terminate());

/**
 * Creates an FSM whose snapshots are built in a worker thread. Pass the result directly to
 * `newRaft`; `Raft.shutdown` terminates the thread. Go has no counterpart, because it runs
 * `FSMSnapshot.Persist` on a goroutine.
 *
 * For each snapshot (§7 of the paper, §5.1 of the thesis), the worker creates a second FSM, restores
 * the previous snapshot, replays the log and calls the FSM's own `snapshot` and `persist`. The
 * snapshot format does not change. If a build fails, the node logs a warning and snapshots the live
 * FSM on the main thread instead. It does the same if you wrap the result or replace its methods, so
 * add wrappers inside the module's factory.
 *
 * **A build needs memory for a second copy of the state, and applies every command a second time.**
 * The FSM must keep all its state in memory, change that state only through the log and `restore`,
 * and have no side effects.
 *
 * @typeParam T the type of FSM that the module creates
 * @param module the URL or absolute path of a module whose default export is a function that returns
 *   a new FSM, or a promise of one. Both threads import it during this call
 * @param argument a JSON value; every call of the factory receives a copy
 * @param options limits for the worker thread
 * @returns the live FSM. Rejects with `ERR_INVALID_ARGUMENT` for an invalid parameter, with
 *   `ERR_SNAPSHOT_WORKER` if the thread cannot start or the module does not provide an in-memory FSM
 *   in both threads, and with `ERR_UNSUPPORTED_PLATFORM` if quorate is bundled
 *
 * @example
 * ```ts
 * import type { FSM } from 'quorate';
 * import { withSnapshotWorker } from 'quorate/snapshot/worker';
 *
 * // inventory.js: export default (options) => new Inventory(options);
 * function createInventory(): Promise<FSM> {
 *   return withSnapshotWorker(new URL('./inventory.js', import.meta.url), { gzipLevel: 1 });
 * }
 * ```
 */
export async function withSnapshotWorker<T extends FSM = FSM>(
  module: URL | string,
  argument?: unknown,
  options: SnapshotWorkerOptions = {},
): Promise<T> {
  const source = { url: moduleURL(module), argumentJSON: toLosslessJSON(argument) };
  const given = assertOptions('options', options, ['maxHeapMiB']);
  const maxHeapMiB = optional(integerInRange(MIN_HEAP_MIB))('maxHeapMiB', given.maxHeapMiB);
  assertNotBundled();

  const failure = `failed to create an FSM from ${source.url}`;
  const fsm = await performStep('ERR_SNAPSHOT_WORKER', failure, async () => {
    const createFSM = await importFactory<T>(source);
    const live = asModifiable(await createFSM());
    watchSnapshotCalls(live);
    return live;
  });
  const thread = await performStep('ERR_SNAPSHOT_WORKER', 'failed to start a worker thread', () =>
    SnapshotThread.start({ concurrentTasks: 1, maxHeapMiB }),
  );
  try {
    await thread.run('load', source);
  } catch (error) {
    await thread.terminate();
    throw wrapError('ERR_SNAPSHOT_WORKER', `${failure} in the worker thread`, error);
  }
  setSnapshotBuilder(fsm, new WorkerBuilder(thread, fsm));
  unusedThreads.register(fsm, thread);
  return fsm;
}

/**
 * Returns `fsm` if its methods can safely be replaced, or else an object that forwards to it. A
 * frozen or sealed FSM rejects the change, and a proxy would pass it on to its target.
 */
function asModifiable<T extends FSM>(fsm: T): T {
  if (Object.isExtensible(fsm) && !types.isProxy(fsm)) return fsm;
  const forwarder = forwardTo(fsm);
  // These are own properties so that they keep their identity, which `WorkerBuilder` checks.
  const methods = FSM_METHODS.filter((name) => name in fsm).map((name) => [
    name,
    Reflect.get(forwarder, name),
  ]);
  return Object.setPrototypeOf(Object.fromEntries(methods), forwarder);
}

function moduleURL(module: unknown): string {
  const location: unknown = typeof module === 'string' ? module : Object(module).href;
  if (typeof location === 'string') {
    if (isAbsolute(location)) return pathToFileURL(location).href;
    if (URL.canParse(location)) return location;
  }
  const expected = "an absolute path or a URL, such as new URL('./fsm.js', import.meta.url)";
  return throwInvalid('module', expected, module);
}

/** Like `JSON.stringify`, but rejects values that it would silently drop or convert. */
function toLosslessJSON(argument: unknown): string | undefined {
  function check(this: Record<string, unknown>, key: string): unknown {
    const value = this[key];
    const isJSON =
      value === null ||
      typeof value === 'string' ||
      typeof value === 'boolean' ||
      Number.isFinite(value) ||
      Array.isArray(value) ||
      isPlainObject(value);
    if (isJSON || (value === undefined && !Array.isArray(this))) return value;
    const found = typeof value === 'object' ? 'a class instance' : describe(value);
    throw new Error(key === '' ? `got ${found}` : `property "${key}" is ${found}`);
  }
  try {
    return JSON.stringify(argument, check);
  } catch (error) {
    throw wrapError('ERR_INVALID_ARGUMENT', 'the factory argument must be a JSON value', error);
  }
}
