/** The worker thread's side of `newWorkerFSM`: makes all calls to the application's FSM. */
import { setImmediate } from 'node:timers/promises';
import type { MessagePort } from 'node:worker_threads';
import { assert } from '../internal/assert.ts';
import { invalidArgument } from '../internal/checks.ts';
import { isPromiseLike } from '../internal/deferred.ts';
import { fillYoungHeap } from '../internal/gc.ts';
import { RaftError } from '../internal/raft-error.ts';
import { hasMethod } from '../internal/type-guards.ts';
import { decodeConfiguration } from '../raft/configuration-codec.ts';
import { asError, throwIfError } from '../raft/errors.ts';
import {
  checkResponses,
  checkSnapshot,
  type FSM,
  type FSMSnapshot,
  isBatchingFSM,
  isCheckingFSM,
  isConfigurationStore,
} from '../raft/ports/fsm.ts';
import { copyLog, type Log, LogType } from '../raft/ports/log.ts';
import type { CountingReader, RestoreReader, SnapshotSink } from '../raft/ports/snapshot.ts';
import { persistInto } from '../raft/runtime/snapshot/persist.ts';
import { decodeValue, type EncodedValue, encodeValue } from './cloned-values.ts';
import {
  type HostRequest,
  type HostResponse,
  notCloneableError,
  type RestoreRequest,
  unpackEntries,
} from './protocol.ts';
import { BufferedWriter, StreamClient } from './thread-io.ts';

const RESERVED_METHODS = [
  'apply',
  'applyBatch',
  'storeConfiguration',
  'snapshot',
  'restore',
  'checkRestore',
  'close',
];

/** How often the buffered writes of a paused `persist` are sent, so that a failure can reach it. */
const IDLE_FLUSH_MS = 10;

/** Copies an entry out of its batch. Its data gets a buffer of its own, which can be transferred. */
function copyForFSM(log: Log): Log {
  return { ...copyLog({ ...log, data: null }), data: new Uint8Array(log.data ?? []) };
}

/** A result that cannot be cloned must not stop the node, because every server would stop on it. */
function encodeResponse(response: unknown): EncodedValue {
  try {
    return encodeValue(response);
  } catch (thrown) {
    return encodeValue(notCloneableError('the command was applied, but its response', thrown));
  }
}

/** Passes a snapshot to an FSM method. Rejects if a read fails, even if the FSM ignores that. */
async function readWith(
  method: (reader: RestoreReader & CountingReader) => unknown,
  { meta, port }: RestoreRequest,
): Promise<void> {
  const main = new StreamClient(port);
  const failures: unknown[] = [];
  let readBytes = 0;
  let hasReturned = false;
  async function* read(): AsyncGenerator<Uint8Array> {
    for (;;) {
      const chunk = await main.readChunk().catch((error: unknown) => {
        // Nothing would handle the failure of a read that the FSM has abandoned.
        if (hasReturned) return null;
        failures.push(error);
        throw error;
      });
      if (chunk === null) return;
      readBytes += chunk.length;
      fillYoungHeap(chunk.length);
      yield chunk;
    }
  }
  const chunks = read();
  try {
    throwIfError(
      await method({ meta, count: () => readBytes, [Symbol.asyncIterator]: () => chunks }),
    );
  } finally {
    hasReturned = true;
  }
  if (failures.length > 0) throw failures[0];
}

async function persist(snapshot: FSMSnapshot, sinkID: string, port: MessagePort): Promise<void> {
  const main = new StreamClient(port);
  const output = new BufferedWriter((chunk) => main.write(chunk));
  const timer = setInterval(() => output.flushIfIdle(), IDLE_FLUSH_MS);
  let closed: Promise<void> | undefined;
  const sink: SnapshotSink = {
    id: () => sinkID,
    write: (chunk) => output.write(chunk),
    close: () => (closed = output.flush().then(() => main.closeSink())),
    // `persistInto` then rejects, and the node cancels the store's sink.
    cancel: async () => {},
  };
  try {
    await persistInto(sink, snapshot);
    await output.flush();
  } finally {
    clearInterval(timer);
    // Do not close the port under a call that `persist` has not awaited.
    await Promise.allSettled([output.settled(), closed]);
  }
}

/** Runs the requests of a `WorkerFSM` against the FSM in this thread. */
export class FSMHost {
  readonly #fsm: FSM;
  readonly #snapshots = new Map<number, FSMSnapshot>();
  /** Resolves when every request for exclusive access so far has finished. Never rejects. */
  #queue: Promise<unknown> = Promise.resolve();
  /** The error that left the state half changed. Only a successful restore clears it. */
  #failure: Error | null = null;

  constructor(fsm: FSM) {
    if (isCheckingFSM(fsm)) {
      throw invalidArgument(
        'a worker FSM cannot have checkCommand(), so it cannot be a typedFSM(); ' +
          'validate and encode commands before you call raft.apply()',
      );
    }
    this.#fsm = fsm;
  }

