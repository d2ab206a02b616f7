import { DEFAULT_MAX_COMMAND_BYTES } from '../../../../raft/config.ts';
import { NODE_LIMITS } from '../../../../raft/runtime/shared/node-limits.ts';
import type { FaultKind } from '../../../../testing/sim/faults/fault-kinds.ts';
import type { Profile } from '../../../../testing/sim/world/profile.ts';

/** Only partitions and pauses. */
export const PARTITION_FAULTS: readonly FaultKind[] = ['isolate', 'split', 'one-way', 'pause'];

/** Clusters with frequent elections. */
const ELECTIONS: Partial<Profile> = {
  nodes: 5,
  spares: 0,
  memberChanges: false,
  preVoteDisabled: true,
  mixedConfigs: false,
  heartbeatTimeoutMs: 100,
  electionTimeoutMs: 100,
  leaseTimeoutMs: 50,
};

/** Small clusters on the real transport, whose followers catch up from snapshots. */
export const SNAPSHOTS: Partial<Profile> = {
  realTransport: true,
  nodes: 3,
  spares: 0,
  memberChanges: false,
  userRestores: false,
  neighbors: 0,
  oldNodes: false,
  trailingLogs: 0,
  snapshotThreshold: 1,
  snapshotIntervalMs: 50,
};

/** Like `SNAPSHOTS`, but each snapshot spans many buffers and is synced while being written. */
export const SMALL_BUFFERS: Partial<Profile> = {
  ...SNAPSHOTS,
  snapshotIntervalMs: 100,
  chunkBytes: 40,
  buffersPerSync: 2,
};

/** Clusters whose membership changes. */
export const CHANGES: Partial<Profile> = { nodes: 3, spares: 2, memberChanges: true };

/** Removed servers may keep campaigning, and return with a newer term. */
export const CHANGES_WITHOUT_PRE_VOTE: Partial<Profile> = {
  nodes: 5,
  spares: 0,
  neighbors: 0,
  memberChanges: true,
  preVoteDisabled: true,
  workEveryMs: 10,
};

/** Membership changes follow restores, which faults may have interrupted. */
export const CHANGES_AND_RESTORES: Partial<Profile> = {
  nodes: 3,
  spares: 0,
  neighbors: 0,
  memberChanges: true,
  userRestores: true,
  workEveryMs: 10,
  aimedFaults: 1,
};

/** Loading a snapshot takes longer than the leader waits for the response. */
export const SLOW_INSTALLS: Partial<Profile> = {
  ...SNAPSHOTS,
  realTransport: false,
  rpcTimeoutMs: 60,
  restoreMs: 400,
};

/** Clusters for `orphanChanges`. */
export const ORPHANS: Partial<Profile> = {
  nodes: 3,
  spares: 0,
  memberChanges: false,
  userRestores: false,
  trailingLogs: 1000,
  workEveryMs: 20,
  heartbeatTimeoutMs: 100,
  electionTimeoutMs: 100,
  leaseTimeoutMs: 100,
};

/**
 * Clusters for `deliverStaleResponses`: the RPC timeout is long enough to accept late responses.
 */
export const STALE_RESPONSES: Partial<Profile> = {
  ...ELECTIONS,
  rpcTimeoutMs: 600,
  maxAppendEntries: 64,
  readDelayMs: 0,
  diskSpeed: { minSyncMs: 0.1, maxSyncMs: 0.5 },
};

/** Clusters for `divergeLogs`: only the script writes and takes snapshots. */
export const LONG_CONFLICTS: Partial<Profile> = {
  ...STALE_RESPONSES,
  nodes: 3,
  neighbors: 0,
  oldNodes: false,
  userRestores: false,
  preVoteDisabled: false,
  limits: NODE_LIMITS,
  maxAppendEntries: 8,
  trailingLogs: 80,
  snapshotThreshold: 1_000_000,
  workEveryMs: 1e9,
  proposalsPerSecond: 0,
  applyMs: 0,
};

/** Clusters for `promoteAfterLoss`: no background writes or membership changes. */
export const PROMOTIONS: Partial<Profile> = {
  ...STALE_RESPONSES,
  nodes: 4,
  spares: 1,
  neighbors: 0,
  userRestores: false,
  workEveryMs: 100_000,
  trailingLogs: 1000,
};

