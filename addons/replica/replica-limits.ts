import type { RequestLimits } from '../admin/protocol/request-server.ts';
import { WINDOW_LIMITS, type WindowLimits } from '../forwarding/send-window.ts';

const MIB = 1024 * 1024;

/**
 * Resource limits for a replica. Reaching one causes backpressure, rejection or eviction.
 * Production replicas use {@link REPLICA_LIMITS}; the simulator uses smaller values so that short
 * runs exercise those paths.
 */
export interface ReplicaLimits extends RequestLimits, WindowLimits {
  /** Diskless workers per cluster. Each connects to the leader and receives every entry. */
  readonly workers: number;
  /** Growth of a diskless worker's in-memory log that triggers a snapshot. */
  readonly workerLogBytes: number;
  /** Locks that this process holds or waits for. */
  readonly lockRequests: number;
  /** Bytes of keys and values that a map retains for watches, including per-change overhead. */
  readonly historyBytes: number;
}

/** The limits of every replica outside the simulator. */
export const REPLICA_LIMITS: ReplicaLimits = Object.freeze({
  ...WINDOW_LIMITS,
  workers: 200,
  workerLogBytes: 16 * 1024 * 1024,
  lockRequests: 65_536,
  connections: 256,
  incompleteBytes: 256 * MIB,
  startedAtOnce: 16,
  pendingRequests: 1024,
  pendingRequestBytes: 4 * MIB,
  historyBytes: 8 * MIB,
});

/**
 * The size limit for a request's entries, excluding the last. The leader decodes them all in one
 * event loop turn. A sender stops adding commands at `inFlightBytes`; the margin is for headers.
 */
export const MAX_BATCH_BYTES = REPLICA_LIMITS.inFlightBytes + MIB;
