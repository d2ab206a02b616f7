import { seededRandom } from '../../../../internal/random.ts';
import { LIMITS } from '../../../../raft/runtime/limits.ts';
import type { FaultKind } from '../../../../testing/sim/faults/fault-kinds.ts';
import type { Profile } from '../../../../testing/sim/world/profile.ts';
import { hashText } from '../../../../testing/sim/world/trace.ts';
import type { SimulationOptions } from '../run-options.ts';
import {
  BARE_LOGS,
  CHANGES,
  DELAYED_ANSWERS,
  DIVIDED,
  FAILING_RESTORES,
  GROWN_FROM_ONE,
  JOINS,
  LATE_ANSWERS,
  LONELY_RESTORES,
  LONG_FILES,
  LONG_LEASES,
  OLD_DISKS,
  ORPHANS,
  PROMOTIONS,
  RESTORES_ONLY,
  SHORT_FILES,
  SIBLINGS,
  SMALL_BUFFERS,
  SNAPSHOTS,
  TRANSFERS,
  WITH_A_NONVOTER,
} from './narrow-profiles.ts';
import {
  FOUNDER_RUN_MS,
  forgetAnAcknowledgement,
  putBackTheLeader,
  wipeTheFounder,
} from './old-disks.ts';
import {
  giveUpRestores,
  readDuringRestores,
  restoreAlone,
  restoreOften,
  restoreOnMinority,
  restoreOnSlowDisk,
  restoreTwiceAlone,
} from './restore-scripts.ts';
import {
  answerLate,
  delayAnswers,
  joinTogether,
  loseSnapshotNames,
  muteTransferTarget,
  orphanChanges,
  promoteAfterLoss,
  replaceLeaderUnnoticed,
  replacePausedLeader,
  returnBriefly,
  returnToLargeState,
  sleepThroughElections,
  slowDownTheLeader,
  writeToNeighbours,
} from './scripts.ts';
import {
  crashAtHighIndexes,
  crashWithinWrites,
  failToKeepRestores,
  restartAfterOrphans,
  restartAll,
  restartWithDamage,
} from './store-scripts.ts';
import { transferBackAndForth, transferPastASlowDisk } from './transfer-scripts.ts';

/** What a narrow run fixes; the rest is drawn as in any other run. */
type NarrowRun = Pick<SimulationOptions, 'durationMs' | 'faults' | 'profile' | 'script'>;

/** Snapshots that fail, again and again. */
const FAILING_FILES: readonly FaultKind[] = ['snapshot-write-fails', 'snapshot-sync-fails'];
/** Followers that need a snapshot. A proxy closes the connection within the first one. */
const away: NarrowRun = {
  faults: ['isolate', 'kill', 'reset-in-snapshot'],
  profile: { ...SNAPSHOTS, proposalsPerSecond: 200 },
  script: ({ world }) => world.network.breakSnapshotAfter(1, true),
};

/** Scripts decide which whole messages are late, and put back disks without files. */
const PLAIN: Partial<Profile> = {
  realTransport: false,
  noticesDeadLeaders: false,
  segmentBytes: 0,
};

/** A run in which nothing happens but what a script does. */
function scripted(
  profile: Partial<Profile>,
  script: NonNullable<SimulationOptions['script']>,
  durationMs = 2000,
): NarrowRun {
  return { durationMs, faults: [], profile: { ...PLAIN, ...profile }, script };
}

/** One run of so many is one of {@link narrowRuns}. */
const NARROW_EVERY = 5;

/**
 * Situations that take several things in the right order, which random faults hardly ever bring
 * about: a disk that comes back empty or old, a leader that is replaced while it sleeps, snapshots
 * that fail for long. Those that cost the most when they go wrong are listed twice.
 */
const narrowRuns: readonly NarrowRun[] = [
  scripted(OLD_DISKS, forgetAnAcknowledgement),
  scripted(OLD_DISKS, forgetAnAcknowledgement),
  scripted(GROWN_FROM_ONE, wipeTheFounder, FOUNDER_RUN_MS),
  scripted(GROWN_FROM_ONE, wipeTheFounder, FOUNDER_RUN_MS),
  scripted({ ...OLD_DISKS, nodes: 3 }, putBackTheLeader),
  scripted(PROMOTIONS, promoteAfterLoss, 3000),
  scripted(LATE_ANSWERS, answerLate),
  scripted(LONG_LEASES, replaceLeaderUnnoticed),
  scripted(LONG_LEASES, replacePausedLeader),
  { faults: DIVIDED, profile: CHANGES },
  away,
  away,
  { durationMs: 6000, faults: FAILING_FILES, profile: SMALL_BUFFERS },
];

/** How many runs each of {@link laterRuns} has for one run of all {@link narrowRuns} together. */
const LATER_SHARE = 0.04;

