import { NODE_LIMITS } from '../../../raft/runtime/shared/node-limits.ts';
import type { NetworkConditions } from '../../../testing/sim/network/conditions.ts';
import type { Profile } from '../../../testing/sim/world/profile.ts';
import { TRANSPORT_LIMITS } from '../../../transport/transport-limits.ts';

/** The initial cluster size. */
export const INITIAL_SERVERS = 5;
/** Servers that can be added. */
const SPARE_SERVERS = 2;

/** The base election timeout. The actual timeout is randomized up to twice this value. */
export const TIMEOUT_MS = 200;

/** Latency is about an eighth of the timeout, so that messages are visible in flight. */
export const NETWORK_CONDITIONS: NetworkConditions = Object.freeze({
  minDelayMs: 20,
  maxDelayMs: 30,
  drop: 0,
  duplicate: 0,
  straggle: 0,
});

/** Server settings: like production, but with shorter timeouts. */
export const PROFILE: Profile = Object.freeze({
  nodes: INITIAL_SERVERS,
  spares: SPARE_SERVERS,
  heartbeatTimeoutMs: TIMEOUT_MS,
  electionTimeoutMs: TIMEOUT_MS,
  leaseTimeoutMs: TIMEOUT_MS,
  commitTimeoutMs: 60,
  rpcTimeoutMs: 150,
  maxAppendEntries: 8,
  batchApplyCh: false,
  trailingLogs: 4,
  snapshotIntervalMs: 200,
  snapshotThreshold: 12,
  preVoteDisabled: false,
  segmentBytes: 0,
  atomicStores: true,
  separateStores: false,
  readDelayMs: 0,
  diskSpeed: { minSyncMs: 1, maxSyncMs: 2 },
  batchingFSM: false,
  applyMs: 0,
  restoreMs: 0,
  restoreBlockMs: 0,
  restoreGraceMs: 1500,
  readableSinks: true,
  memberChanges: true,
  workEveryMs: 1_000,
  proposalsPerSecond: 0,
  mixedConfigs: false,
  cachedEntries: 0,
  userRestores: false,
  spread: 'even',
  neighbors: 0,
  neighborsAreNew: false,
  oldNodes: false,
  realTransport: false,
  // Do not retain entries for lagging followers, so that they need a snapshot.
  limits: { ...NODE_LIMITS, catchUpBudgets: 0, logMarkBytes: 1, recentBytes: 1 },
  chunkBytes: 65_536,
  buffersPerSync: 128,
  transportBytes: TRANSPORT_LIMITS.maxBytes,
  timeoutScaleBytes: 0,
  diskBytes: 0,
  retainedSnapshots: 2,
  paddingBytes: 0,
  maxCommandBytes: 1_000,
  noticesDeadLeaders: true,
  sharedName: false,
  aimedFaults: 0,
});
