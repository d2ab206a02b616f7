import type { Random } from '../../../internal/random.ts';
import { type Config, DEFAULT_MAX_COMMAND_BYTES, defaultConfig } from '../../../raft/config.ts';
import type { NodeLimits } from '../../../raft/runtime/node-limits.ts';
import { TRANSPORT_LIMITS } from '../../../transport/transport-limits.ts';
import type { DiskSpeed } from '../disk/disk.ts';
import type { DelaySpread } from '../network/weather.ts';
import { oneOf } from './one-of.ts';
import { drawLimits } from './small-limits.ts';

/** How the nodes of a run are built and tuned. Times are milliseconds of virtual time. */
export interface Profile {
  /** Servers in the first configuration, 1 to 7. */
  readonly nodes: number;
  /** Servers that run beside them and may be added. */
  readonly spares: number;
  /** `Config.heartbeatTimeout` of every node. */
  readonly heartbeatTimeoutMs: number;
  /** `Config.electionTimeout` of every node. */
  readonly electionTimeoutMs: number;
  /** `Config.leaderLeaseTimeout` of every node. */
  readonly leaseTimeoutMs: number;
  /** `Config.commitTimeout` of every node. */
  readonly commitTimeoutMs: number;
  /** The limit of a call between nodes. */
  readonly rpcTimeoutMs: number;
  /** `Config.maxAppendEntries` of every node. */
  readonly maxAppendEntries: number;
  /** `Config.batchApplyCh` of every node. */
  readonly batchApplyCh: boolean;
  /** `Config.trailingLogs` of every node. */
  readonly trailingLogs: number;
  /** `Config.snapshotInterval` of every node. */
  readonly snapshotIntervalMs: number;
  /** `Config.snapshotThreshold` of every node. */
  readonly snapshotThreshold: number;
  /** `Config.preVoteDisabled` of every node. */
  readonly preVoteDisabled: boolean;
  /**
   * Bytes of a file of the log, in the store of `quorate/store/wal`; 0 for a model of a
   * store, which the next two fields describe.
   */
  readonly segmentBytes: number;
  /** Stores have replaceTail, setMany and getLogRange. */
  readonly atomicStores: boolean;
  /** Term and vote have a disk of their own, which fails and loses by itself. */
  readonly separateStores: boolean;
  /** How long reading the log takes; 0 reads at once. */
  readonly readDelayMs: number;
  /** How fast the disks are. */
  readonly diskSpeed: DiskSpeed;
  /** Whether the FSMs apply batches. */
  readonly batchingFSM: boolean;
  /** How long the FSM takes for a command; 0 applies at once. */
  readonly applyMs: number;
  /** How long the FSM takes to restore a snapshot; 0 restores at once. */
  readonly restoreMs: number;
  /** Clients add and remove servers. */
  readonly memberChanges: boolean;
  /** Milliseconds between the requests of clients, at most. */
  readonly workEveryMs: number;
  /** Further commands per second, sent to the current leader. */
  readonly proposalsPerSecond: number;
  /** Every node has timeouts, pre-vote and batches of its own. */
  readonly mixedConfigs: boolean;
  /** Entries that a log cache before the store keeps; 0 for no cache. */
  readonly cachedEntries: number;
  /** Clients replace the state of the whole cluster now and then. */
  readonly userRestores: boolean;
  /** How delays on the network are spread. */
  readonly spread: DelaySpread;
  /** Servers of another cluster on the same network, which are met by wrong addresses. */
  readonly neighbours: number;
  /**
   * These begin when the cluster under test does, as the groups of one service in one process: both
   * have entries of the same index and term. Else their terms are far higher.
   */
  readonly neighboursAreNew: boolean;
  /** Some nodes know nothing of cluster IDs, as Go's, until they are restarted as new ones. */
  readonly oldNodes: boolean;
  /** Nodes talk through `NetworkTransport` over byte streams, else through whole messages. */
  readonly realTransport: boolean;
  /** How much a node holds or moves at once. */
  readonly limits: NodeLimits;
  /** `maxBytes` of a node's `NetworkTransport`. */
  readonly transportBytes: number;
  /** Bytes of a snapshot that are written and read at once. */
  readonly chunkBytes: number;
  /** Writes of a snapshot after which the disk begins to sync them. */
  readonly buffersPerSync: number;
  /** Snapshots that are kept. */
  readonly retainedSnapshots: number;
  /** Bytes that a command may have beyond what it says, at most. */
  readonly paddingBytes: number;
  /** `Config.maxCommandSize` of every node. */
  readonly maxCommandBytes: number;
  /** Followers notice that the process of their leader has ended; Go's do not. */
  readonly noticesDeadLeaders: boolean;
  /** All servers name themselves by one address, as if each had been given `localhost`. */
  readonly sharedName: boolean;
  /** Share of the faults that wait for an event, from 0 to 1; the others come at random times. */
  readonly aimedFaults: number;
}

