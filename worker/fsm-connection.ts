import type { Transferable } from 'node:worker_threads';
import { invalidArgument } from '../internal/checks.ts';
import { RaftError } from '../internal/raft-error.ts';
import type { WorkerThread } from '../internal/worker-thread.ts';
import { BatchApplyError } from '../raft/apply-failure.ts';
import { asError, hasCode, wrapError } from '../raft/errors.ts';
import type { FSMThread } from '../raft/ports/fsm-thread.ts';
import type { ClonedArgument } from './arguments.ts';
import { decodeValue, type EncodedValue } from './cloned-values.ts';
import { LateWritePorts } from './late-write-ports.ts';
import type { HostRequest, ThreadTasks } from './protocol.ts';
import { ThreadEvents } from './thread-events.ts';

/**
 * How long a thread may keep running after an uncaught error, so that its FSM can close. The error
 * may have left a method waiting forever, even before a node has started.
 */
const CRASH_GRACE_MS = 10_000;

const ONE_NODE = 'call newWorkerFSM() once for each newRaft()';
const CLOSED = 'the worker FSM is closed, by close() or by the shutdown of its node';

interface HostedInterfaces {
  readonly hasCheckRestore: boolean;
  readonly receivesConfigurations: boolean;
}

/** The main thread's connection to an `FSMServer`: sends its requests, and tracks its lifetime. */
export class FSMConnection implements FSMThread {
  readonly lateWrites: LateWritePorts;
  readonly #thread: WorkerThread<ThreadTasks>;
  readonly #events = new ThreadEvents((cause) => this.#crashed(cause));
  #isClaimed = false;
  #failure: Error | null = null;
  /** The first uncaught error in the thread. */
  #crash: Error | null = null;
  #listener: ((error: Error) => void) | null = null;
  #closed: Promise<void> | null = null;

  constructor(thread: WorkerThread<ThreadTasks>) {
    this.#thread = thread;
    this.lateWrites = new LateWritePorts(thread.stopped);
    void thread.stopped.then((cause) => {
      this.#events.close();
      this.#threadFailed(cause);
    });
  }

  claim(): void {
    if (this.#closed !== null) throw new RaftError('ERR_FSM_WORKER', `${CLOSED}; ${ONE_NODE}`);
    if (this.#failure !== null) throw this.#failure;
    if (this.#isClaimed) throw invalidArgument(`fsm was already passed to newRaft(); ${ONE_NODE}`);
    this.#isClaimed = true;
  }

  onFailure(listener: (error: Error) => void): void {
    const failure = this.#failure;
    if (failure === null) this.#listener = listener;
    else queueMicrotask(() => listener(failure));
  }

  /** Creates the FSM in the thread. Resolves with the optional interfaces that it has. */
  async start(url: string, { argument, transfer }: ClonedArgument): Promise<HostedInterfaces> {
    const events = this.#events.threadPort;
    const request = { kind: 'start', url, argument, events } as const;
    const [checks, configures] = await this.send(request, [events, ...transfer]);
    if (this.#crash === null)
      return { hasCheckRestore: checks === true, receivesConfigurations: configures === true };
    await this.close().catch(() => {}); // The uncaught error is the one to report.
    throw this.#crash;
  }

  /** Sends a request at once, so that the thread receives requests in the order of these calls. */
  send(request: HostRequest, transferList: Transferable[] = []): Promise<readonly EncodedValue[]> {
    if (this.#closed !== null) return Promise.reject(this.#failure);
    return this.#run(request, transferList);
  }

  stop(): void {
    // This fails only if the thread has stopped, and then it applies nothing either.
    this.#run({ kind: 'stop' }, []).catch(() => {});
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
    const earlierCrash = this.#crash;
    try {
      await closing;
      // The node has already stopped, so only the caller can learn of this error.
      if (this.#crash !== earlierCrash) throw this.#crash;
    } finally {
      await this.#thread.terminate();
    }
  }

  async #run(request: HostRequest, transferList: Transferable[]): Promise<readonly EncodedValue[]> {
    const response = await this.#thread.run('host', request, transferList).catch((cause) => {
      this.#events.flush();
      throw this.#threadFailed(cause);
    });
    this.#events.flush();
    if ('results' in response) return response.results;
    const { index } = response;
    const error = asError(decodeValue(response.error));
    if (index !== undefined) throw new BatchApplyError({ first: index, last: index }, error);
    // The node reports this error as it is, and would do so for an inline FSM.
    if (request.kind === 'applyBatch' && hasCode(error, 'ERR_INVALID_FSM_RESULT'))
      this.#fail(error);
    throw error;
  }

  #crashed(cause: Error): void {
    if (this.#crash !== null) return;
    this.#crash = wrapError(
      'ERR_FSM_WORKER',
      "uncaught error in the state machine's thread",
      cause,
    );
    const timer = setTimeout(() => this.terminate(), CRASH_GRACE_MS).unref();
    void this.#thread.stopped.then(() => clearTimeout(timer));
    this.#fail(this.#crash);
  }

  #threadFailed(cause: unknown): Error {
    if (this.#crash !== null) return this.#crash;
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
