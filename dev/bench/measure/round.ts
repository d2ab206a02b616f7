import type { RoundDuration } from '../plan/plan.ts';

/** The result of one round. */
export interface Sample {
  /** Operations per second for load rows, otherwise ms. */
  readonly value: number;
  readonly p50Ms?: number;
  readonly p99Ms?: number;
  /** Each process's CPU time per operation, leader first. */
  readonly cpuMicroseconds?: readonly number[];
  /** Load rows only: the anonymous memory of the largest process, at the end of the round. */
  readonly memoryMB?: number;
  /** Delay rows only, whose `value` is the median latency: one round trip plus one sync. */
  readonly limitMs?: number;
  /** Large-state and snapshot rows: the duration of the snapshot or checkpoint. */
  readonly snapshotMs?: number;
  /** A returning follower only: the time from its first new entries until it is current. */
  readonly transferMs?: number;
  /** Large-state rows only: heap plus buffers after startup. */
  readonly heapMB?: number;
  /** Cost rows only, whose `value` is CPU time. */
  readonly elapsedMs?: number;
  /** Cost rows only: a description of the outcome, which must be the same on both sides. */
  readonly work?: string;
  /** Service and snapshot rows, whose `value` is the p99 latency. */
  readonly failedWrites?: number;
  /** The remaining fields belong to the service row. */
  readonly p999Ms?: number;
  readonly peakMB?: number;
  readonly snapshots?: number;
  /** Full garbage collections on the leader while latency was measured. Cost rows have it too. */
  readonly fullCollections?: number;
}

/** A contender that is ready for the rounds of a row. */
export interface Runner {
  /** @throws Error if the round is invalid, for example because the leader changed */
  round(length: RoundDuration): Promise<Sample>;
  /** The increase in the term since the first leader. */
  elections?(): Promise<number>;
  /** The tail of each process's log. */
  logs?(): string;
  close(): Promise<void>;
}