/** What rules need to know of how a node is tuned. */
export type Tuning = Pick<
  Profile,
  | 'heartbeatTimeoutMs'
  | 'electionTimeoutMs'
  | 'leaseTimeoutMs'
  | 'maxAppendEntries'
  | 'applyMs'
  | 'readDelayMs'
  | 'retainedSnapshots'
  | 'limits'
>;

/** When a node is to take snapshots. */
export type SnapshotSettings = Pick<Profile, 'snapshotIntervalMs' | 'snapshotThreshold'>;

/** Share of the runs with a model of a store: users may bring a store with fewer abilities. */
const MODEL_STORES = 0.4;

/** Draws how large the files of a log are; 0 for nodes whose store is a model. */
export function drawSegmentBytes(random: Random): number {
  return random.next() < MODEL_STORES ? 0 : oneOf(random, [2_000, 8_000, 16_000]);
}

/** Draws a profile; fields of `fixed` are taken as they are. */
export function drawProfile(random: Random, fixed: Partial<Profile>): Profile {
  const heartbeatTimeoutMs = fixed.heartbeatTimeoutMs ?? oneOf(random, [100, 150, 250]);
  const drawn: Profile = {
    nodes: oneOf(random, [3, 3, 3, 3, 5, 5, 4, 2, 1, 6, 7]),
    spares: oneOf(random, [0, 1, 1, 2]),
    heartbeatTimeoutMs,
    electionTimeoutMs: heartbeatTimeoutMs * oneOf(random, [1, 1.5]),
    leaseTimeoutMs: heartbeatTimeoutMs * oneOf(random, [0.5, 1]),
    commitTimeoutMs: oneOf(random, [10, 25, 50]),
    rpcTimeoutMs: oneOf(random, [60, 150, 400]),
    maxAppendEntries: oneOf(random, [64, 8, 2, 1]),
    batchApplyCh: random.next() < 0.5,
    trailingLogs: oneOf(random, [0, 2, 10, 50]),
    snapshotIntervalMs: oneOf(random, [100, 300, 1000]),
    snapshotThreshold: oneOf(random, [1, 8, 30]),
    preVoteDisabled: random.next() < 0.25,
    segmentBytes: 0,
    atomicStores: random.next() < 0.6,
    separateStores: random.next() < 0.3,
    readDelayMs: oneOf(random, [0, 0, 0.3, 2]),
    diskSpeed: oneOf(random, [
      { minSyncMs: 0.1, maxSyncMs: 0.5 },
      { minSyncMs: 0.2, maxSyncMs: 3 },
      { minSyncMs: 1, maxSyncMs: 20 },
    ]),
    batchingFSM: random.next() < 0.5,
    applyMs: oneOf(random, [0, 0, 0.5]),
    memberChanges: random.next() < 0.7,
    workEveryMs: oneOf(random, [10, 30, 60]),
    proposalsPerSecond: 0,
    mixedConfigs: random.next() < 0.3,
    cachedEntries: oneOf(random, [0, 8, 128]),
    userRestores: random.next() < 0.4,
    spread: oneOf<DelaySpread>(random, ['even', 'exponential', 'heavy-tail']),
    restoreMs: oneOf(random, [0, 0, 0, 0, 30, 300]),
    neighbours: oneOf(random, [0, 0, 0, 0, 0, 3, 1]),
    neighboursAreNew: false,
    oldNodes: random.next() < 0.2,
    realTransport: false,
    limits: drawLimits(random),
    chunkBytes: oneOf(random, [65_536, 300, 40]),
    retainedSnapshots: oneOf(random, [2, 1, 3]),
    paddingBytes: oneOf(random, [0, 100, 1000]),
    maxCommandBytes: oneOf(random, [DEFAULT_MAX_COMMAND_BYTES, DEFAULT_MAX_COMMAND_BYTES, 700]),
    aimedFaults: oneOf(random, [0.5, 0.5, 0, 1]),
    noticesDeadLeaders: random.next() < 0.75,
    buffersPerSync: random.next() < 0.9 ? 128 : oneOf(random, [1, 2, 3]),
    sharedName: false,
    transportBytes: TRANSPORT_LIMITS.maxBytes,
  };
  // Changed in place: rules read it at every step, which is fast while all profiles have one shape.
  const profile = Object.assign(drawn, fixed);
  // Old nodes skip the ID of a cluster, which the network can only take out of whole messages.
  const realTransport = profile.realTransport && !profile.oldNodes;
  const onFiles = profile.segmentBytes > 0 && fixed.atomicStores !== false && !fixed.separateStores;
  const store = onFiles ? { atomicStores: true, separateStores: false } : { segmentBytes: 0 };
  Object.assign(profile, { realTransport, ...store });
  // A server without a cluster ID follows any leader, so with neighbours all must have an ID.
  if (profile.neighbours > 0) {
    const alone = { spares: 0, memberChanges: false, userRestores: false, oldNodes: false };
    return Object.assign(profile, alone);
  }
  // A node that took a restore which no quorum took is lost, and must not be left with the vote.
  return profile.memberChanges ? Object.assign(profile, { userRestores: false }) : profile;
}

