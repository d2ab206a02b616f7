import type { RequestLimits } from '../admin/protocol/request-server.ts';

const MIB = 1024 * 1024;

/**
 * Resource limits for a replica. Reaching one causes backpressure, rejection or eviction.
 * Production replicas use {@link REPLICA_LIMITS}; the simulator uses smaller values so that short
 * runs exercise those paths.
 */
export interface ReplicaLimits extends RequestLimits {
  /** Commands that have been sent but not yet applied. */
  readonly inFlightCommands: number;
  /** The total size of in-flight commands. A single command may exceed it. */
  readonly inFlightBytes: number;
  /** Commands queued for sending. */
  readonly waitingCommands: number;
  /** The total size of queued commands. */
  readonly waitingBytes: number;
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
  inFlightCommands: 1024,
  inFlightBytes: 4 * MIB,
  waitingCommands: 65_536,
  waitingBytes: 256 * MIB,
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
