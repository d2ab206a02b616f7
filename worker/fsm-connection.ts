import type { Transferable } from 'node:worker_threads';
import { invalidArgument } from '../internal/checks.ts';
import { RaftError } from '../internal/raft-error.ts';
import type { WorkerThread } from '../internal/worker-thread.ts';
import { BatchApplyError } from '../raft/apply-failure.ts';
import { asError, hasCode, wrapError } from '../raft/errors.ts';
import type { FSMThread } from '../raft/ports/fsm-thread.ts';
import { decodeValue, type EncodedValue } from './cloned-values.ts';
import type { FSMModule } from './fsm-module.ts';
import { PrintedOutput } from './printed-output.ts';
import type { HostRequest, ThreadTasks } from './protocol.ts';

const ONE_NODE = 'call newWorkerFSM() once for each newRaft()';
const CLOSED = `the worker FSM is closed, by close() or by the shutdown of its node; ${ONE_NODE}`;

/** The main thread's connection to an `FSMHost`: sends its requests, and tracks its lifetime. */
export class FSMConnection implements FSMThread {
  readonly #thread: WorkerThread<ThreadTasks>;
  readonly #output = new PrintedOutput();
  #isClaimed = false;
  #failure: Error | null = null;
  #listener: ((error: Error) => void) | null = null;
  #closed: Promise<void> | null = null;

  constructor(thread: WorkerThread<ThreadTasks>) {
    this.#thread = thread;
    void thread.stopped.then((cause) => {
      this.#output.close();
      this.#threadFailed(cause);
    });
  }

  claim(): void {
    if (this.#failure !== null) throw this.#failure;
    if (this.#isClaimed) throw invalidArgument(`fsm was already passed to newRaft(); ${ONE_NODE}`);
    this.#isClaimed = true;
  }

  onFailure(listener: (error: Error) => void): void {
    const failure = this.#failure;
    if (failure === null) this.#listener = listener;
    else queueMicrotask(() => listener(failure));
  }

  /** Creates the FSM in the thread. Resolves with whether it has `checkRestore`. */
  async start(module: FSMModule): Promise<boolean> {
    const output = this.#output.threadPort;
    const [hasCheckRestore] = await this.send({ kind: 'start', module, output }, [output]);
    return hasCheckRestore === true;
  }

  /** Sends a request at once, so that the thread receives requests in the order of these calls. */
  send(request: HostRequest, transferList: Transferable[] = []): Promise<readonly EncodedValue[]> {
    if (this.#closed !== null) return Promise.reject(this.#failure);
    return this.#run(request, transferList);
  }

  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  terminate(): void {
    void this.#thread.terminate();
  }

  async #close(): Promise<void> {
    const closing = this.#thread.failure === null ? this.#run({ kind: 'close' }, []) : undefined;
    this.#failure ??= new RaftError('ERR_FSM_WORKER', CLOSED);
    // Stop a node that is still running, but not from within this call, which it would repeat.
    queueMicrotask(() => this.#notify());
    try {
      await closing;
    } finally {
      await this.#thread.terminate();
    }
  }

  async #run(request: HostRequest, transferList: Transferable[]): Promise<readonly EncodedValue[]> {
    const response = await this.#thread.run('host', request, transferList).catch((cause) => {
      this.#output.flush();
      throw this.#threadFailed(cause);
    });
    this.#output.flush();
    if ('results' in response) return response.results;
    const { index } = response;
    const error = asError(decodeValue(response.error));
    if (index !== undefined) throw new BatchApplyError({ first: index, last: index }, error);
    // The node reports this error as it is, and would do so for an inline FSM.
    if (request.kind === 'applyBatch' && hasCode(error, 'ERR_INVALID_FSM_RESULT'))
      this.#fail(error);
    throw error;
  }

  #threadFailed(cause: unknown): Error {
    const error = wrapError('ERR_FSM_WORKER', "the state machine's thread has stopped", cause);
    this.#fail(error);
    return error;
  }

  #fail(error: Error): void {
    this.#failure ??= error;
    this.#notify();
  }

  #notify(): void {
    const listener = this.#listener;
    this.#listener = null;
    if (this.#failure !== null) listener?.(this.#failure);
  }
}
