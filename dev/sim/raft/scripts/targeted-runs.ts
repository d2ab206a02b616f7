import { seededRandom } from '../../../../internal/random.ts';
import { NODE_LIMITS } from '../../../../raft/runtime/shared/node-limits.ts';
import type { FaultKind } from '../../../../testing/sim/faults/fault-kinds.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import type { Profile } from '../../../../testing/sim/world/profile.ts';
import { hashText } from '../../../../testing/sim/world/trace.ts';
import type { SimulationOptions } from '../run-options.ts';
import {
  INTERRUPTED_RESTORE_RUN_MS,
  interruptBlockedLeader,
  restoreUnannounced,
  restoreWithoutFaults,
  retryBlockingRestores,
} from './blocking-restores.ts';
import {
  loseAcknowledgedEntries,
  rollBackLeader,
  WIPE_RUN_MS,
  wipeInitialVoter,
} from './disk-rollbacks.ts';
import {
  expectNoStalls,
  STALL_DURATIONS_MS,
  STALL_TARGETS,
  type Stall,
  stallDisks,
  stallRunMs,
} from './disk-stalls.ts';
import { leadFromAfar } from './latency.ts';
import { joinTogether, joinUnchecked, orphanChanges, promoteAfterLoss } from './membership.ts';
import {
  deliverStaleResponses,
  divergeLogs,
  leaveGapInLog,
  pauseDuringElections,
  slowDownTheLeader,
  writeToNeighbors,
} from './replication.ts';
import {
  abortRestores,
  readDuringRestores,
  restoreOften,
  restoreOnMinority,
  restoreOnSlowDisk,
  restoreThenIsolate,
  restoreThenIsolateTwoLeaders,
} from './restores.ts';
import { interruptBuilds } from './snapshot-builds.ts';
import {
  delayResponses,
  killInFirstRestore,
  loseSnapshotNames,
  returnBriefly,
  returnToLargeState,
} from './snapshots.ts';
import {
  crashAtHighIndexes,
  crashWithinWrites,
  failToPersistRestores,
  restartAfterOrphans,
  restartAll,
  restartWithCorruption,
} from './store.ts';
import {
  BLOCKING_RESTORES,
  CHANGES,
  CHANGES_AND_RESTORES,
  CHANGES_WITHOUT_PRE_VOTE,
  CONTINUOUS_SNAPSHOTS,
  DELAYED_RESPONSES,
  DISK_ROLLBACKS,
  DISK_STALLS,
  DISTANT_SERVERS,
  FAILING_RESTORES,
  GROWN_FROM_ONE,
  JOINS,
  LARGE_SEGMENTS,
  LONG_CONFLICTS,
  LONG_LEASES,
  NO_TRAILING_LOGS,
  ORPHANS,
  PARTITION_FAULTS,
  PROMOTIONS,
  REMOTE_STORES,
  RESTORES_ONLY,
  SIBLINGS,
  SLOW_INSTALLS,
  SMALL_BUFFERS,
  SMALL_SEGMENTS,
  SNAPSHOTS,
  STALE_RESPONSES,
  TRANSFERS,
  UNCHECKED_JOINS,
  USER_RESTORES,
  WITH_A_NONVOTER,
} from './targeted-profiles.ts';
import {
  muteTransferTarget,
  replaceLeaderUnnoticed,
  replacePausedLeader,
  transferBackAndForth,
  transferPastASlowDisk,
} from './transfers.ts';

/** The options that a targeted run sets; the rest are random, as in any run. */
type TargetedRun = Pick<
  SimulationOptions,
  'builderShare' | 'durableShare' | 'durationMs' | 'faults' | 'profile' | 'script'
>;

/** Repeated snapshot failures. */
const FAILING_FILES: readonly FaultKind[] = ['snapshot-write-fails', 'snapshot-sync-fails'];
/** Followers need snapshots, and a proxy closes the connection during the first transfer. */
const laggingFollowers: TargetedRun = {
  faults: ['isolate', 'kill', 'reset-in-snapshot'],
  profile: { ...SNAPSHOTS, proposalsPerSecond: 200 },
  script: ({ world }) => world.network.breakSnapshotAfter(1, true),
};