/**
 * What one node's profile is where configs are mixed. Timeouts may differ by half, which is less
 * than a cluster needs to elect; with more, the slower nodes would only ever follow.
 */
export function mixedProfile(profile: Profile, random: Random): Profile {
  const factor = 1 + random.next() / 2;
  return {
    ...profile,
    heartbeatTimeoutMs: profile.heartbeatTimeoutMs * factor,
    electionTimeoutMs: profile.electionTimeoutMs * factor,
    commitTimeoutMs: oneOf(random, [10, 25, 50]),
    maxAppendEntries: oneOf(random, [64, 8, 2, 1]),
    batchApplyCh: random.next() < 0.5,
    trailingLogs: oneOf(random, [0, 2, 10, 50]),
    snapshotThreshold: oneOf(random, [1, 8, 30]),
    preVoteDisabled: random.next() < 0.5,
  };
}

/** The part of a profile that is the node's own config. */
export function configOf(profile: Profile): Config {
  return {
    ...defaultConfig(),
    heartbeatTimeout: profile.heartbeatTimeoutMs,
    electionTimeout: profile.electionTimeoutMs,
    leaderLeaseTimeout: profile.leaseTimeoutMs,
    commitTimeout: profile.commitTimeoutMs,
    maxAppendEntries: profile.maxAppendEntries,
    batchApplyCh: profile.batchApplyCh,
    trailingLogs: profile.trailingLogs,
    snapshotInterval: profile.snapshotIntervalMs,
    snapshotThreshold: profile.snapshotThreshold,
    preVoteDisabled: profile.preVoteDisabled,
    maxCommandSize: profile.maxCommandBytes,
    // Half of the runs whose store keeps the commit index: `batchApplyCh` has no effect of its own.
    restoreCommittedLogs: profile.segmentBytes > 0 && profile.batchApplyCh,
  };
}

/** The kinds of faults in a run, and how often they occur. */
export interface Swarm<Kind> {
  /** Some of all kinds. */
  readonly kinds: readonly Kind[];
  /** Milliseconds between two faults, at most. */
  readonly everyMs: number;
}

/**
 * Draws what may go wrong in a run. A run with every kind of fault finds less than many runs with a
 * few each: one fault hides what another would have shown (Groce et al., "Swarm Testing", ISSTA
 * 2012).
 */
export function drawSwarm<Kind>(random: Random, all: readonly Kind[]): Swarm<Kind> {
  const share = oneOf(random, [0.15, 0.3, 0.5, 1]);
  const kinds = all.filter(() => random.next() < share);
  return { kinds: kinds.length === 0 ? all : kinds, everyMs: oneOf(random, [80, 150, 250, 500]) };
}
