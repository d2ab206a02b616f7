import { Channel, overrideNotify } from '../../internal/channel.ts';
import { RingBuffer } from '../../internal/ring-buffer.ts';
import type { TimerHandle } from '../../internal/time/clock.ts';
import { emitLogStoreMetrics } from './metrics/log-store-metrics.ts';
import type { NodeContext } from './shared/context.ts';

/**
 * Notifications buffered for a slow `notifyCh` reader. On overflow the two oldest are dropped, so
 * that true and false still alternate.
 */
const MAX_BACKLOG = 1024;

/** Notifies the application when this node gains or loses leadership. */
export class LeadershipNotifier {
  /** Keeps only the latest notification. */
  readonly leaderCh = new Channel<boolean>(1);
  readonly #context: NodeContext;
  readonly #backlog = new RingBuffer<boolean>();
  #isSending = false;
  #isLeader = false;
  #logStoreMetrics: TimerHandle | null = null;

  constructor(context: NodeContext) {
    this.#context = context;
  }

  /** The last notification. */
  get isLeader(): boolean {
    return this.#isLeader;
  }

  /** Reports each leadership change once. `notifyCh` receives every change without blocking. */
  notify(isLeader: boolean): void {
    if (isLeader === this.#isLeader) return;
    this.#isLeader = isLeader;
    overrideNotify(this.leaderCh, isLeader);
    this.#stopMetrics();
    if (isLeader) this.#logStoreMetrics = emitLogStoreMetrics(this.#context);
    const { notifyCh } = this.#context.dependencies.config;
    if (notifyCh === undefined) return;
    if (this.#backlog.length >= MAX_BACKLOG) {
      this.#backlog.shift();
      this.#backlog.shift();
    }
    this.#backlog.push(isLeader);
    if (!this.#isSending) void this.#send(notifyCh);
  }

  /** Closes `leaderCh`, which terminates any loop iterating over it. */
  close(): void {
    this.#stopMetrics();
    this.leaderCh.close();
  }

  async #send(notifyCh: Channel<boolean>): Promise<void> {
    this.#isSending = true;
    for (const notification of this.#backlog.drain()) {
      // The user may have closed the channel.
      await notifyCh.send(notification).catch(() => {});
    }
    this.#isSending = false;
  }

  #stopMetrics(): void {
    this.#logStoreMetrics?.cancel();
    this.#logStoreMetrics = null;
  }
}
