import type { TimerHandle } from '../../../internal/time/clock.ts';
import type { Progress } from '../../core/state-parts.ts';
import type { Log } from '../../ports/log.ts';
import { sizeOf } from '../log/entries.ts';
import type { NodeContext } from '../shared/context.ts';

/**
 * The pause between bursts. A shorter pause raises client latency. A longer one raises the risk
 * that another follower fails while this one, now needed for a quorum, is paused.
 */
const PAUSE_MS = 50;
/**
 * Replication pauses only if the follower receives entries this many times faster than the log
 * grows, because a follower that lags cannot stand in for one that fails. A ratio of 1.1 halves p99
 * latency during the catch-up, but makes it last over three times as long.
 */
const CATCH_UP_RATIO = 3;
/** An entry needs this many more bytes in memory than on disk. */
const MEMORY_OVERHEAD_BYTES = 80;
/**
 * Requests shrink by this factor while clients are writing, because a large catch-up write delays
 * them. Using 256 KiB instead of 1 MiB cut client p99 latency by a sixth.
 */
const REQUEST_SHARE = 1 / 4;

/** What a {@link Throttle} needs to know of a request's entries. */
interface Summary {
  readonly firstIndex: number | undefined;
  /** Their size on disk. */
  readonly bytes: number;
}

/** Call it before sending `logs`, because the transport may free their data. */
export function summarize(logs: readonly Log[]): Summary {
  let bytes = 0;
  for (const log of logs) bytes += sizeOf(log) - MEMORY_OVERHEAD_BYTES;
  return { firstIndex: logs[0]?.index, bytes };
}

/**
 * Throttles replication to a lagging follower, because catch-up competes with client writes for
 * disk and CPU. While entries commit without this follower, it receives the log in small bursts,
 * with a pause after each.
 */
export class Throttle {
  readonly #context: NodeContext;
  readonly #peer: Progress;
  /** The size limit for the next request. A request always has room for at least one entry. */
  requestBytes: number;
  #burstBytes = 0;
  /** The commit index at the end of the last burst. */
  #commitIndex = 0;
  /** The log size at the end of the last burst. */
  #logBytes = 0;
  /**
   * The callback that starts the next burst. It is set while the follower stores the current burst,
   * and during the pause.
   */
  #resume: (() => void) | null = null;
  #pause: TimerHandle | null = null;
  #isClosed = false;

  constructor(context: NodeContext, peer: Progress) {
    this.#context = context;
    this.#peer = peer;
    this.requestBytes = context.dependencies.limits.requestBytes;
    this.#endBurst();
  }

  /** Records that these entries were sent, and calls `resume` when the next request may follow. */
  onSent({ firstIndex, bytes }: Summary, resume: () => void): void {
    const { entries, node, dependencies } = this.#context;
    const { requestBytes } = dependencies.limits;
    if (firstIndex === undefined || entries.isInMemory(firstIndex)) {
      this.requestBytes = requestBytes;
      this.#endBurst();
      return resume();
    }
    this.#burstBytes += bytes;
    if (this.#burstBytes < this.requestBytes) return resume();
    const canThrottle = this.#canThrottle();
    this.requestBytes = canThrottle ? REQUEST_SHARE * requestBytes : requestBytes;
    const newEntries = node.commitIndex - this.#commitIndex;
    const newBytes = entries.size.bytes - this.#logBytes - newEntries * MEMORY_OVERHEAD_BYTES;
    if (!canThrottle || this.#burstBytes < CATCH_UP_RATIO * newBytes) return resume();
    this.#endBurst();
    this.#resume = resume;
    this.onReply();
  }

  /** Records a reply. The pause starts once no requests are in flight. */
  onReply(): void {
    const resume = this.#resume;
    if (resume === null || this.#pause !== null || this.#isClosed) return;
    if (this.#peer.inFlight > 0) return;
    this.#pause = this.#context.clock.setTimer(PAUSE_MS, () => {
      this.#pause = null;
      this.#resume = null;
      resume();
    });
  }

  /** Cancels any pause without resuming replication. */
  close(): void {
    this.#isClosed = true;
    this.#pause?.cancel();
  }

  #endBurst(): void {
    const { node, entries } = this.#context;
    this.#burstBytes = 0;
    this.#commitIndex = node.commitIndex;
    this.#logBytes = entries.size.bytes;
  }

  /**
   * True if clients are writing and this follower is not needed for a quorum. A joining server is
   * never throttled, because it has only ten passes to catch up.
   */
  #canThrottle(): boolean {
    const { commitIndex } = this.#context.node;
    return (
      this.#peer.join.phase === null &&
      commitIndex > this.#commitIndex &&
      commitIndex >= this.#peer.sendIndex
    );
  }
}
