import { type Random, randomInteger } from '../../../../internal/random.ts';
import type { SimNode } from '../../../../testing/sim/world/sim-node.ts';
import type { SupervisedCluster } from '../../../../testing/sim/world/supervised-cluster.ts';

/** The longest pause between two calls. Short enough for some to begin during a disk write. */
const MAX_PAUSE_MS = 4;
/** Probability of a power loss at the moment of readiness, which must have been durable. */
const POWER_LOSS_PROBABILITY = 0.5;

/**
 * Waits for an emptied voter as a rollout does: takes a read index from the leader, and passes it to
 * the voter's `waitForApplied` until a call succeeds, the disk is replaced or the faults end.
 *
 * @returns a function that tells whether a call has succeeded
 */
export function probeReadiness(
  cluster: SupervisedCluster,
  node: SimNode,
  random: Random,
): () => boolean {
  const { disk, world } = node;
  let index: number | null = null;
  let isReady = false;
  const askLeader = (): void => {
    const leader = cluster.newestLeader();
    leader?.process?.deliver(0, async () => {
      const future = leader.raft?.readIndex(MAX_PAUSE_MS * 10);
      if (future !== undefined && (await future.error()) === null) index ??= await future;
    });
  };
  const askVoter = (upTo: number): void => {
    node.process?.deliver(0, async () => {
      const error = await node.raft?.waitForApplied(upTo, MAX_PAUSE_MS).error();
      if (error !== null || isReady) return;
      isReady = true;
      world.checker.waited(node);
      if (random.next() >= POWER_LOSS_PROBABILITY) return;
      cluster.later(0, () => cluster.crash(node, 'power-loss', randomInteger(random, 1, 50)));
    });
  };
  const poll = (): void => {
    if (isReady || node.disk !== disk || !cluster.nodes.includes(node)) return;
    if (index === null) askLeader();
    else askVoter(index);
    cluster.later(randomInteger(random, 1, MAX_PAUSE_MS * (index === null ? 10 : 1)), poll);
  };
  poll();
  return () => isReady;
}
