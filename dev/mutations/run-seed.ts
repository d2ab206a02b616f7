/**
 * Each export runs one simulator seed and returns the first invariant violation, or `null`. This
 * module is bundled with a mutant applied. @module
 */
import { runCluster } from '../sim/cluster/run.ts';
import { gossipSearch } from '../sim/gossip/search.ts';
import { runSimulation } from '../sim/raft/simulator.ts';
import { smallDiskRun } from '../sim/raft/space/small-disk-runs.ts';
import { runDiagnosis } from '../sim/replica/diagnosis/run.ts';
import { runPlatform } from '../sim/replica/platform/run.ts';
import { runReplicas } from '../sim/replica/run.ts';
import type { RunResult } from '../sim/replica/run-result.ts';
import { runWorkers } from '../sim/replica/workers/run.ts';

/** Like `RaftSearch`, but does not shrink failures. */
export async function raft(seed: number): Promise<string | null> {
  return formatViolation(await runSimulation({ seed, traceLines: 0 }));
}

/** Gives every seed small disks. */
export async function smallDisks(seed: number): Promise<string | null> {
  return formatViolation(await runSimulation({ ...smallDiskRun(seed), traceLines: 0 }));
}

function formatViolation({ violation }: Pick<RunResult, 'violation'>): string | null {
  return violation && `${violation.invariant}: ${violation.message}`;
}

export const cluster = async (seed: number): Promise<string | null> =>
  (await runCluster(seed)).violation;
export const replicas = (seed: number): Promise<string | null> =>
  runReplicas({ seed }).then(formatViolation);
export const workers = (seed: number): Promise<string | null> =>
  runWorkers({ seed }).then(formatViolation);
export const platform = (seed: number): Promise<string | null> =>
  runPlatform({ seed }).then(formatViolation);
export const diagnosis = (seed: number): Promise<string | null> =>
  runDiagnosis({ seed }).then(formatViolation);
export const gossip = (seed: number): Promise<string | null> => gossipSearch().run(seed);
