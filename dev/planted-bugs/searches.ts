/**
 * One seed of each ordinary search. Each gives the first rule that was broken, or `null`. This
 * module is bundled with a bug in it. @module
 */
import { runRandomly } from '../sim/gossip/random-run.ts';
import { runSimulation } from '../sim/raft/simulator.ts';
import { replaceMachines } from '../sim/replica/replacements.ts';
import { runReplicas } from '../sim/replica/run.ts';

export async function raft(seed: number): Promise<string | null> {
  const { violation, timingViolations } = await runSimulation({ seed, traceLines: 0 });
  if (violation !== null) return `${violation.invariant}: ${violation.message}`;
  // A long search reports these, too.
  const [timing] = timingViolations;
  return timing?.join(': ') ?? null;
}

export async function replicas(seed: number): Promise<string | null> {
  return (await runReplicas({ seed, restores: seed % 3 === 0 })).problems[0] ?? null;
}

export async function discovery(seed: number): Promise<string | null> {
  return (await replaceMachines(seed)).problems[0] ?? null;
}

export async function gossip(seed: number): Promise<string | null> {
  return runRandomly(seed);
}