/** Clusters for `returnBriefly`: the leader's log starts right after its latest snapshot. */
export const NO_TRAILING_LOGS: Partial<Profile> = {
  nodes: 3,
  spares: 0,
  memberChanges: false,
  userRestores: false,
  mixedConfigs: false,
  snapshotThreshold: 8,
  snapshotIntervalMs: 50,
  proposalsPerSecond: 200,
  neighbors: 0,
  workEveryMs: 100_000,
  preVoteDisabled: false,
  rpcTimeoutMs: 60,
  heartbeatTimeoutMs: 100,
  electionTimeoutMs: 100,
  restoreMs: 150,
  trailingLogs: 0,
  diskSpeed: { minSyncMs: 0.1, maxSyncMs: 0.5 },
};

/**
 * Clusters for `delayResponses`: a follower is deemed unresponsive long before an RPC times out.
 */
export const DELAYED_RESPONSES: Partial<Profile> = {
  ...NO_TRAILING_LOGS,
  rpcTimeoutMs: 300,
  restoreMs: 0,
  proposalsPerSecond: 60,
};

/** Clusters with leadership transfers. */
export const TRANSFERS: Partial<Profile> = { nodes: 3, spares: 0, memberChanges: false };

/**
 * Clusters for `replaceLeaderUnnoticed`: a leader without replies steps down only after a long
 * time.
 */
export const LONG_LEASES: Partial<Profile> = {
  nodes: 3,
  spares: 0,
  memberChanges: false,
  mixedConfigs: false,
  workEveryMs: 5,
  heartbeatTimeoutMs: 250,
  electionTimeoutMs: 250,
  leaseTimeoutMs: 250,
  diskSpeed: { minSyncMs: 2, maxSyncMs: 4 },
};

/** Clusters without snapshots, so that their disks can be rolled back. */
export const DISK_ROLLBACKS: Partial<Profile> = {
  ...ELECTIONS,
  userRestores: false,
  separateStores: false,
  snapshotThreshold: 1_000_000,
  rpcTimeoutMs: 400,
  workEveryMs: 30,
  readDelayMs: 0,
  diskSpeed: { minSyncMs: 0.1, maxSyncMs: 0.5 },
};

/** Clusters for `wipeInitialVoter`: one server, joined later by two more. */
export const GROWN_FROM_ONE: Partial<Profile> = {
  ...DISK_ROLLBACKS,
  nodes: 1,
  spares: 2,
  trailingLogs: 1000,
  maxAppendEntries: 8,
  proposalsPerSecond: 100,
  neighbors: 0,
  oldNodes: false,
};

/** Clusters for `joinTogether`: no background membership changes. */
export const JOINS: Partial<Profile> = {
  nodes: 3,
  spares: 2,
  memberChanges: false,
  userRestores: false,
  neighbors: 0,
  mixedConfigs: false,
  rpcTimeoutMs: 400,
};

/** Clusters for `pauseDuringElections`: with fast disks, an election completes during the pause. */
export const WITH_A_NONVOTER: Partial<Profile> = {
  ...JOINS,
  spares: 1,
  diskSpeed: { minSyncMs: 0.1, maxSyncMs: 0.5 },
};

/**
 * Clusters for `restoreThenIsolate` and `readDuringRestores`: a returning server needs a snapshot.
 */
export const USER_RESTORES: Partial<Profile> = {
  nodes: 3,
  spares: 0,
  memberChanges: false,
  userRestores: true,
  neighbors: 0,
  oldNodes: false,
  mixedConfigs: false,
  heartbeatTimeoutMs: 100,
  electionTimeoutMs: 100,
  trailingLogs: 0,
  snapshotThreshold: 1,
  snapshotIntervalMs: 100,
  applyMs: 3,
  proposalsPerSecond: 60,
};

/** Like `USER_RESTORES`, without periodic snapshots, which could mask an interrupted restore. */
export const RESTORES_ONLY: Partial<Profile> = {
  ...USER_RESTORES,
  trailingLogs: 10_000,
  snapshotThreshold: 10_000,
  workEveryMs: 10_000,
};

/** Clusters whose restores block a server for several election timeouts. */
export const BLOCKING_RESTORES: Partial<Profile> = {
  ...RESTORES_ONLY,
  preVoteDisabled: false,
  restoreBlockMs: 400,
  commitTimeoutMs: 50,
  applyMs: 0,
  workEveryMs: 1e9,
  proposalsPerSecond: 10,
  diskSpeed: { minSyncMs: 0.2, maxSyncMs: 3 },
};

