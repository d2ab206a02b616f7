import type { MessagePort } from 'node:worker_threads';
import { rejectNextTurn } from '../internal/time/next-turn.ts';
import { assertString } from '../internal/validators.ts';
import { WorkerThread } from '../internal/worker-thread.ts';
import { BatchApplyError } from '../raft/apply-failure.ts';
import { performStep, wrapError } from '../raft/errors.ts';
import { declareCapabilities } from '../raft/fsm-capabilities.ts';
import type { BatchingFSM, FSM, FSMSnapshot } from '../raft/ports/fsm.ts';
import type { Log } from '../raft/ports/log.ts';
import { lateWriteReporters, type RestoreReader } from '../raft/ports/snapshot.ts';
import { StateReader } from '../raft/state-reader.ts';
import { parseWorkerFSMArguments, type WorkerFSMOptions } from './arguments.ts';
import { decodeValue, type EncodedValue, encodeValue } from './cloned-values.ts';
import { FSMConnection } from './fsm-connection.ts';
import { type HostRequest, notCloneableError, packEntries, type ThreadTasks } from './protocol.ts';
import { StreamServer, type Streams } from './stream-server.ts';

/**
 * The methods of `T` that {@link WorkerFSM.call} can invoke: all except those that the node calls.
 *
 * @experimental
 */
export type CallableMethods<T> = {
  [Name in Exclude<
    keyof T & string,
    keyof BatchingFSM | 'storeConfiguration' | 'close'
  > as T[Name] extends (...parameters: never[]) => unknown ? Name : never]: Extract<
    T[Name],
    (...parameters: never[]) => unknown
  >;
};

/**
 * An FSM that runs in a worker thread. Create it with {@link newWorkerFSM}, pass it directly to
 * `newRaft`, and read its state with {@link WorkerFSM.call}. Only the node calls its other methods.
 *
 * @typeParam T the type of the FSM in the thread
 * @experimental
 *
 * @example
 * ```ts
 * import type { Raft } from 'quorate';
 * import type { WorkerFSM } from 'quorate/worker';
 *
 * type Inventory = WorkerFSM<{ stockOf(item: string): number }>;
 *
 * async function readStock(raft: Raft, fsm: Inventory, item: string): Promise<number> {
 *   await raft.readIndex(); // makes the read linearizable
 *   return await fsm.call('stockOf', item);
 * }
 * ```
 */
export interface WorkerFSM<T> extends BatchingFSM {
  /**
   * Invokes a method of the FSM in its thread, to read the state. **The method must not change the
   * state.** Calls take turns with commands, and no command runs until the method has returned or its
   * promise has settled. It must therefore never wait for a command.
   *
   * It sees every command whose future has resolved, or that a resolved `readIndex`,
   * `barrier` or `waitForApplied` covers. In Go, the counterpart is a read under the FSM's mutex.
   *
   * @param name the name of the method
   * @param parameters its arguments, which are copied by structured clone, as is its result
   * @returns rejects with a copy of the error that the method throws; with `ERR_INVALID_ARGUMENT`
   *   if there is no such method, or an argument cannot be cloned; with `ERR_NOT_CLONEABLE` if the
   *   result cannot be cloned; and with `ERR_FSM_WORKER` if the FSM has failed or is closed
   */
  call<Name extends keyof CallableMethods<T>>(
    name: Name,
    ...parameters: Parameters<CallableMethods<T>[Name]>
  ): Promise<Awaited<ReturnType<CallableMethods<T>[Name]>>>;
  /**
   * Waits for earlier calls, calls the FSM's own `close()` if it has one, and ends the thread.
   * `Raft.shutdown` does this, so call it only for an FSM that never ran in a node: after
   * `recoverCluster`, or if `newRaft` failed. Closing the FSM of a running node stops that node.
   *
   * @returns rejects with the error of the FSM's `close()`, after the thread has ended
   */
  close(): Promise<void>;
}

function decodeResponse(response: EncodedValue): unknown {
  try {
    return decodeValue(response);
  } catch (thrown) {
    return notCloneableError('the command was applied, but its response', thrown);
  }
}

function encodeParameters(parameters: readonly unknown[]): EncodedValue {
  try {
    return encodeValue(parameters);
  } catch (thrown) {
    throw wrapError('ERR_INVALID_ARGUMENT', 'the arguments of call() cannot be cloned', thrown);
  }
}

/** Implements the FSM interfaces by forwarding each call to the thread. */
class ForwardingFSM implements BatchingFSM {
  /** Set if the FSM in the thread has this method. */
  readonly checkRestore?: (reader: RestoreReader) => Promise<void>;
  readonly #connection: FSMConnection;
  #snapshotCount = 0;

  constructor(connection: FSMConnection, hasCheckRestore: boolean) {
    this.#connection = connection;
    if (!hasCheckRestore) return;
    this.checkRestore = (reader) => this.#sendSnapshot('checkRestore', reader);
  }