/**
 * Scripts delay whole messages and roll back disk images, so they bypass the real transport and
 * WAL.
 */
const PLAIN: Partial<Profile> = {
  realTransport: false,
  noticesDeadLeaders: false,
  segmentBytes: 0,
};

/** Defines a scripted run with no random faults. */
function scripted(
  profile: Partial<Profile>,
  script: NonNullable<SimulationOptions['script']>,
  durationMs = 2000,
): TargetedRun {
  return { durationMs, faults: [], profile: { ...PLAIN, ...profile }, script };
}

const isolatedRestore: TargetedRun = {
  ...scripted(USER_RESTORES, restoreThenIsolate, 2500),
  profile: { noticesDeadLeaders: false, ...USER_RESTORES },
};
const lostSnapshotNames: TargetedRun = {
  ...scripted({ ...SNAPSHOTS, realTransport: false, workEveryMs: 10 }, loseSnapshotNames),
  faults: ['isolate', 'pause'],
};
const firstRestore: TargetedRun = {
  ...laggingFollowers,
  profile: { ...laggingFollowers.profile, restoreMs: 20 },
  script: killInFirstRestore,
};
const orphanedChanges = scripted({ ...ORPHANS, nodes: 5, proposalsPerSecond: 0 }, orphanChanges);
const slowNonvoter = scripted(
  {
    ...STALE_RESPONSES,
    nodes: 3,
    userRestores: false,
    workEveryMs: 100_000,
    proposalsPerSecond: 200,
  },
  transferPastASlowDisk,
);
const crashesInWrites = scripted(SMALL_SEGMENTS, crashWithinWrites);
const highIndexes = scripted(
  {
    ...SMALL_SEGMENTS,
    userRestores: true,
    trailingLogs: 1000,
    workEveryMs: 100_000,
    proposalsPerSecond: 100,
  },
  crashAtHighIndexes,
);
const failingRestores = scripted(FAILING_RESTORES, failToPersistRestores);
const slowRestores = scripted(
  { ...RESTORES_ONLY, restoreMs: 0, applyMs: 0, diskSpeed: { minSyncMs: 1, maxSyncMs: 3 } },
  restoreOnSlowDisk,
);
const slowMachines = scripted(
  {
    ...WITH_A_NONVOTER,
    spares: 0,
    applyMs: 10,
    workEveryMs: 100_000,
    limits: NODE_LIMITS,
    maxAppendEntries: 64,
  },
  transferBackAndForth,
);
const abortedRestores = scripted({ ...RESTORES_ONLY, restoreMs: 20 }, abortRestores);
const corruptLogs = scripted(
  { ...LARGE_SEGMENTS, paddingBytes: 1000, proposalsPerSecond: 60 },
  restartWithCorruption,
  1600,
);
/** A snapshot arrives faster than the disk writes it. */
const largeState = scripted(
  {
    ...SNAPSHOTS,
    limits: NODE_LIMITS,
    maxAppendEntries: 64,
    transportBytes: 3000,
    chunkBytes: 300,
    readDelayMs: 0,
    diskSpeed: { minSyncMs: 2, maxSyncMs: 3 },
  },
  returnToLargeState,
);
const manySnapshots = scripted(
  {
    ...RESTORES_ONLY,
    nodes: 5,
    realTransport: true,
    applyMs: 0,
    restoreMs: 0,
    readDelayMs: 0,
    paddingBytes: 1000,
    proposalsPerSecond: 200,
    diskSpeed: { minSyncMs: 0.1, maxSyncMs: 0.5 },
  },
  restoreOften,
);
const longFiles = scripted(LARGE_SEGMENTS, restartAll);
const replacedChanges = scripted(
  { ...ORPHANS, segmentBytes: 16_000, paddingBytes: 0, snapshotThreshold: 1_000_000 },
  restartAfterOrphans,
);
const siblings: TargetedRun = { ...scripted(SIBLINGS, writeToNeighbors), profile: SIBLINGS };
/** A deposed leader returns with a long conflicting suffix. */
export const longConflicts = scripted(LONG_CONFLICTS, divergeLogs, 2200);
/** A server leads with the stale entries that Go leaves before a gap in its log. */
export const gapsInLogs = scripted({ ...LONG_CONFLICTS, nodes: 5 }, leaveGapInLog, 3800);
/** A sole voter adds voters without waiting for them. */
export const uncheckedJoins = scripted(UNCHECKED_JOINS, joinUnchecked);
/** A healthy network whose round-trip time is close to the leader lease. */
export const distantServers = scripted(DISTANT_SERVERS, leadFromAfar, 3000);
/** Snapshot builds that race with compaction, InstallSnapshot, user restores and shutdown. */
export const interruptedBuilds: TargetedRun = {
  ...scripted(CONTINUOUS_SNAPSHOTS, interruptBuilds),
  builderShare: 1,
  durableShare: 0,
};
/** A restore that blocks every server in turn, on a healthy network. */
export const blockingRestore: TargetedRun = {
  // After this time, the simulator repeats any pending restore, which aborts the first one.
  // It covers an election and two grace periods: the leader's, and then the followers'.
  durationMs: 4500,
  faults: [],
  // The leader must stay in office, so no message may be delayed past its lease.
  profile: { ...BLOCKING_RESTORES, spread: 'even' },
  script: restoreWithoutFaults,
};
/** One follower does not learn that the leader is restoring. */
export const unannouncedRestore: TargetedRun = { ...blockingRestore, script: restoreUnannounced };
/** The leader fails while its restore blocks it. */
export const interruptedRestore: TargetedRun = {
  ...blockingRestore,
  durationMs: INTERRUPTED_RESTORE_RUN_MS,
  profile: BLOCKING_RESTORES,
  script: interruptBlockedLeader,
};
/** An operator retries blocking restores while servers fail. */
export const retriedRestores: TargetedRun = {
  ...interruptedRestore,
  script: retryBlockingRestores,
};

