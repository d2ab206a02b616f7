import { type Random, randomInteger } from '../../../internal/random.ts';
import {
  corruptionFaults,
  type FaultKind,
  rareFaults,
  swarmFaults,
  triggeredFaults,
} from '../../../testing/sim/faults/fault-kinds.ts';
import { injectFault, type ProgramFault } from '../../../testing/sim/faults/inject-fault.ts';
import { oneOf } from '../../../testing/sim/world/one-of.ts';
import { drawSwarm } from '../../../testing/sim/world/profile.ts';
import type { SimProcess } from '../../../testing/sim/world/scheduler.ts';
import type { SimNode } from '../../../testing/sim/world/sim-node.ts';
import type { SupervisedCluster } from '../../../testing/sim/world/supervised-cluster.ts';
import { removeLostVoter } from './operator-tasks.ts';
import type { RunningReplica } from './running-replica.ts';

/** Ordinary faults are shorter than the shortest lease; long ones last up to three leases. */
const LONG_FAULT_RANGE_MS = [700, 3000] as const;
/** Probability that each rare fault is enabled in a run. */
const RARE_FAULT_PROBABILITY = 0.2;
/** Wildly wrong wall-clock times, in milliseconds since 1970. */
const ABSURD_TIMES_MS = [0, -(2 ** 31) * 1000, 2 ** 32 * 1000, Date.UTC(9999, 11, 31)] as const;

/** The first needs a second cluster; the second needs `SimFSM`. */
const UNSUPPORTED_FAULTS: readonly FaultKind[] = ['wrong-address', 'unreadable-snapshots'];

type Replicas = SupervisedCluster<RunningReplica>;

/** A Raft node fault or a replica-specific fault. */
export type ReplicaFault = FaultKind | ProgramFault;

/** Extends a fault so that leases expire during it. */
function prolongFault(kind: FaultKind): ProgramFault {
  return {
    name: `long-${kind}`,
    inject: (how) =>
      injectFault(kind, { ...how, durationMs: randomInteger(how.random, ...LONG_FAULT_RANGE_MS) }),
  };
}

/** Sets a process's wall clock to a time that is wrong by decades or more. */
export function setAbsurdTime(process: SimProcess, random: Random): void {
  process.jump(oneOf(random, ABSURD_TIMES_MS) - process.wallTime().getTime());
}

/** True if the replica is ready and not closing. */
export function isServingRequests({ running }: SimNode<RunningReplica>): boolean {
  return running?.replica.ready === true && !running.isClosing;
}

/**
 * Restarts a replica on an empty disk, if that is safe: the other replicas with intact disks must
 * all be serving, form a majority, and have committed or superseded every entry it may have
 * acknowledged. The operator then removes the member, so that the replica can rejoin.
 */
export function replaceDisk(cluster: Replicas, node: SimNode): boolean {
  const { nodes, world } = cluster;
  const { facts } = world.checker;
  const { issued } = node.disk;
  const others = nodes.filter((other) => other !== node && !other.isCorrupt);
  if (others.length <= nodes.length / 2 || !others.every(isServingRequests)) return false;
  const committedTerm = facts.committedAt(facts.committedUpTo)?.term ?? 0;
  const isSuperseded = (issued.termAt(issued.lastIndex) ?? 0) < committedTerm;
  if (issued.lastIndex > facts.committedUpTo && !isSuperseded) return false;
  node.wipe('power-loss');
  node.start();
  const host = nodes.find((one) => one === node);
  if (host !== undefined) removeLostVoter(cluster, host);
  return true;
}

/**
 * Returns the replica-specific faults.
 *
 * @param close closes a replica inside its process; resolves when that is done
 */
export function replicaFaults(
  cluster: Replicas,
  close: (running: RunningReplica) => Promise<void>,
): readonly ProgramFault[] {
  const closeAndExit: ProgramFault['inject'] = ({ node, durationMs: whileMs }) => {
    const running = cluster.nodes.find((one) => one === node)?.running ?? null;
    if (running === null || running.isClosing) return false;
    const exit = (): void => {
      if (running.process.isAlive) cluster.crash(node, 'kill', whileMs);
    };
    return running.process.deliver(0, () => {
      if (running.isClosing) return;
      // Exit in a separate event, so that other callbacks waiting on close() run first.
      void close(running).then(() => cluster.world.scheduler.schedule(0, exit));
    });
  };
  const { memberChanges } = cluster.world.profile;
  return [
    { name: 'close', inject: closeAndExit },
    // Runs without membership changes corrupt disks; adding wipes to those could lose entries.
    { name: 'wipe', inject: ({ node }) => memberChanges && replaceDisk(cluster, node) },
    {
      name: 'absurd-clock',
      inject: ({ node: { process }, random }) => process !== null && setAbsurdTime(process, random),
    },
    prolongFault('kill'),
    prolongFault('pause'),
    prolongFault('isolate'),
  ];
}

/**
 * Picks a run's faults: some Raft node faults, plus replica-specific faults repeated to a similar
 * weight, since there are fewer kinds of them.
 */
export function drawFaults(random: Random, own: readonly ProgramFault[]): ReplicaFault[] {
  const shared = [
    ...drawSwarm<FaultKind>(random, swarmFaults).kinds,
    ...[...rareFaults, ...triggeredFaults, ...corruptionFaults].filter(
      () => random.next() < RARE_FAULT_PROBABILITY,
    ),
  ].filter((kind) => !UNSUPPORTED_FAULTS.includes(kind));
  const chosen = own.filter(() => random.next() < 0.6);
  const times = Math.max(1, Math.ceil(shared.length / own.length));
  return [...shared, ...Array.from({ length: times }, () => chosen).flat()];
}
