import type { Future, Timeout } from '../../../index.ts';
import { captureAsyncContext } from '../../../internal/time/async-context.ts';
import type { TimerHandle } from '../../../internal/time/clock.ts';
import { asError, SettableFuture } from '../../../raft/internal.ts';
import { SharedReads } from '../../forwarding/shared-reads.ts';
import { assertNotRemoved, type LocalServer } from '../local-server.ts';
import type { LeaderRoute } from './leader-route.ts';
import { SharedRetries } from './shared-retries.ts';

const MAX_REQUESTS = 16;
/** A server that is removed during a read never reaches the index. */
const REMOVAL_CHECK_MS = 1000;

/** Prepares this server's linearizable reads. */
export class Reader {
  readonly #local: LocalServer;
  readonly #route: LeaderRoute;
  readonly #shared: SharedReads;
  readonly #retries: SharedRetries<number>;
  /** Fails each of the attempts that wait for the local FSM. */
  readonly #catchingUp = new Set<(error: unknown) => void>();
  #removalCheck: TimerHandle | null = null;

  constructor(local: LocalServer, route: LeaderRoute) {
    const detached = captureAsyncContext();
    this.#local = local;
    this.#route = route;
    this.#shared = new SharedReads({
      request: async () => route.current()?.readIndex() ?? local.raft.readIndex(),
      defer: (send) => local.clock.afterIO(() => detached(send)),
      maxRequests: MAX_REQUESTS,
    });
    const failure = 'the read was not confirmed';
    this.#retries = new SharedRetries(local, failure, (timeout) => this.#attempt(timeout));
  }

  /** See `ClusterMember.readIndex`. */
  readIndex(timeout: Timeout): Future<number> {
    // If the result were delayed, a restore could begin to replace the state before it is read.
    const future = new SettableFuture<number>(this.#local.clock, 'paced-by-operation');
    this.#retries
      .call(timeout, (index) => future.succeed(index))
      .catch((error: unknown) => future.fail(asError(error)));
    return future;
  }

  async #attempt(timeout: Timeout): Promise<number> {
    const { raft } = this.#local;
    if (this.#route.isLocal) return await raft.readIndex(timeout);
    const index = await this.#shared.readIndex();
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    raft.waitForApplied(index, timeout).then(resolve, reject);
    this.#catchingUp.add(reject);
    this.#removalCheck ??= this.#checkLater();
    try {
      await promise;
      return index;
    } finally {
      this.#catchingUp.delete(reject);
      if (this.#catchingUp.size === 0) {
        this.#removalCheck?.cancel();
        this.#removalCheck = null;
      }
    }
  }

  #checkLater(): TimerHandle {
    return this.#local.clock.setTimer(REMOVAL_CHECK_MS, () => {
      this.#removalCheck = this.#checkLater();
      try {
        assertNotRemoved(this.#local);
      } catch (error) {
        for (const fail of this.#catchingUp) fail(error);
      }
    });
  }
}