const lonelyRestore: NarrowRun = {
  ...scripted(LONELY_RESTORES, restoreAlone, 2500),
  profile: { noticesDeadLeaders: false, ...LONELY_RESTORES },
};
const lostSnapshotNames: NarrowRun = {
  ...scripted({ ...SNAPSHOTS, realTransport: false, workEveryMs: 10 }, loseSnapshotNames),
  faults: ['isolate', 'pause'],
};
const orphanedChanges = scripted({ ...ORPHANS, nodes: 5, proposalsPerSecond: 0 }, orphanChanges);
const slowNonvoter = scripted(
  { ...LATE_ANSWERS, nodes: 3, userRestores: false, workEveryMs: 100_000, proposalsPerSecond: 200 },
  transferPastASlowDisk,
);
const crashesInWrites = scripted(SHORT_FILES, crashWithinWrites);
const highIndexes = scripted(
  {
    ...SHORT_FILES,
    userRestores: true,
    trailingLogs: 1000,
    workEveryMs: 100_000,
    proposalsPerSecond: 100,
  },
  crashAtHighIndexes,
);
const failingRestores = scripted(FAILING_RESTORES, failToKeepRestores);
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
    limits: LIMITS,
    maxAppendEntries: 64,
  },
  transferBackAndForth,
);
const givenUpRestores = scripted({ ...RESTORES_ONLY, restoreMs: 20 }, giveUpRestores);
const damagedLogs = scripted(
  { ...LONG_FILES, paddingBytes: 1000, proposalsPerSecond: 60 },
  restartWithDamage,
  1600,
);
/** A snapshot arrives faster than the disk writes it. */
const largeState = scripted(
  {
    ...SNAPSHOTS,
    limits: LIMITS,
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
const longFiles = scripted(LONG_FILES, restartAll);
const replacedChanges = scripted(
  { ...ORPHANS, segmentBytes: 16_000, paddingBytes: 0, snapshotThreshold: 1_000_000 },
  restartAfterOrphans,
);
const siblings: NarrowRun = { ...scripted(SIBLINGS, writeToNeighbours), profile: SIBLINGS };

/** More of them. What is added at its end leaves the other narrow runs to their seeds. */
const laterRuns: readonly NarrowRun[] = [
  lonelyRestore,
  lonelyRestore,
  lonelyRestore,
  lonelyRestore,
  siblings,
  siblings,
  siblings,
  scripted(WITH_A_NONVOTER, sleepThroughElections),
  scripted(WITH_A_NONVOTER, sleepThroughElections),
  scripted(TRANSFERS, muteTransferTarget),
  scripted(JOINS, joinTogether),
  scripted(JOINS, joinTogether),
  scripted(LONELY_RESTORES, readDuringRestores),
  scripted(LONELY_RESTORES, readDuringRestores),
  scripted(BARE_LOGS, returnBriefly),
  scripted(DELAYED_ANSWERS, delayAnswers),
  scripted(LATE_ANSWERS, slowDownTheLeader),
  scripted(LONELY_RESTORES, restoreTwiceAlone),
  lostSnapshotNames,
  scripted(RESTORES_ONLY, restoreTwiceAlone),
  scripted({ ...RESTORES_ONLY, nodes: 4 }, restoreTwiceAlone),
  scripted({ ...RESTORES_ONLY, nodes: 4, proposalsPerSecond: 0 }, restoreTwiceAlone),
  orphanedChanges,
  orphanedChanges,
  orphanedChanges,
  slowNonvoter,
  slowNonvoter,
  crashesInWrites,
  crashesInWrites,
  highIndexes,
  highIndexes,
  highIndexes,
  longFiles,
  longFiles,
  replacedChanges,
  replacedChanges,
  failingRestores,
  failingRestores,
  slowRestores,
  scripted({ ...RESTORES_ONLY, nodes: 5 }, restoreOnMinority),
  slowMachines,
  slowMachines,
  givenUpRestores,
  givenUpRestores,
  damagedLogs,
  damagedLogs,
  largeState,
  manySnapshots,
  manySnapshots,
];

/** True when a run has nothing fixed but its seed and the faults that are left out. */
function isOpen({ seed, strikes, traceLines, profile = {}, ...fixed }: SimulationOptions): boolean {
  const values = [...Object.values(profile), ...Object.values(fixed)];
  return values.every((value) => value === undefined);
}

/** Makes one run of a few a narrow one, by its seed; a run with anything fixed stays as it is. */
export function narrowed(options: SimulationOptions): SimulationOptions {
  if (!isOpen(options)) return options;
  const at = seededRandom(hashText(`${options.seed} narrow`)).next() * NARROW_EVERY;
  const narrow =
    at < 1
      ? narrowRuns[Math.floor(at * narrowRuns.length)]
      : laterRuns[Math.floor((at - 1) / LATER_SHARE)];
  return narrow === undefined ? options : { ...options, ...narrow };
}
