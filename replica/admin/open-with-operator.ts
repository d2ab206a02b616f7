import { Signals } from '../../operator/signals/signals.ts';
import { EMPTY_STATUS } from '../../raft/node-status.ts';
import { ReplicaRunner } from '../runner.ts';
import type { RunnerParts } from '../runner-parts.ts';

/**
 * Opens a replica that has gauges before its node starts. The lines about changes go to the
 * replica's own logger, because that of its node writes only warnings by default.
 */
export async function openWithSignals(parts: RunnerParts): Promise<ReplicaRunner> {
  const signals = new Signals(parts.config, parts.logger, () => ({
    ...EMPTY_STATUS,
    diskFreeBytes: parts.logs.diskReport?.freeBytes() ?? null,
    certificateEndMs: parts.layer.certificateEnd?.getTime() ?? null,
  }));
  const runner = await ReplicaRunner.open({ ...parts, config: signals.carriedBy(parts.config) });
  signals.start();
  void runner.stopped.then(() => signals.stop());
  return runner;
}
