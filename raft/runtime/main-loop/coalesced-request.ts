import { runMicrotask } from '../../../internal/time/microtask.ts';
import { yieldIfDue } from '../../../internal/time/turn-budget.ts';
import { isPromiseLike } from '../../../internal/type-guards.ts';
import type { MainInput } from '../../core/shared/input.ts';
import type { RequestID } from '../../core/shared/state-parts.ts';
import { ErrEnqueueTimeout, ErrRaftShutdown } from '../../errors.ts';
import type { SettableFuture } from '../../future.ts';
import type { MaybePromise } from '../../ports/log.ts';
import type { Abortable } from '../../timeout.ts';
import type { NodeContext } from '../shared/context.ts';
import type { Waiter } from '../shared/pending-replies.ts';

/** The subset of the node context that a request needs. */
type RequestContext = Pick<NodeContext, 'clock' | 'pendingReplies' | 'isStopped' | 'post'>;

/** Maps the core's reply to the callers' result. */
type MapResult<T> = (value: unknown, callers: Abortable) => MaybePromise<T>;

/** All callers who share one request. */
class Batch<T> implements Waiter, Abortable {
  readonly #mapResult: MapResult<T>;
  readonly #futures: SettableFuture<T>[];

  constructor(first: SettableFuture<T>, mapResult: MapResult<T>) {
    this.#futures = [first];
    this.#mapResult = mapResult;
  }

  get extraCallers(): number {
    return this.#futures.length - 1;
  }

  add(future: SettableFuture<T>): void {
    this.#futures.push(future);
  }

  /** Calls `run` once no caller is waiting anymore. */
  whenSettled(run: () => void): void {
    let waiting = this.#futures.length;
    const onSettled = (): void => {
      waiting -= 1;
      if (waiting === 0) run();
    };
    for (const future of this.#futures) future.whenSettled(onSettled);
  }

  settle(value: unknown): void {
    const result = this.#mapResult(value, this);
    if (!isPromiseLike(result)) this.#succeed(result);
    else
      result.then(
        (later) => this.#succeed(later),
        (error: Error) => this.fail(error),
      );
  }

  fail(error: Error): void {
    for (const future of this.#futures) future.fail(error);
  }

  #succeed(result: T): void {
    for (const future of this.#futures) future.succeed(result);
  }
}

/**
 * Coalesces concurrent calls: all calls until the end of the current microtask queue share one
 * request to the core, and its result. Later calls make a new request, because the core may already
 * have handled the first. Once the turn's budget is used up, the request waits for the next turn.
 *
 * The window is shorter than the event loop turn that batches commands. With a longer one, the
 * simulator would no longer catch a leader that serves reads without confirming a majority.
 */
export class CoalescedRequest<T> {
  readonly #context: RequestContext;
  readonly #input: (requestID: RequestID) => MainInput;
  readonly #mapResult: MapResult<T>;
  #batch: Batch<T> | null = null;

  constructor(
    context: RequestContext,
    input: (requestID: RequestID) => MainInput,
    mapResult: MapResult<T>,
  ) {
    this.#context = context;
    this.#input = input;
    this.#mapResult = mapResult;
  }

  /** Adds one more caller. */
  submit(future: SettableFuture<T>): void {
    const { pendingReplies, isStopped } = this.#context;
    if (isStopped) future.fail(ErrRaftShutdown);
    else if (pendingReplies.isFull) future.fail(ErrEnqueueTimeout);
    else if (this.#batch === null) this.#begin(future);
    else {
      pendingReplies.addExtraCaller();
      this.#batch.add(future);
    }
  }

  #begin(first: SettableFuture<T>): void {
    const { clock, pendingReplies, post } = this.#context;
    this.#batch = new Batch(first, this.#mapResult);
    const requestID = pendingReplies.open(this.#batch);
    const send = (): void => {
      this.#batch = null;
      post(this.#input(requestID));
    };
    const turn = yieldIfDue(clock);
    if (turn === undefined) runMicrotask(send);
    else void turn.then(send);
  }
}
