import { type Random, seededRandom } from '../../../internal/random.ts';
import { DEFAULT_MAX_COMMAND_BYTES } from '../../../raft/config.ts';
import { NODE_LIMITS } from '../../../raft/runtime/shared/node-limits.ts';
import { oneOf } from '../../../testing/sim/world/one-of.ts';
import { drawProfile, type Profile } from '../../../testing/sim/world/profile.ts';

/** Settings that `startReplica` fixes, or that apply only to Raft nodes. */
const REPLICA_SETTINGS: Partial<Profile> = {
  spares: 0,
  neighbors: 0,
  oldNodes: false,
  userRestores: false,
  preVoteDisabled: false,
  realTransport: true,
  atomicStores: true,
  separateStores: false,
  applyMs: 0,
};

/**
 * For scripted tests: a fast network and disk, and compaction early enough to force snapshot
 * transfers.
 */
export const SCRIPTED_PROFILE: Profile = drawProfile(seededRandom(0), {
  ...REPLICA_SETTINGS,
  heartbeatTimeoutMs: 150,
  electionTimeoutMs: 150,
  leaseTimeoutMs: 100,
  // Followers are notified of commits immediately, so this timeout only adds a heartbeat.
  commitTimeoutMs: 200,
  rpcTimeoutMs: 400,
  maxAppendEntries: 64,
  batchApplyCh: false,
  snapshotIntervalMs: 100,
  snapshotThreshold: 16,
  trailingLogs: 4,
  retainedSnapshots: 2,
  chunkBytes: 65_536,
  buffersPerSync: 128,
  readDelayMs: 0,
  diskSpeed: { minSyncMs: 0.2, maxSyncMs: 3 },
  mixedConfigs: false,
  limits: NODE_LIMITS,
  maxCommandBytes: DEFAULT_MAX_COMMAND_BYTES,
});

/**
 * Picks a random profile, overridden by `fixed`. Leases and jobs take seconds, so heartbeats and
 * snapshots are less frequent than in Raft node runs; otherwise they would dominate CPU time.
 */
export function drawReplicaProfile(random: Random, fixed: Partial<Profile>): Profile {
  return drawProfile(random, {
    ...REPLICA_SETTINGS,
    nodes: oneOf(random, [3, 3, 3, 3, 3, 3, 3, 3, 1, 5]),
    heartbeatTimeoutMs: oneOf(random, [250, 400]),
    commitTimeoutMs: 1000,
    // The last value is the `startReplica` default.
    rpcTimeoutMs: oneOf(random, [150, 400, 1000, 10_000]),
    segmentBytes: oneOf(random, [8_000, 16_000]),
    snapshotIntervalMs: oneOf(random, [200, 500, 1000]),
    snapshotThreshold: oneOf(random, [8, 30]),
    trailingLogs: oneOf(random, [0, 2, 10]),
    chunkBytes: oneOf(random, [65_536, 65_536, 1000]),
    maxCommandBytes: 4096,
    // The model limits the time that a call may take without faults: the log must keep up.
    maxAppendEntries: oneOf(random, [64, 8]),
    diskSpeed: { minSyncMs: 0.1, maxSyncMs: oneOf(random, [0.5, 4]) },
    mixedConfigs: false,
    ...fixed,
  });
}
