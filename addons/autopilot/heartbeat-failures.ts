import type { ObservationData, ServerID } from '../../index.ts';
import { setBounded } from '../../internal/set-bounded.ts';
import type { Clock } from '../../internal/time/clock.ts';
import { MAX_SERVERS } from '../../raft/internal.ts';

interface Failures {
  readonly firstMs: number;
  readonly lastMs: number;
}

/**
 * Tracks servers whose heartbeats are failing. An outage is measured from the first failure to the
 * last, so a pause of the leader since the last failure does not count.
 */
export class HeartbeatFailures {
  readonly #clock: Clock;
  readonly #failures = new Map<ServerID, Failures>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Processes an observation from the leader. */
  observe(data: ObservationData): void {
    if (data.kind === 'FailedHeartbeatObservation') {
      const lastMs = this.#clock.monotonicMs();
      const firstMs = this.#failures.get(data.peerID)?.firstMs ?? lastMs;
      // No `PeerObservation` follows for a server that fails to join.
      setBounded(this.#failures, data.peerID, { firstMs, lastMs }, MAX_SERVERS);
    }
    if (data.kind === 'ResumedHeartbeatObservation') this.#failures.delete(data.peerID);
    if (data.kind === 'PeerObservation') this.#failures.delete(data.peer.id);
  }

  /** True if the last heartbeat to the server failed. */
  has(id: ServerID): boolean {
    return this.#failures.has(id);
  }

  /** Returns the outage duration of each unresponsive server. */
  durationsMs(): Map<ServerID, number> {
    return new Map([...this.#failures].map(([id, { firstMs, lastMs }]) => [id, lastMs - firstMs]));
  }
}
