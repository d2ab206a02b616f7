/** What one round came to. `value` is what medians and ratios are made of. */
export interface Sample {
  /** Operations a second of a load, MiB of the leader when idle, else milliseconds. */
  readonly value: number;
  readonly p50Ms?: number;
  readonly p99Ms?: number;
  /** Processor time for one operation, of each node: the leader first. */
  readonly cpuMicroseconds?: readonly number[];
  readonly peakBytes?: readonly number[];
}

/** A contender that is ready for the rounds of a row. */
export interface Runner {
  round(): Promise<Sample>;
  /** The ends of what its nodes have logged. */
  logs(): string;
  close(): Promise<void>;
}
