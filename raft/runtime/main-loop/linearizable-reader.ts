import { RaftError } from '../../../internal/raft-error.ts';
import { yieldIfDue } from '../../../internal/time/turn-budget.ts';
import { assertIndex } from '../../../internal/validators.ts';
import { ErrRaftShutdown } from '../../errors.ts';
import { type Future, SettableFuture } from '../../future.ts';
import type { MaybePromise } from '../../ports/log.ts';
import { type Abortable, abortOnSignal, parseTimeout, type Timeout } from '../../timeout.ts';
import type { FsmLoop } from '../fsm/fsm-loop.ts';
import type { NodeContext } from '../shared/context.ts';
import { CoalescedRequest } from './coalesced-request.ts';

/** Tells callers when it is safe to read the local state machine. */
export class LinearizableReader {
  readonly #context: NodeContext;
  readonly #fsm: Pick<FsmLoop, 'untilFinished' | 'fsmIndex'>;
  readonly #verifications: CoalescedRequest<void>;
  readonly #reads: CoalescedRequest<number>;

  constructor(context: NodeContext, fsm: Pick<FsmLoop, 'untilFinished' | 'fsmIndex'>) {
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
      (index, callers) => this.#readAt(Number(index), callers),
    );
  }

  /** Confirms with a quorum that this node is still the leader. */
  verifyLeader(): Future<void> {
    this.#context.telemetry.record('raft.verify_leader', 1);
    const future = this.#newFuture<void>();
    this.#verifications.submit(future);
    return future;
  }

  /** Requests an index to read at, and waits until the FSM has applied it. */
  readIndex(timeout: Timeout): Future<number> {
    const future = this.#newFuture<number>();
    const waitingFor = 'quorum confirmation or for the FSM to catch up';
    this.#enforceTimeout(
      future,
      timeout,
      (limitMs) => `read timed out after ${limitMs} ms waiting for ${waitingFor}`,
    );
    if (!future.isSettled) this.#reads.submit(future);
    return future;
  }

  /**
   * The last step of a linearizable read: waits until the FSM has applied the read index, so that
   * the result is not stale (invariant 11: confirm leadership and wait before a read). If an
   * uncommitted user restore has replaced the state in the meantime, the read is retried, and the
   * core delays it until the restore commits.
   */
  #readAt(index: number, callers: Abortable): MaybePromise<number> {
    const fsm = this.#fsm;
    const pending = fsm.untilFinished(index, callers);
    if (pending !== undefined) return pending.then(() => this.#readAt(index, callers));
    if (fsm.fsmIndex <= this.#context.node.commitIndex) return index;
    const retry = this.#newFuture<number>();
    this.#reads.submit(retry);
    return Promise.resolve(retry);
  }

  /** Waits until the FSM has applied an index that may not be in the log yet. */
  waitForApplied(index: number, timeout: Timeout): Future<void> {
    assertIndex('index', index);
    const future = this.#newFuture<void>();
    this.#enforceTimeout(future, timeout, (limitMs) => {
      const upTo = this.#fsm.fsmIndex;
      return `entry ${index} was not applied within ${limitMs} ms (last applied: ${upTo})`;
    });
    this.#untilReadable(index, future).then(
      () => future.succeed(undefined),
      () => future.fail(ErrRaftShutdown),
    );
    return future;
  }

  /**
   * Waits until the FSM has applied `index` and holds only state that a leader has confirmed, since
   * a user restore may never commit. For an emptied voter, that confirmation comes with its
   * readmission, which must be durable. Returns early if the future settles.
   */
  async #untilReadable(index: number, future: SettableFuture<void>): Promise<void> {
    const fsm = this.#fsm;
    const turn = yieldIfDue(this.#context.clock);
    if (turn !== undefined) await turn;
    if (future.isSettled) return;
    await fsm.untilFinished(index, future);
    while (fsm.fsmIndex > this.#context.published.confirmedIndex && !future.isSettled) {
      if (this.#context.isStopped) throw ErrRaftShutdown;
      await this.#context.untilPublished();
      await fsm.untilFinished(index, future);
    }
  }

  /**
   * A read yields to the event loop before it starts. If its result were delayed instead, a restore
   * could begin to replace the state before the caller reads it.
   */
  #newFuture<T>(): SettableFuture<T> {
    return new SettableFuture<T>(this.#context.clock, 'paced-by-operation');
  }

  /** Fails `future` when the caller's timeout expires or its signal is aborted. */
  #enforceTimeout<T>(
    future: SettableFuture<T>,
    timeout: Timeout,
    describe: (timeoutMs: number) => string,
  ): void {
    const { timeoutMs, signal } = parseTimeout(timeout);
    if (timeoutMs > 0) {
      const timer = this.#context.clock.setTimer(timeoutMs, () => {
        future.fail(new RaftError('ERR_READ_TIMEOUT', describe(timeoutMs)));
      });
      future.whenSettled(() => timer.cancel());
    }
    abortOnSignal(signal, future, (error) => future.fail(error));
  }
}
