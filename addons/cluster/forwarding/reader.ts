import type { Future, Timeout } from '../../../index.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { captureAsyncContext } from '../../../internal/time/async-context.ts';
import { asError, hasCode, SettableFuture } from '../../../raft/internal.ts';
import { SharedReads } from '../../forwarding/shared-reads.ts';
import { assertNotRemoved, type LocalServer } from '../local-server.ts';
import type { LeaderRoute } from './leader-route.ts';
import { retryCall } from './retry-policy.ts';

/** The same limit as the node has for its own reads. */
const MAX_READS = 65_536;
const MAX_REQUESTS = 16;
/** A server that is removed during a read never reaches the index. */
const REMOVAL_CHECK_MS = 1000;

/** Prepares this server's linearizable reads. */
export class Reader {
  readonly #local: LocalServer;
  readonly #route: LeaderRoute;
  readonly #shared: SharedReads;
  #calls = 0;
  /** Includes the attempts whose callers have given up, since they still hold memory. */
  #attempts = 0;

  constructor(local: LocalServer, route: LeaderRoute) {
    const detached = captureAsyncContext();
    this.#local = local;
    this.#route = route;
    this.#shared = new SharedReads({
      request: async () => route.current()?.readIndex() ?? local.raft.readIndex(),
      defer: (send) => local.clock.afterIO(() => detached(send)),
      maxRequests: MAX_REQUESTS,
    });
  }

  /** See `ClusterMember.readIndex`. */
  readIndex(timeout: Timeout): Future<number> {
    const { clock } = this.#local;
    // If the result were delayed, a restore could begin to replace the state before it is read.
    const future = new SettableFuture<number>(clock, 'paced-by-operation');
    if (Math.max(this.#calls, this.#attempts) >= MAX_READS) {
      const text = `too many reads are waiting (limit: ${MAX_READS}); retry later`;
      future.fail(new RaftError('ERR_RESOURCE_EXHAUSTED', text));
      return future;
    }
    this.#calls += 1;
    future.whenSettled(() => {
      this.#calls -= 1;
    });
    const failure = 'the read was not confirmed';
    retryCall(this.#local, timeout, failure, () => this.#attempt(timeout, future)).then(
      (index) => future.succeed(index),
      (error: unknown) => future.fail(asError(error)),
    );
    return future;
  }

  async #attempt(timeout: Timeout, call: SettableFuture<number>): Promise<number> {
    const { raft } = this.#local;
    this.#attempts += 1;
    try {
      if (this.#route.isLocal) return await raft.readIndex(timeout);
      const index = await this.#shared.readIndex();
      for (;;) {
        const error = await raft.waitForApplied(index, REMOVAL_CHECK_MS).error();
        if (error === null) return index;
        assertNotRemoved(this.#local);
        if (call.isSettled || !hasCode(error, 'ERR_READ_TIMEOUT')) throw error;
      }
    } finally {
      this.#attempts -= 1;
    }
  }
}