/** Two clusters started together in one process, like the Raft groups of one service. */
export const SIBLINGS: Partial<Profile> = {
  nodes: 3,
  neighbors: 3,
  neighborsAreNew: true,
  mixedConfigs: false,
  oldNodes: false,
  realTransport: true,
  workEveryMs: 100_000,
};

/** Clusters for `crashWithinWrites`: small WAL segments that are deleted often. */
export const SMALL_SEGMENTS: Partial<Profile> = {
  ...JOINS,
  spares: 0,
  oldNodes: false,
  segmentBytes: 2_000,
  paddingBytes: 0,
  heartbeatTimeoutMs: 100,
  electionTimeoutMs: 100,
  trailingLogs: 0,
  snapshotThreshold: 1,
  snapshotIntervalMs: 50,
  diskSpeed: { minSyncMs: 1, maxSyncMs: 3 },
};

/** Clusters with realistically large WAL segments that take several reads. */
export const LARGE_SEGMENTS: Partial<Profile> = {
  ...JOINS,
  spares: 0,
  segmentBytes: 1 << 20,
  paddingBytes: 9_000,
  maxCommandBytes: DEFAULT_MAX_COMMAND_BYTES,
  limits: NODE_LIMITS,
  proposalsPerSecond: 150,
  snapshotThreshold: 1_000_000,
  workEveryMs: 100_000,
};

/** Clusters for `failToPersistRestores`: a single server, so that no peer can mask data loss. */
export const FAILING_RESTORES: Partial<Profile> = {
  ...RESTORES_ONLY,
  nodes: 1,
  workEveryMs: 5,
  applyMs: 0,
  restoreMs: 0,
  diskSpeed: { minSyncMs: 0.1, maxSyncMs: 0.5 },
};

/** Clusters for `interruptBuilds`: each snapshot starts while the previous one compacts the log. */
export const CONTINUOUS_SNAPSHOTS: Partial<Profile> = {
  ...USER_RESTORES,
  snapshotIntervalMs: 10,
  applyMs: 0,
  restoreMs: 5,
  readDelayMs: 0,
  workEveryMs: 100_000,
  proposalsPerSecond: 100,
  diskSpeed: { minSyncMs: 0.5, maxSyncMs: 3 },
};

/** Clusters for `joinUnchecked`: the script makes every membership change. */
export const UNCHECKED_JOINS: Partial<Profile> = {
  ...JOINS,
  nodes: 1,
  oldNodes: false,
  heartbeatTimeoutMs: 100,
  electionTimeoutMs: 100,
  leaseTimeoutMs: 50,
  diskSpeed: { minSyncMs: 0.5, maxSyncMs: 3 },
};

/** Clusters for `leadFromAfar`: the default timeouts, divided by five. */
export const DISTANT_SERVERS: Partial<Profile> = {
  ...WITH_A_NONVOTER,
  spares: 0,
  heartbeatTimeoutMs: 200,
  electionTimeoutMs: 200,
  leaseTimeoutMs: 100,
  commitTimeoutMs: 10,
};

/** Clusters for `stallDisks`. Long timeouts and a light load keep a run of a minute cheap. */
export const DISK_STALLS: Partial<Profile> = {
  nodes: 3,
  spares: 0,
  neighbors: 0,
  memberChanges: false,
  userRestores: false,
  oldNodes: false,
  mixedConfigs: false,
  heartbeatTimeoutMs: 1000,
  electionTimeoutMs: 1000,
  leaseTimeoutMs: 500,
  commitTimeoutMs: 500,
  rpcTimeoutMs: 10_000,
  snapshotIntervalMs: 5000,
  trailingLogs: 50,
  limits: NODE_LIMITS,
  workEveryMs: 1e9,
  proposalsPerSecond: 5,
  diskSpeed: { minSyncMs: 0.2, maxSyncMs: 3 },
};

/** A store with only Go's methods, which needs a round trip for each entry that it reads. */
export const REMOTE_STORES: Partial<Profile> = {
  ...DISK_STALLS,
  segmentBytes: 0,
  atomicStores: false,
  cachedEntries: 0,
  readDelayMs: 25,
  limits: { ...NODE_LIMITS, recentEntries: 64 },
  maxAppendEntries: 64,
  snapshotThreshold: 300,
  proposalsPerSecond: 40,
};
