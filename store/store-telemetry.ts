import type { Log } from '../raft/ports/log.ts';
import { type Instruments, instrumentsOf, type Meter } from '../raft/ports/metrics.ts';

const NAMES = [
  'raft.boltdb.getLog',
  'raft.boltdb.storeLogs',
  'raft.boltdb.logSize',
  'raft.boltdb.logsPerBatch',
  'raft.boltdb.logBatchSize',
  'raft.boltdb.writeCapacity',
] as const;

/** Bytes of commands and extensions. */
export function dataBytes(logs: readonly Log[]): number {
  let sizeBytes = 0;
  for (const { data, extensions } of logs) {
    sizeBytes += (data?.length ?? 0) + (extensions?.length ?? 0);
  }
  return sizeBytes;
}

/**
 * Records the metrics of a durable store, under the names of raft-boltdb, so that existing
 * dashboards work. BoltDB's metrics of pages and transactions have no equivalent.
 */
export class StoreTelemetry {
  readonly #instruments: Instruments<(typeof NAMES)[number]>;

  constructor(meter: Meter) {
    this.#instruments = instrumentsOf(meter, NAMES);
  }

  /** One entry was read. */
  read(durationMs: number): void {
    this.#instruments['raft.boltdb.getLog'].record(durationMs);
  }

  /** The entries of a call are durable. */
  stored(logs: readonly Log[], durationMs: number): void {
    if (logs.length === 0) return;
    for (const log of logs) this.#instruments['raft.boltdb.logSize'].record(dataBytes([log]));
    this.#instruments['raft.boltdb.storeLogs'].record(durationMs);
    this.#instruments['raft.boltdb.logsPerBatch'].record(logs.length);
    this.#instruments['raft.boltdb.logBatchSize'].record(dataBytes(logs));
    if (durationMs > 0) {
      this.#instruments['raft.boltdb.writeCapacity'].record((logs.length * 1000) / durationMs);
    }
  }
}