/** Every combination of a stall's target and duration. */
export const STALLS: readonly Stall[] = STALL_TARGETS.flatMap((target) =>
  STALL_DURATIONS_MS.map((durationMs) => ({ target, durationMs })),
);

/** A storage stall on a healthy network. */
export function stalledDisks(stall: Stall): TargetedRun {
  return {
    durationMs: stallRunMs(stall),
    faults: [],
    // With one server stalled, a single message delayed past the lease would depose the leader.
    profile: { ...DISK_STALLS, spread: 'even' },
    script: (cluster, random) => stallDisks(cluster, random, stall),
  };
}

/** Snapshot builds that make hundreds of quick store calls. */
export const remoteStores: TargetedRun = {
  ...scripted(REMOTE_STORES, expectNoStalls, 30_000),
  builderShare: 1,
  durableShare: 0,
};

/** Returns a run with some of its profile replaced. */
export function varied(run: TargetedRun, profile: Partial<Profile>): TargetedRun {
  return { ...run, profile: { ...run.profile, ...profile } };
}

/**
 * Scenarios that need a precise sequence of events, which random faults rarely produce: a disk that
 * is wiped or rolled back, a leader replaced while paused, prolonged snapshot failures. Each has a
 * relative weight.
 */
const weightedRuns: readonly (readonly [number, TargetedRun])[] = [
  [4, scripted(DISK_ROLLBACKS, loseAcknowledgedEntries)],
  [4, scripted(GROWN_FROM_ONE, wipeInitialVoter, WIPE_RUN_MS)],
  [2, scripted({ ...DISK_ROLLBACKS, nodes: 3 }, rollBackLeader)],
  [2, scripted(PROMOTIONS, promoteAfterLoss, 3000)],
  [2, scripted(STALE_RESPONSES, deliverStaleResponses)],
  [2, scripted(LONG_LEASES, replaceLeaderUnnoticed)],
  [2, scripted(LONG_LEASES, replacePausedLeader)],
  [2, { faults: PARTITION_FAULTS, profile: CHANGES }],
  [2, { faults: PARTITION_FAULTS, profile: CHANGES_WITHOUT_PRE_VOTE }],
  [3, { faults: [...PARTITION_FAULTS, 'kill'], profile: CHANGES_AND_RESTORES }],
  [2, { faults: PARTITION_FAULTS, profile: SLOW_INSTALLS }],
  [3, laggingFollowers],
  [1, firstRestore],
  [2, { durationMs: 6000, faults: FAILING_FILES, profile: SMALL_BUFFERS }],
  [4, isolatedRestore],
  [3, siblings],
  [2, scripted(WITH_A_NONVOTER, pauseDuringElections)],
  [1, scripted(TRANSFERS, muteTransferTarget)],
  [2, scripted(JOINS, joinTogether)],
  [2, scripted(USER_RESTORES, readDuringRestores)],
  [1, scripted(NO_TRAILING_LOGS, returnBriefly)],
  [1, scripted(DELAYED_RESPONSES, delayResponses)],
  [1, scripted(STALE_RESPONSES, slowDownTheLeader)],
  [1, lostSnapshotNames],
  [1, scripted(RESTORES_ONLY, restoreThenIsolateTwoLeaders)],
  [1, scripted({ ...RESTORES_ONLY, nodes: 4 }, restoreThenIsolateTwoLeaders)],
  [3, orphanedChanges],
  [2, slowNonvoter],
  [2, crashesInWrites],
  [3, highIndexes],
  [2, longFiles],
  [2, replacedChanges],
  [2, failingRestores],
  [1, slowRestores],
  [1, scripted({ ...RESTORES_ONLY, nodes: 5 }, restoreOnMinority)],
  [2, slowMachines],
  [2, abortedRestores],
  [2, corruptLogs],
  [1, largeState],
  [2, manySnapshots],
  [4, interruptedBuilds],
  [3, uncheckedJoins],
  [1, { ...uncheckedJoins, faults: [...PARTITION_FAULTS, 'power-loss', 'slow-disk'] }],
  [3, distantServers],
  [6, longConflicts],
  [2, gapsInLogs],
  [2, blockingRestore],
  [1, varied(blockingRestore, { nodes: 5, readableSinks: false })],
  [1, unannouncedRestore],
  [1, interruptedRestore],
  [1, varied(interruptedRestore, { readableSinks: false })],
  [1, varied(interruptedRestore, { preVoteDisabled: true })],
  [1, retriedRestores],
  [1, varied(retriedRestores, { readableSinks: false })],
  [1, varied(retriedRestores, { nodes: 5, mixedConfigs: true, oldNodes: true })],
  [1, remoteStores],
  ...STALLS.map((stall) => [1, stalledDisks(stall)] as const),
];
const targetedRuns = weightedRuns.flatMap(([weight, run]) =>
  new Array<TargetedRun>(weight).fill(run),
);

/** Fraction of runs that are targeted. */
const TARGETED_FRACTION = 0.6;

/** True if the options set nothing but the seed, the fault filter and the trace length. */
export function isUnconstrained({
  seed,
  faultNumbers,
  traceLines,
  profile = {},
  ...fixed
}: SimulationOptions): boolean {
  const values = [...Object.values(profile), ...Object.values(fixed)];
  return values.every((value) => value === undefined);
}

/** Turns some unconstrained runs into targeted ones, depending on the seed. */
export function pickTargetedRun(options: SimulationOptions): SimulationOptions {
  if (!isUnconstrained(options)) return options;
  const random = seededRandom(hashText(`${options.seed} narrow`));
  return random.next() < TARGETED_FRACTION
    ? { ...options, ...oneOf(random, targetedRuns) }
    : options;
}