  /** Rejects with what the FSM has thrown, unless the response identifies a failed entry. */
  handle(request: Exclude<HostRequest, { kind: 'start' }>): Promise<HostResponse> {
    switch (request.kind) {
      case 'apply':
        return this.#exclusive(() => this.#applyEach(unpackEntries(request.entries)));
      case 'applyBatch':
        return this.#exclusive(() => this.#applyBatch(unpackEntries(request.entries)));
      case 'call':
        return this.#exclusive(() => this.#call(request.name, request.parameters));
      case 'snapshot':
        return this.#exclusive(() => this.#snapshot(request.snapshotID));
      case 'restore':
        return this.#exclusive(() => this.#restore(request));
      case 'close':
        return this.#exclusive(() => this.#close());
      // As with an inline FSM, these run concurrently with commands.
      case 'persist':
        return this.#persist(request);
      case 'release':
        return this.#release(request.snapshotID);
      case 'checkRestore':
        return this.#checkRestore(request);
    }
  }

  /** Runs requests in their order of arrival, so that neither calls nor commands can starve. */
  #exclusive(work: () => Promise<HostResponse>): Promise<HostResponse> {
    const response = this.#queue.then(work);
    // Let piscina send the response before the next request, which may block the thread.
    const nextTurn = (): Promise<void> => setImmediate();
    this.#queue = response.then(nextTurn, nextTurn);
    return response;
  }

  async #applyEach(logs: readonly Log[]): Promise<HostResponse> {
    const results: EncodedValue[] = [];
    for (const log of logs) {
      try {
        const response = this.#applyOne(log);
        const result = isPromiseLike(response) ? await response : response;
        results.push(log.type === LogType.LogCommand ? encodeResponse(result) : undefined);
      } catch (thrown) {
        this.#failure = asError(thrown);
        return { error: encodeValue(this.#failure), index: log.index };
      }
    }
    return { results };
  }

  #applyOne(log: Log): unknown {
    const fsm = this.#fsm;
    if (log.type === LogType.LogCommand) return fsm.apply(copyForFSM(log));
    if (log.type !== LogType.LogConfiguration || !isConfigurationStore(fsm)) return undefined;
    return fsm.storeConfiguration(log.index, decodeConfiguration(new Uint8Array(log.data ?? [])));
  }

  async #applyBatch(logs: readonly Log[]): Promise<HostResponse> {
    // The node may have sent this batch before it learned of the failure.
    if (this.#failure !== null) throw this.#failure;
    if (!isBatchingFSM(this.#fsm)) return await this.#applyEach(logs);
    try {
      const responses = await this.#fsm.applyBatch(logs.map(copyForFSM));
      checkResponses(logs, responses);
      return { results: Array.from(responses, encodeResponse) };
    } catch (thrown) {
      this.#failure = asError(thrown);
      throw thrown;
    }
  }

  async #call(name: string, parameters: EncodedValue): Promise<HostResponse> {
    if (this.#failure !== null) {
      const text = `the state machine has failed: ${this.#failure.message}`;
      throw new RaftError('ERR_FSM_WORKER', text, { cause: this.#failure });
    }
    if (RESERVED_METHODS.includes(name)) {
      throw invalidArgument(`call() cannot invoke ${name}(), which only the node may call`);
    }
    const method: unknown = name in Object.prototype ? undefined : Reflect.get(this.#fsm, name);
    if (typeof method !== 'function') {
      throw invalidArgument(`the state machine has no method ${JSON.stringify(name)}`);
    }
    const values = decodeValue(parameters);
    assert(Array.isArray(values), 'the parameters of a call are an array');
    const result: unknown = await method.apply(this.#fsm, values);
    try {
      return { results: [encodeValue(result)] };
    } catch (thrown) {
      throw notCloneableError(`the result of ${name}()`, thrown);
    }
  }

  async #snapshot(id: number): Promise<HostResponse> {
    this.#snapshots.set(id, checkSnapshot(await this.#fsm.snapshot()));
    return { results: [] };
  }

  async #persist({ snapshotID, sinkID, port }: HostRequest & { kind: 'persist' }) {
    const snapshot = this.#snapshots.get(snapshotID);
    assert(snapshot !== undefined, 'a snapshot is persisted before it is released');
    await persist(snapshot, sinkID, port);
    return { results: [] };
  }

  async #release(id: number): Promise<HostResponse> {
    const snapshot = this.#snapshots.get(id);
    this.#snapshots.delete(id);
    await snapshot?.release();
    return { results: [] };
  }

  async #restore(request: RestoreRequest): Promise<HostResponse> {
    try {
      await readWith((reader) => this.#fsm.restore(reader), request);
    } catch (thrown) {
      this.#failure = asError(thrown);
      throw thrown;
    }
    this.#failure = null;
    return { results: [] };
  }

  async #checkRestore(request: RestoreRequest): Promise<HostResponse> {
    await readWith((reader) => this.#fsm.checkRestore?.(reader), request);
    return { results: [] };
  }

  async #close(): Promise<HostResponse> {
    if (hasMethod(this.#fsm, 'close')) await this.#fsm.close();
    return { results: [] };
  }
}
