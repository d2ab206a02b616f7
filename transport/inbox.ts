import { Channel } from '../internal/channel.ts';
import type { RPC } from '../raft/ports/transport.ts';

interface WaitingSender {
  readonly rpc: RPC;
  readonly accepted: () => void;
}

const nothingToWithdraw = (): void => {};

/**
 * A transport's consumer channel with cancelable sends, so that a sender that times out or
 * disconnects leaves nothing in the queue.
 */
export class Inbox extends Channel<RPC> {
  /** Blocked senders, oldest first. A set allows a canceled sender to be removed quickly. */
  readonly #waiting = new Set<WaitingSender>();

  /**
   * Delivers a request as soon as the channel has capacity, then calls `accepted`. Returns a
   * function that cancels the delivery if it is still pending.
   */
  deliver(rpc: RPC, accepted: () => void): () => void {
    if (this.#waiting.size === 0 && this.trySend(rpc)) {
      accepted();
      return nothingToWithdraw;
    }
    const waiting = { rpc, accepted };
    this.#waiting.add(waiting);
    return () => {
      this.#waiting.delete(waiting);
    };
  }

  override receive(signal?: AbortSignal): Promise<IteratorResult<RPC, undefined>> {
    const received = super.receive(signal);
    this.#dequeue();
    return received;
  }

  override tryReceive(): { readonly value: RPC } | undefined {
    const ready = super.tryReceive() ?? this.#takeFromSender();
    if (ready !== undefined) this.#dequeue();
    return ready;
  }

  override close(): void {
    super.close();
    this.#waiting.clear();
  }

  /** Takes a request directly from a waiting sender, if the channel has no buffer. */
  #takeFromSender(): { readonly value: RPC } | undefined {
    for (const waiting of this.#waiting) {
      this.#waiting.delete(waiting);
      waiting.accepted();
      return { value: waiting.rpc };
    }
    return undefined;
  }

  #dequeue(): void {
    for (const waiting of this.#waiting) {
      if (!this.trySend(waiting.rpc)) return;
      this.#waiting.delete(waiting);
      waiting.accepted();
    }
  }
}
