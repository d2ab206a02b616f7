import type { Random } from '../../../../internal/random.ts';
import { DEFAULT_MAX_COMMAND_BYTES, defaultConfig } from '../../../../raft/config.ts';
import { NODE_LIMITS, type NodeLimits } from '../../../../raft/runtime/shared/node-limits.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import type { Profile } from '../../../../testing/sim/world/profile.ts';
import { randomStreams } from '../../../../testing/sim/world/world.ts';
import { TRANSPORT_LIMITS } from '../../../../transport/transport-limits.ts';
import { drawDurableShare } from '../../durable/databases.ts';
import { drawBuilderShare } from '../builds/snapshot-builders.ts';
import type { SimulationOptions } from '../run-options.ts';
import { drawThreadShare } from '../threads/fsm-threads.ts';
import type { SpacePlan } from './space-plan.ts';

/** Fraction of the otherwise ordinary runs that have small disks. */
const SMALL_DISK_FRACTION = 0.05;
const UNEVEN_FRACTION = 0.15;
const SHRINKING_FRACTION = 0.8;
/** Every size is divided by this, to keep a run cheap. */
export const SCALE = 128;
const MIB = 2 ** 20 / SCALE;
/** A state that grows takes about this long to fill the larger disks. */
const DURATION_MS = { rewrites: 3000, grows: 6000 };
/** Like the default, it outlasts the load and the checks for progress, but it is cheap to wait for. */
const SNAPSHOT_INTERVAL_MS = 20_000;

function scaledLimits(): NodeLimits {
  const sizes = Object.entries(NODE_LIMITS).filter(([name]) => name.endsWith('Bytes'));
  const scaled = Object.fromEntries(sizes.map(([name, bytes]) => [name, bytes / SCALE]));
  return { ...NODE_LIMITS, ...scaled };
}

function drawPlan(random: Random, hasDatabases: boolean, canShrink: boolean): SpacePlan {
  return {
    load: oneOf(random, ['rewrites', 'grows', 'grows'] as const),
    crowded: oneOf(random, ['none', 'none', 'one', 'all'] as const),
    remedy: oneOf(random, ['enlarge', 'delete'] as const),
    commandBytes: oneOf(random, [1, 2, 4]) * MIB,
    clients: oneOf(random, [4, 16, 32]),
    maxLogBytes: oneOf(random, [256, 256, 16]) * MIB,
    isUneven: random.next() < UNEVEN_FRACTION,
    hasDatabases,
    canShrink,
  };
}

function drawDisks(random: Random, { isUneven }: SpacePlan): Partial<Profile> {
  const { trailingLogs, snapshotThreshold } = defaultConfig();
  const retention = { trailingLogs, snapshotIntervalMs: SNAPSHOT_INTERVAL_MS, snapshotThreshold };
  return {
    ...(random.next() < 0.7 && retention),
    nodes: oneOf(random, [3, 3, 3, 3, 1, 2, 5]),
    diskBytes: oneOf(random, isUneven ? [256] : [128, 128, 256]) * MIB,
    // Only small segments are recycled on such a disk.
    segmentBytes: oneOf(random, [0, 0, 8 * MIB, 3 * MIB]),
    limits: scaledLimits(),
    maxCommandBytes: DEFAULT_MAX_COMMAND_BYTES / SCALE,
    chunkBytes: MIB,
    // With less, any heartbeat can evict a large snapshot.
    transportBytes: TRANSPORT_LIMITS.maxBytes / SCALE,
    buffersPerSync: 8,
    neighbors: 0,
    // Go never refuses a command.
    oldNodes: false,
  };
}

/** Returns true if the unconstrained run with this seed has small disks, unless it is special. */
export function hasSmallDisks(seed: number): boolean {
  return randomStreams(seed)('has small disks').next() < SMALL_DISK_FRACTION;
}

/** Returns the options of a run that writes more than its disks hold. `fixed` overrides its plan. */
export function smallDiskRun(seed: number, fixed: Partial<SpacePlan> = {}): SimulationOptions {
  const random = randomStreams(seed)('small disk run');
  const durableShare = drawDurableShare(seed);
  const canShrink = randomStreams(seed)('can shrink').next() < SHRINKING_FRACTION;
  const space = { ...drawPlan(random, durableShare > 0, canShrink), ...fixed };
  return {
    seed,
    durationMs: DURATION_MS[space.load],
    space,
    profile: drawDisks(random, space),
    // Frequent faults would keep the disks from filling.
    faultIntervalMs: oneOf(random, [250, 500, 1500]),
    durableShare,
    builderShare: drawBuilderShare(seed),
    threadShare: drawThreadShare(seed),
  };
}
