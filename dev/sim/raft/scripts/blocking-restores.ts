import { type Random, randomInteger } from '../../../../internal/random.ts';
import { isolate } from '../../../../testing/sim/faults/inject-fault.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import type { SimNode } from '../../../../testing/sim/world/sim-node.ts';
import type { SupervisedCluster } from '../../../../testing/sim/world/supervised-cluster.ts';
import { UNLIMITED } from '../clients/calls.ts';
import { newUserState } from '../clients/user-restore.ts';
import { restoreThrough } from './restores.ts';

/** By this time, the first election is over. */
const START_MS = 700;
/** The length of the fault phase in runs that interrupt a restore. */
export const INTERRUPTED_RESTORE_RUN_MS = 6500;

/** Calls `act` once a leader has committed an entry in its term. */
function withLeader(cluster: SupervisedCluster, act: (leader: SimNode) => void): void {
  const { scheduler, checker } = cluster.world;
  const poll = (): void => {
    const leader = cluster.newestLeader();
    const term = checker.facts.committedIn(leader?.raft?.commitIndex() ?? 0);
    if (leader?.raft?.currentTerm() === term) act(leader);
    else if (scheduler.nowMs < 2 * START_MS) cluster.later(10, poll);
  };
  cluster.later(START_MS, poll);
}

/** Calls `act` as soon as `node` blocks, unless it crashes or never does. */
function whenBlocked(cluster: SupervisedCluster, { process }: SimNode, act: () => void): void {
  const { scheduler } = cluster.world;
  const poll = (): void => {
    if (process?.isAlive !== true) return;
    if (process.isPaused) act();
    else if (scheduler.nowMs < 4 * START_MS) cluster.later(1, poll);
  };
  poll();
}

/** Restores a snapshot. The run fails if the restore does, or if another leader is elected. */
function requireRestore(cluster: SupervisedCluster, leader: SimNode): void {
  const { checker } = cluster.world;
  const { process, raft } = leader;
  if (process === null || raft === null) return;
  const violated = (message: string) => checker.violated('slow-restore-succeeds', message);
  checker.watch({
    elected({ id }, term) {
      if (!cluster.expectsElections) violated(`${id} replaced a healthy leader in term ${term}`);
    },
  });
  process.deliver(0, async () => {
    const { restore } = await newUserState(raft, checker, -1);
    const error = await restore(UNLIMITED).error();
    if (error !== null) violated(`the restore failed on a healthy leader: ${error.message}`);
  });
}

/** Restores a snapshot on a fault-free network, blocking the leader and then the followers. */
export function restoreWithoutFaults(cluster: SupervisedCluster): void {
  withLeader(cluster, (leader) => requireRestore(cluster, leader));
}

/**
 * Partitions or kills one follower until the leader blocks, so that it misses the announcement. The
 * follower campaigns, but must not disturb the restore.
 */
export function restoreUnannounced(cluster: SupervisedCluster, random: Random): void {
  const { network } = cluster.world;
  withLeader(cluster, (leader) => {
    const follower = oneOf(
      random,
      cluster.nodes.filter((node) => node !== leader),
    );
    if (follower === undefined) return;
    if (random.next() < 0.5) isolate(cluster, follower);
    else follower.crash('kill');
    requireRestore(cluster, leader);
    whenBlocked(cluster, leader, () => {
      cluster.later(randomInteger(random, 1, 200), () => {
        network.heal();
        follower.start();
      });
    });
  });
}

/** Crashes or partitions a server, for less or more time than the followers are willing to wait. */
function interrupt(cluster: SupervisedCluster, node: SimNode, random: Random): void {
  const { network, profile } = cluster.world;
  const durationMs = randomInteger(random, 1, 1.5 * profile.restoreGraceMs);
  const fault = oneOf(random, ['kill', 'power-loss', 'isolate', 'isolate'] as const);
  if (fault === 'isolate') {
    isolate(cluster, node);
    cluster.later(durationMs, () => network.heal());
  } else cluster.crash(node, fault, durationMs);
}

/**
 * Crashes or partitions the leader while its restore blocks it. Whether or not the restore takes
 * effect, the servers must then agree on the outcome without a retry. If its sinks are not
 * readable, the leader alone may keep the backup (invariant 10: never overwrite committed entries).
 */
export function interruptBlockedLeader(cluster: SupervisedCluster, random: Random): void {
  const { scheduler, checker, profile } = cluster.world;
  const requireAgreement = (leader: SimNode, index: number): void => {
    const running = cluster.nodes.filter(({ raft, hasStopped }) => raft !== null && !hasStopped);
    const restored = running.filter(({ fsm }) => (fsm?.state.index ?? 0) >= index);
    if (restored.length === 0 || restored.length === running.length) return;
    if (!profile.readableSinks && restored.every((node) => node === leader)) {
      checker.facts.exemptions.add('unreadable-sink');
      return;
    }
    const ids = restored.map(({ id }) => id).join(', ');
    checker.violated('failed-restores-roll-back', `only ${ids} kept the restored state`);
  };
  withLeader(cluster, (leader) => {
    restoreThrough(cluster, leader, 1, (index) => {
      const leftMs = INTERRUPTED_RESTORE_RUN_MS - scheduler.nowMs;
      cluster.later(leftMs - 1, () => requireAgreement(leader, index));
    });
    whenBlocked(cluster, leader, () => {
      const delayMs = random.next() * profile.restoreBlockMs;
      cluster.later(delayMs, () => interrupt(cluster, leader, random));
    });
  });
}

/**
 * Restores three times, as an operator who retries would. The first two attempts are interrupted on
 * any server and at any stage, including while the followers are blocked.
 */
export function retryBlockingRestores(cluster: SupervisedCluster, random: Random): void {
  const { profile } = cluster.world;
  for (const number of [1, 2, 3]) {
    cluster.later(START_MS + (number - 1) * profile.restoreGraceMs, () => {
      const leader = cluster.newestLeader();
      if (leader === undefined) return;
      restoreThrough(cluster, leader, number);
      const victim = oneOf(random, [leader, ...cluster.nodes]);
      if (victim === undefined || number === 3) return;
      const delayMs = random.next() * 3 * profile.restoreBlockMs;
      cluster.later(delayMs, () => interrupt(cluster, victim, random));
    });
  }
}