  async apply(log: Log): Promise<unknown> {
    try {
      return (await this.#sendEntries('apply', [log]))[0];
    } catch (thrown) {
      throw thrown instanceof BatchApplyError ? thrown.cause : thrown;
    }
  }

  applyBatch(logs: readonly Log[]): Promise<readonly unknown[]> {
    return this.#sendEntries('applyBatch', logs);
  }

  async snapshot(): Promise<FSMSnapshot> {
    this.#snapshotCount += 1;
    const snapshotID = this.#snapshotCount;
    await this.#connection.send({ kind: 'snapshot', snapshotID });
    return {
      persist: async (sink) => {
        const sinkID = sink.id();
        const lateWritePort = this.#connection.lateWrites.open(lateWriteReporters.get(sink));
        const [hasLeftSinkOpen] = await this.#sendWithStreams(
          { sink },
          (port) => ({ kind: 'persist', snapshotID, sinkID, port, lateWritePort }),
          [lateWritePort],
        );
        // The node treats the sink as the FSM in the thread has left it.
        if (!hasLeftSinkOpen) await sink.close();
      },
      release: async () => void (await this.#connection.send({ kind: 'release', snapshotID })),
    };
  }

  restore(reader: RestoreReader): Promise<void> {
    return this.#sendSnapshot('restore', reader);
  }

  async call(name: unknown, ...parameters: readonly unknown[]): Promise<unknown> {
    try {
      const [result] = await this.#connection.send({
        kind: 'call',
        name: assertString('name', name),
        parameters: encodeParameters(parameters),
      });
      return decodeValue(result);
    } catch (error) {
      return await rejectNextTurn(undefined, error);
    }
  }

  close(): Promise<void> {
    return this.#connection.close();
  }

  async #sendEntries(kind: 'apply' | 'applyBatch', logs: readonly Log[]): Promise<unknown[]> {
    const entries = packEntries(logs);
    const responses = await this.#connection.send({ kind, entries }, [entries.buffer]);
    return responses.map(decodeResponse);
  }

  async #sendSnapshot(kind: 'restore' | 'checkRestore', reader: RestoreReader): Promise<void> {
    const { meta } = reader;
    const sizeBytes = StateReader.delegate(reader);
    await this.#sendWithStreams({ reader }, (port) => ({ kind, meta, sizeBytes, port }));
  }

  async #sendWithStreams(
    streams: Streams,
    newRequest: (port: MessagePort) => HostRequest,
    otherPorts: readonly MessagePort[] = [],
  ): Promise<readonly unknown[]> {
    const server = new StreamServer(streams);
    try {
      return await this.#connection.send(newRequest(server.threadPort), [
        server.threadPort,
        ...otherPorts,
      ]);
    } finally {
      const closed = server.close();
      // As with an inline FSM, do not wait for a read that the FSM has abandoned.
      if (streams.sink !== undefined) await closed;
    }
  }
}

/**
 * Runs an FSM in its own worker thread, so that a slow `apply`, `persist` or `restore` does not
 * delay heartbeats or cause an election. This is the counterpart of the goroutine on which
 * hashicorp/raft calls its FSM (`runFSM`). Pass the result directly to `newRaft`, and read the state
 * with {@link WorkerFSM.call}. `Raft.shutdown` closes it.
 *
 * The FSM may implement `BatchingFSM`, `ConfigurationStore` and `checkRestore`, and may have side
 * effects such as a database file. Its snapshots (§7) are written and restored in the same thread.
 * Responses and errors are copied by structured clone. A response that cannot be cloned is replaced
 * by an `ERR_NOT_CLONEABLE` error. If the thread exits, has an uncaught error or runs out of heap,
 * the node stops with `ERR_FSM_WORKER`. `checkCommand`, typed and durable state machines, and
 * replicas are not supported.
 *
 * @typeParam T the type of FSM that the module creates, against which `call` is checked
 * @param module the URL or absolute path of a module whose default export is a function that returns
 *   a new FSM, or a promise of one. Only the thread imports it
 * @param argument the factory receives a structured clone of it, in which a `Buffer` is a
 *   `Uint8Array` and an instance of your class is a plain object
 * @param options limits for the worker thread, and the objects to transfer to it
 * @returns rejects with `ERR_INVALID_ARGUMENT` for an invalid parameter, with `ERR_FSM_WORKER` if
 *   the thread cannot start or the module does not provide a supported FSM, and with
 *   `ERR_UNSUPPORTED_PLATFORM` if quorate is bundled
 * @experimental
 *
 * @example
 * ```ts
 * import type { FSM } from 'quorate';
 * import { newWorkerFSM } from 'quorate/worker';
 *
 * interface Inventory extends FSM {
 *   stockOf(item: string): number;
 * }
 *
 * // inventory.js: export default (options) => new Inventory(options);
 * async function readStock(): Promise<number> {
 *   const fsm = await newWorkerFSM<Inventory>(new URL('./inventory.js', import.meta.url));
 *   return await fsm.call('stockOf', 'apples');
 * }
 * ```
 */
export async function newWorkerFSM<T = Record<string, (...parameters: unknown[]) => unknown>>(
  module: URL | string,
  argument?: unknown,
  options: WorkerFSMOptions = {},
): Promise<WorkerFSM<T>> {
  const { url, cloned, maxHeapMiB } = parseWorkerFSMArguments(module, argument, options);
  const thread = await performStep('ERR_FSM_WORKER', 'failed to start a worker thread', () =>
    WorkerThread.start<ThreadTasks>({
      entry: 'fsm',
      concurrentTasks: Number.MAX_SAFE_INTEGER,
      maxHeapMiB,
    }),
  );
  const connection = new FSMConnection(thread);
  try {
    const { hasCheckRestore, receivesConfigurations } = await connection.start(url, cloned);
    const fsm: FSM = new ForwardingFSM(connection, hasCheckRestore);
    declareCapabilities(fsm, { thread: connection, dropsConfigurations: !receivesConfigurations });
    // Only the thread knows the FSM's methods, and it checks each call.
    return fsm as WorkerFSM<T>;
  } catch (error) {
    await thread.terminate();
    throw wrapError('ERR_FSM_WORKER', `failed to create an FSM from ${url}`, error);
  }
}
