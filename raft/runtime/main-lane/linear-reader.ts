import { RaftError } from '../../../internal/raft-error.ts';
import { readIndex } from '../../../internal/readers.ts';
import { ErrRaftShutdown } from '../../errors.ts';
import { type Future, SettableFuture } from '../../future.ts';
import type { MaybePromise } from '../../ports/log.ts';
import { giveUpOn, parseTimeout, type Timeout } from '../../timeout.ts';
import type { NodeContext } from '../context.ts';
import type { FsmLoop } from '../fsm/fsm-loop.ts';
import { CoalescedRequest } from './coalesced-request.ts';

/** Tells callers when the state machine of this node may be read. */
export class LinearReader {
  readonly #context: NodeContext;
  readonly #fsm: Pick<FsmLoop, 'untilFinished' | 'finishedIndex'>;
  readonly #verifications: CoalescedRequest<void>;
  readonly #reads: CoalescedRequest<number>;

  constructor(context: NodeContext, fsm: Pick<FsmLoop, 'untilFinished' | 'finishedIndex'>) {
    this.#context = context;
    this.#fsm = fsm;
    this.#verifications = new CoalescedRequest<void>(
      context,
      (requestID) => ({ kind: 'verify', requestID }),
      () => undefined,
    );
    this.#reads = new CoalescedRequest(
      context,
      (requestID) => ({ kind: 'readIndex', requestID }),
      (index) => this.#readAt(Number(index)),
    );
  }

  /** Confirms with a quorum that this node still leads. */
  verifyLeader(): Future<void> {
    this.#context.telemetry.record('raft.verify_leader', 1);
    const future = new SettableFuture<void>();
    this.#verifications.ask(future);
    return future;
  }

  /** Requests an index to read at, and waits until the FSM has applied it. */
  readIndex(timeout: Timeout): Future<number> {
    const future = new SettableFuture<number>();
    const what = 'the read was neither confirmed by a quorum nor applied';
    this.#limit(future, timeout, (limitMs) => `${what} within ${limitMs} ms`);
    if (!future.isSettled) this.#reads.ask(future);
    return future;
  }

  /**
   * The last step of a linearizable read (rule 11): waits until the FSM has applied the index that
   * the core returned. A user restore may have replaced the state meanwhile. No quorum has that
   * state yet, so the read starts again, and the core delays it until the restore is committed.
   */
  #readAt(index: number): MaybePromise<number> {
    const fsm = this.#fsm;
    const pending = fsm.untilFinished(index);
    if (pending !== undefined) return pending.then(() => this.#readAt(index));
    if (fsm.finishedIndex <= this.#context.node.commitIndex) return index;
    const again = new SettableFuture<number>();
    this.#reads.ask(again);
    return Promise.resolve(again);
  }

  /** Waits until the FSM has applied an index that may not be in the log yet. */
  untilApplied(index: number, timeout: Timeout): Future<void> {
    readIndex('index', index);
    const future = new SettableFuture<void>();
    this.#limit(future, timeout, (limitMs) => {
      const upTo = this.#fsm.finishedIndex;
      return `expected entry ${index} to be applied within ${limitMs} ms, got up to ${upTo}`;
    });
    this.#untilShown(index, future).then(
      () => future.succeed(undefined),
      () => future.fail(ErrRaftShutdown),
    );
    return future;
  }

  /**
   * Waits until the FSM has applied an index, and has only what a leader has confirmed: its state
   * may come from a user restore that no quorum takes. Ends early when the future is settled.
   */
  async #untilShown(index: number, future: SettableFuture<void>): Promise<void> {
    const fsm = this.#fsm;
    await fsm.untilFinished(index, future);
    while (fsm.finishedIndex > this.#context.node.confirmedIndex && !future.isSettled) {
      if (this.#context.isStopped) throw ErrRaftShutdown;
      await this.#context.untilPublished();
      await fsm.untilFinished(index, future);
    }
  }

  /** Fails a future when its caller's time is over, or the caller gives up. */
  #limit<T>(
    future: SettableFuture<T>,
    timeout: Timeout,
    describe: (timeoutMs: number) => string,
  ): void {
    const { timeoutMs, signal } = parseTimeout(timeout);
    if (timeoutMs > 0) {
      const limit = this.#context.clock.setTimer(timeoutMs, () => {
        future.fail(new RaftError('ERR_READ_TIMEOUT', describe(timeoutMs)));
      });
      future.whenSettled(() => limit.cancel());
    }
    giveUpOn(signal, future, (error) => future.fail(error));
  }
}
