import { types } from 'node:util';
import { forwardTo } from '../internal/forward-to.ts';
import { WorkerThread } from '../internal/worker-thread.ts';
import { performStep, wrapError } from '../raft/errors.ts';
import { declareCapabilities } from '../raft/fsm-capabilities.ts';
import type { FSM } from '../raft/ports/fsm.ts';
import { watchSnapshotCalls } from '../raft/ports/unisolated-snapshots.ts';
import { parseSnapshotWorkerArguments, type SnapshotWorkerOptions } from './arguments.ts';
import { importModule } from './fsm-module.ts';
import type { ThreadTasks } from './protocol.ts';
import { FSM_METHODS, WorkerBuilder } from './worker-builder.ts';

/** Terminates the thread of an FSM that no node shuts down, for example because `newRaft` failed. */
const unusedThreads = new FinalizationRegistry<WorkerThread<ThreadTasks>>(
  (thread) => void thread.terminate(),
);

/**
 * Creates an FSM whose snapshots are built in a worker thread. Pass the result directly to
 * `newRaft`; `Raft.shutdown` terminates the thread. Go has no counterpart, because it runs
 * `FSMSnapshot.Persist` on a goroutine.
 *
 * For each snapshot (§7 of the paper, §5.1 of the thesis), the worker creates a second FSM, restores
 * the previous snapshot, replays the log and calls the FSM's own `snapshot` and `persist`. The
 * snapshot format does not change. If a build fails, the node logs a warning and snapshots the live
 * FSM on the main thread instead. Once per run, it also encodes the live FSM to verify a build; see
 * {@link SnapshotWorkerOptions.verifyLargeState}.
 *
 * Add wrappers inside the module's factory. A proxy, a copy or a `typedFSM` of the result fails at
 * startup with `ERR_INVALID_ARGUMENT`. If you delegate to the result from another object, or replace
 * one of its `FSM` methods such as `apply`, the node takes every snapshot on the main thread.
 *
 * **A build makes a second copy of the state, and applies every command a second time.** The guide
 * to worker snapshots gives the memory budget, which is several times the process's use at rest.
 * The FSM must keep all its state in memory, change that state only through the log and `restore`,
 * and have no side effects. On Linux, the node stops the thread if the process reaches 90% of its
 * memory limit during a build. Commands pause for each snapshot on the main thread.
 *
 * @typeParam T the type of FSM that the module creates
 * @param module the URL or absolute path of a module whose default export is a function that returns
 *   a new FSM, or a promise of one. Both threads import it during this call
 * @param argument a JSON value; every call of the factory receives a copy
 * @param options the thread's heap limit, and which builds to verify
 * @returns the live FSM. Rejects with `ERR_INVALID_ARGUMENT` for an invalid parameter, with
 *   `ERR_SNAPSHOT_WORKER` if the thread cannot start or the module does not provide an in-memory FSM
 *   in both threads, and with `ERR_UNSUPPORTED_PLATFORM` if quorate is bundled
 *
 * @example
 * ```ts
 * import type { FSM } from 'quorate';
 * import { withSnapshotWorker } from 'quorate/worker';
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
  const { source, maxHeapMiB, verification } = parseSnapshotWorkerArguments(
    module,
    argument,
    options,
  );
  const failure = `failed to create an FSM from ${source.url}`;
  const fsm = await performStep('ERR_SNAPSHOT_WORKER', failure, async () => {
    const createFSM = await importModule<T>(source);
    const live = asModifiable(await createFSM());
    watchSnapshotCalls(live);
    return live;
  });
  const thread = await performStep('ERR_SNAPSHOT_WORKER', 'failed to start a worker thread', () =>
    WorkerThread.start<ThreadTasks>({ entry: 'fsm', concurrentTasks: 1, maxHeapMiB }),
  );
  try {
    await thread.run('load', source);
  } catch (error) {
    await thread.terminate();
    throw wrapError('ERR_SNAPSHOT_WORKER', `${failure} in the worker thread`, error);
  }
  declareCapabilities(fsm, { builder: new WorkerBuilder(thread, fsm, verification) });
  unusedThreads.register(fsm, thread, thread);
  // The registry retains the thread, and the stack trace of a stopped thread's failure can retain
  // the FSM, which would then never be collected.
  void thread.stopped.then(() => unusedThreads.unregister(thread));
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
