import type { Server } from '../../../index.ts';
import { throwInvalid } from '../../../internal/checks.ts';
import type { Logger } from '../../../internal/log/logger.ts';
import { isPromiseLike } from '../../../internal/type-guards.ts';
import { asError, copyValue } from '../../../raft/internal.ts';
import type { SnapshotStream } from './snapshot-stream.ts';

/**
 * A command that one of the replica's state machines has applied.
 *
 * @experimental
 */
export interface AppliedCommand {
  /** The command's log index, which increases with each command. */
  readonly index: number;
  /** The name of the state machine; empty for the main one. */
  readonly machine: string;
  /** The decoded command. */
  readonly command: unknown;
}

/**
 * Maps each replica event to its listener's argument. See `docs/replicas/replicas.md`.
 *
 * @experimental
 */
export interface ReplicaEvents {
  /** A server has become a member, after this replica became ready. */
  readonly join: Server;
  /** A server was removed from the cluster, after this replica became ready. */
  readonly leave: Server;
  /** This replica became the leader. */
  readonly leader: undefined;
  /** This replica became a candidate and is requesting votes. */
  readonly candidate: undefined;
  /** This replica became a follower. It may not know a leader yet. */
  readonly follower: undefined;
  /** The `role` in `status()` changed to "Leader", "Candidate", "Follower" or "Shutdown". */
  readonly stateChanged: string;
  /** The heartbeat timeout elapsed without contact from a leader. */
  readonly heartbeatTimeout: undefined;
  /** This replica started an election. */
  readonly startElection: {
    /** The election's term, one higher than this replica's previous term. */
    readonly term: number;
  };
  /** A command was applied. The replica awaits any promises that the listeners return. */
  readonly apply: AppliedCommand;
  /** The local state machines have changed; re-read them to get the new state. */
  readonly updated: undefined;
  /**
   * This replica needs a snapshot because the entries it is missing have been compacted. A listener
   * can return a snapshot that covers at least `index`, such as the bytes of any member's
   * `replica.snapshot(index)`. The leader sends its own if there is none, or if yours is too old,
   * belongs to another cluster, fails to load or takes more than 30 seconds.
   */
  readonly refresh: {
    /** The last log index in the leader's snapshot. */
    readonly index: number;
  };
}

/**
 * A listener for one event type. A `refresh` listener may return a snapshot.
 *
 * @experimental
 */
export type ReplicaListener<T extends keyof ReplicaEvents> = (
  event: ReplicaEvents[T],
) => T extends 'refresh'
  ? SnapshotStream | null | undefined | Promise<SnapshotStream | null | undefined>
  : unknown;

/**
 * An optional listener for each event type.
 *
 * @experimental
 */
export type ReplicaListeners = { readonly [T in keyof ReplicaEvents]?: ReplicaListener<T> };

type Listeners = { readonly [T in keyof ReplicaEvents]: Set<ReplicaListener<T>> };

function noListeners(): Listeners {
  return {
    join: new Set(),
    leave: new Set(),
    leader: new Set(),
    candidate: new Set(),
    follower: new Set(),
    stateChanged: new Set(),
    heartbeatTimeout: new Set(),
    startElection: new Set(),
    apply: new Set(),
    updated: new Set(),
    refresh: new Set(),
  };
}

/** All event types. */
export const EVENT_TYPES = Object.keys(noListeners()) as readonly (keyof ReplicaEvents)[];

/** Registers a replica's listeners and dispatches events to them. */
export class ReplicaEventHub {
  readonly #logger: Logger;
  readonly #listeners = noListeners();

  constructor(logger: Logger, given: ReplicaListeners) {
    this.#logger = logger;
    const add = <T extends keyof ReplicaEvents>(type: T): void => {
      const listener: ReplicaListener<T> | undefined = given[type];
      if (listener !== undefined) this.on(type, listener);
    };
    EVENT_TYPES.forEach(add);
  }

  /** See `Replica.on`. */
  on<T extends keyof ReplicaEvents>(type: T, listener: ReplicaListener<T>): () => void {
    if (!EVENT_TYPES.includes(type)) throwInvalid('type', `one of ${EVENT_TYPES.join(', ')}`, type);
    if (typeof listener !== 'function') throwInvalid('listener', 'a function', listener);
    const listeners: Set<ReplicaListener<T>> = this.#listeners[type];
    listeners.add(listener);
    return () => void listeners.delete(listener);
  }

  /** True if the event type has a listener. */
  has(type: keyof ReplicaEvents): boolean {
    return this.#listeners[type].size > 0;
  }

  /**
   * Calls each listener with its own copy of the event, and returns the results. Exceptions and
   * rejections are logged, not propagated.
   */
  emit<T extends keyof ReplicaEvents>(type: T, event: ReplicaEvents[T]): readonly unknown[] {
    return this.emitEach(type, () => copyValue(event));
  }

  /** Like `emit`, but calls `make` to create the event for each listener. */
  emitEach<T extends keyof ReplicaEvents>(
    type: T,
    make: () => ReplicaEvents[T],
  ): readonly unknown[] {
    const listeners: Set<ReplicaListener<T>> = this.#listeners[type];
    const failed = (thrown: unknown): void => {
      this.#logger.error({ event: type, error: asError(thrown) }, 'event listener failed');
    };
    return Array.from(listeners, (listener) => {
      try {
        const result: unknown = listener(make());
        return isPromiseLike(result) ? Promise.resolve(result).catch(failed) : result;
      } catch (thrown) {
        return failed(thrown);
      }
    });
  }
}
