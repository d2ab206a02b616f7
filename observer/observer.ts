import { checkSyncFunction, requireSync } from '../internal/callbacks.ts';
import type { Channel } from '../internal/channel.ts';
import { checkMethods, throwInvalid } from '../internal/checks.ts';
import { assertBoolean } from '../internal/validators.ts';
import type { FilterFn, Observation, ObservationSink } from '../raft/node.ts';

/** Maximum number of observations queued for a blocking observer. */
const MAX_WAITING = 1024;

/** An observer never looks at the node, so it can pass on observations of any node type. */
type AnyChannel = Pick<Channel<Observation<unknown>>, 'send' | 'trySend' | 'closed'>;
type AnyFilter = { filter(observation: Observation<unknown>): boolean }['filter'];

/**
 * Delivers a node's events to a channel. Register it with `raft.registerObserver`, then read from
 * the channel. Go: `Observer`.
 *
 * The `data` of each observation is one of these {@link quorate!ObservationData | events}:
 *
 * | `data.kind` | Event |
 * | --- | --- |
 * | `RaftState` | The node's state changed, for example to leader. |
 * | `LeaderObservation` | The known leader changed. |
 * | `PeerObservation` | This leader started or stopped replicating to a server. |
 * | `FailedHeartbeatObservation` | This leader's heartbeat to a server failed. |
 * | `ResumedHeartbeatObservation` | Heartbeats to that server are succeeding again. |
 * | `HeartbeatTimeoutObservation` | The node heard no leader within its heartbeat timeout. |
 * | `ElectionObservation` | The node incremented its term and started an election. |
 * | `RequestVoteRequest` | The node received a vote request. |
 * | `RequestPreVoteRequest` | The node received a pre-vote request. |
 */
export class Observer implements ObservationSink {
  readonly #channel: AnyChannel | null;
  readonly #blocking: boolean;
  readonly #filter: AnyFilter | null;
  #observedCount = 0;
  #droppedCount = 0;
  #waitingCount = 0;

  /** See {@link newObserver}. */
  constructor(
    channel: Channel<Observation> | Channel<Observation<unknown>> | null,
    blocking: boolean,
    filter: FilterFn | null,
  ) {
    if (channel !== null) checkMethods('channel', channel, ['send', 'trySend']);
    assertBoolean('blocking', blocking);
    if ((filter ?? null) !== null && typeof filter !== 'function') {
      throwInvalid('filter', 'a function or null', filter);
    }
    checkSyncFunction('filter', filter);
    this.#channel = channel;
    this.#blocking = blocking;
    this.#filter = filter ?? null;
  }

  /** Returns the number of observations delivered to the channel. Go: `GetNumObserved`. */
  getNumObserved(): number {
    return this.#observedCount;
  }

  /**
   * Returns the number of observations dropped because the channel was full or closed, the filter
   * threw, or a blocking observer already had 1024 queued. Go: `GetNumDropped`.
   */
  getNumDropped(): number {
    return this.#droppedCount;
  }

  /**
   * Filters and delivers one observation. Returns a promise only if the observer is blocking and
   * its channel is full. The promise never rejects.
   */
  observe(observation: Observation<unknown>): Promise<void> | undefined {
    if (!this.#passesFilter(observation) || this.#channel === null) return undefined;
    if (this.#channel.trySend(observation)) {
      this.#observedCount += 1;
      return undefined;
    }
    if (this.#blocking && !this.#channel.closed && this.#waitingCount < MAX_WAITING) {
      return this.#deliver(this.#channel, observation);
    }
    this.#droppedCount += 1;
    return undefined;
  }

  /** Drops the observation if the filter throws, so errors in user code cannot affect the node. */
  #passesFilter(observation: Observation<unknown>): boolean {
    try {
      return this.#filter === null || requireSync('filter', this.#filter(observation));
    } catch {
      this.#droppedCount += 1;
      return false;
    }
  }

  async #deliver(channel: AnyChannel, observation: Observation<unknown>): Promise<void> {
    this.#waitingCount += 1;
    try {
      await channel.send(observation);
      this.#observedCount += 1;
    } catch {
      // Only a closed channel rejects. In Go the process would crash here.
      this.#droppedCount += 1;
    } finally {
      this.#waitingCount -= 1;
    }
  }
}

/**
 * Creates an observer for `raft.registerObserver`. Go: `NewObserver`.
 *
 * @param channel receives the observations; `null` to run only the filter
 * @param blocking true to block the node until the channel accepts each observation, which also
 *   delays votes and heartbeats; false to drop observations when the channel is full
 * @param filter selects the observations to deliver; `null` for all. The node calls it
 *   synchronously, so it must be fast
 */
export function newObserver(
  channel: Channel<Observation> | Channel<Observation<unknown>> | null,
  blocking: boolean,
  filter: FilterFn | null,
): Observer {
  return new Observer(channel, blocking, filter);
}
