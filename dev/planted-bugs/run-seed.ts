/**
 * One seed of each ordinary search. Each gives the first rule that was broken, or `null`. This
 * module is bundled with a bug in it. @module
 */
import { gossipSearch } from '../sim/gossip/search.ts';
import { runSimulation } from '../sim/raft/simulator.ts';
import { discoverySearch, replicaSearch } from '../sim/replica/search.ts';

/** The run of `RaftSearch`, without the many runs by which that shrinks a failure. */
export async function raft(seed: number): Promise<string | null> {
  const { violation, timingViolations } = await runSimulation({ seed, traceLines: 0 });
  if (violation !== null) return `${violation.invariant}: ${violation.message}`;
  // A long search reports these, too.
  const [timing] = timingViolations;
  return timing?.join(': ') ?? null;
}

export const replicas = (seed: number): Promise<string | null> => replicaSearch().run(seed);
export const discovery = (seed: number): Promise<string | null> => discoverySearch().run(seed);
export const gossip = (seed: number): Promise<string | null> => gossipSearch().run(seed);
