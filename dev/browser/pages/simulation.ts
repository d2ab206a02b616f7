import { runSimulation } from '../../sim/raft/simulator.ts';

/** The hash over everything that happened in the run of each seed. */
export async function hashesOf(seeds: readonly number[]): Promise<string[]> {
  const hashes: string[] = [];
  for (const seed of seeds) hashes.push((await runSimulation({ seed })).traceHash);
  return hashes;
}
