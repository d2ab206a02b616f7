import type { Config } from '../../config.ts';

const KIB = 1024;
const MIB = 1024 * KIB;

/**
 * Limits on how much a node buffers or sends at a time. When one is reached, the caller waits, the
 * work is split, or the request is rejected. Real nodes use {@link NODE_LIMITS}; the simulator uses
 * smaller limits so that a short run exercises each of these branches.
 */
export interface NodeLimits {
  /**
   * The proposal queue length at which a leader rejects the commands that replicas forward to it.
   */
  readonly forwardingBacklog: number;
  /**
   * Memory for requests queued for the main loop. Each counts as its size plus a fixed overhead.
   */
  readonly waitingBytes: number;
  /** API requests and inbound RPCs awaiting a response. */
  readonly waiters: number;
  /** Inputs in the main loop's inbox before backpressure is applied to the transport. */
  readonly inbox: number;
  /** AppendEntries requests coalesced into one disk write. */
  readonly coalescedRequests: number;
  /** Entries appended in one step; more proposals wait for the next step. */
  readonly batchEntries: number;
  /** Bytes of commands appended in one step. The last command may exceed the limit. */
  readonly batchBytes: number;
  /**
   * A leader's in-flight entries before proposals must wait, which bounds memory
   * (invariant 14: bound queues and long tasks).
   */
  readonly inFlightEntries: number;
  /** The size of a leader's in-flight entries at which new proposals must wait. */
  readonly inFlightBytes: number;
  /** Requests in flight to one follower; the transport's own limit may be lower. */
  readonly pipelinedRequests: number;
  /**
   * Bytes in one AppendEntries after its first entry, so heartbeats are not delayed
   * (invariant 14: bound queues and long tasks).
   */
  readonly requestBytes: number;
  /** Bytes compared when a leader resends old entries. */
  readonly comparedBytes: number;
  /** Entries kept in memory for followers and the FSM, once they are durable. */
  readonly recentEntries: number;
  /** Bytes of the entries that are kept in memory. */
  readonly recentBytes: number;
  /** Old entries read from the store at once, for several requests or batches. */
  readonly readAheadEntries: number;
  /** The log that a leader keeps for a lagging follower, in budgets; see `planRetention`. */
  readonly catchUpBudgets: number;
  /** Resolution, in bytes, of the log's measured size. */
  readonly logMarkBytes: number;
  /** Entries deleted in one write. */
  readonly deleteBatchEntries: number;
  /** Entries per read during startup. */
  readonly scanBatchEntries: number;
  /** Bytes per read during startup. A read always returns at least one entry. */
  readonly scanBatchBytes: number;
  /** Batches queued for the FSM before the main loop blocks. Go: `fsmMutateCh`. */
  readonly fsmBatches: number;
  /** Bytes of entries read for one FSM batch. A batch always has at least one entry. */
  readonly fsmBatchBytes: number;
}

/** The limits of every node outside the simulator. */
export const NODE_LIMITS: NodeLimits = Object.freeze({
  forwardingBacklog: 65_536,
  waitingBytes: 256 * MIB,
  waiters: 65_536,
  inbox: 1024,
  coalescedRequests: 64,
  batchEntries: 4096,
  batchBytes: 4 * MIB,
  inFlightEntries: 65_536,
  inFlightBytes: 64 * MIB,
  pipelinedRequests: 128,
  requestBytes: MIB,
  comparedBytes: MIB,
  recentEntries: 8192,
  recentBytes: 32 * MIB,
  readAheadEntries: 4096,
  catchUpBudgets: 16,
  logMarkBytes: MIB,
  deleteBatchEntries: 4096,
  scanBatchEntries: 4096,
  scanBatchBytes: 8 * MIB,
  fsmBatches: 128,
  fsmBatchBytes: 4 * MIB,
});

/** Disks and snapshot streams are stalled after this many election timeouts, or 10 s if longer. */
const STALL_ELECTION_TIMEOUTS = 10;
const MIN_STALL_TIMEOUT_MS = 10_000;
/** The default disk timeout, in stall timeouts. It outlasts a volume snapshot's freeze. */
const DISK_STALL_TIMEOUTS = 6;

/** How long a stall may last before a snapshot transfer is aborted or a leader steps down. */
export function stallTimeoutMs(config: Config): number {
  return Math.max(MIN_STALL_TIMEOUT_MS, STALL_ELECTION_TIMEOUTS * config.electionTimeout);
}

/** How long a write may take before the disk counts as failed. */
export function diskTimeoutMs(config: Config): number {
  return config.diskTimeout ?? DISK_STALL_TIMEOUTS * stallTimeoutMs(config);
}
