import { type Random, randomInteger } from '../../../../internal/random.ts';
import { DISK_TIMEOUT_MS } from '../../../../testing/sim/world/delays.ts';
import type { SimNode } from '../../../../testing/sim/world/sim-node.ts';
import type { SupervisedCluster } from '../../../../testing/sim/world/supervised-cluster.ts';

/** How long a leader's disk may stall before the leader steps down. */
const STEP_DOWN_MS = 10_000;
/** How far a stall ends from a threshold. Every server starts a write within this time. */
const MARGIN_MS = 1500;
/** Long enough for an election with several split votes. */
const ELECTION_MS = 8000;
const POLL_MS = 250;

/** Stall durations on both sides of the time to step down, and of the time to stop. */
export const STALL_DURATIONS_MS = [STEP_DOWN_MS, DISK_TIMEOUT_MS].flatMap((thresholdMs) => [
  thresholdMs - MARGIN_MS,
  thresholdMs + MARGIN_MS,
]);

/** The servers whose disks stall. */
export const STALL_TARGETS = ['the leader', 'a follower', 'every server'] as const;

/** One storage stall in an otherwise healthy cluster. */
export interface Stall {
  readonly target: (typeof STALL_TARGETS)[number];
  readonly durationMs: number;
}

/** The length of a run that includes an election before the stall, and time for one after it. */
export function stallRunMs({ durationMs }: Stall): number {
  return 2 * ELECTION_MS + durationMs;
}

/**
 * Freezes disks under write load, as a volume snapshot does. The servers must step down and stop
 * only at their thresholds, and a single stalled server must not disturb the others.
 */
export function stallDisks(cluster: SupervisedCluster, random: Random, stall: Stall): void {
  cluster.later(ELECTION_MS + randomInteger(random, 0, 1000), () => {
    const leader = cluster.newestLeader();
    if (leader === undefined) return check(cluster, false, 'no leader was elected');
    const stalled = {
      'the leader': [leader],
      'a follower': cluster.nodes.filter((node) => node !== leader).slice(0, 1),
      'every server': cluster.nodes,
    }[stall.target];
    for (const node of stalled) {
      for (const disk of node.disks) disk.freeze(stall.durationMs);
      checkStalledServer(cluster, node, stall);
    }
    if (stall.target === 'a follower' || stall.durationMs < STEP_DOWN_MS) {
      checkStableLeader(cluster, stall.durationMs);
    } else if (stall.target === 'the leader' && stall.durationMs > STEP_DOWN_MS + ELECTION_MS) {
      const electedMs = STEP_DOWN_MS + ELECTION_MS;
      cluster.later(electedMs, () => checkStableLeader(cluster, stall.durationMs - electedMs));
    }
    if (stalled.length === 1) checkCommits(cluster, stall);
  });
}

function check({ world }: SupervisedCluster, holds: boolean, problem: string): void {
  if (!holds) world.checker.violated('disk-stall', problem);
}

/** Checks the state of a server just before its disk resumes. */
function checkStalledServer(cluster: SupervisedCluster, node: SimNode, stall: Stall): void {
  const { id, raft } = node;
  cluster.later(stall.durationMs - 1, () => {
    if (stall.durationMs > DISK_TIMEOUT_MS) {
      return check(cluster, raft?.fatal?.code === 'ERR_STORE_TIMEOUT', `${id} has not stopped`);
    }
    check(cluster, Boolean(raft?.status().diskStall), `${id} does not report its stalled disk`);
    check(cluster, !node.isLeader || stall.durationMs < STEP_DOWN_MS, `${id} is still the leader`);
  });
}

/** Checks that the current leader keeps its term through the rest of the stall, and afterward. */
function checkStableLeader(cluster: SupervisedCluster, remainingMs: number): void {
  const leader = cluster.newestLeader();
  const term = leader?.raft?.currentTerm();
  // Without pre-vote, any server that was out of contact can force an election when it returns.
  const afterwardMs = cluster.world.profile.preVoteDisabled ? -2 * MARGIN_MS : ELECTION_MS / 2;
  cluster.later(remainingMs + afterwardMs, () => {
    const isStable = leader?.isLeader === true && leader.raft?.currentTerm() === term;
    check(cluster, isStable, `the leader of term ${term} did not stay in office`);
  });
}

/** Checks that the other servers commit entries during the second half of the stall. */
function checkCommits(cluster: SupervisedCluster, { durationMs }: Stall): void {
  const { facts } = cluster.world.checker;
  cluster.later(durationMs / 2, () => {
    const before = facts.committedUpTo;
    cluster.later(durationMs / 2 - 1, () => {
      check(cluster, facts.committedUpTo > before, 'one stalled disk blocked all commits');
    });
  });
}

/** Checks throughout a run without disk faults that no server reports a stall. */
export function expectNoStalls(cluster: SupervisedCluster): void {
  for (const { id, raft } of cluster.nodes) {
    const stall = raft?.status().diskStall;
    check(cluster, !stall, `${id} reports that a healthy disk is stalled: ${stall?.operation}`);
  }
  cluster.later(POLL_MS, () => expectNoStalls(cluster));
}
