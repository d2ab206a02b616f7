import { AssertionError } from '../../../internal/assert.ts';
import { utf8 } from '../../../internal/bytes.ts';
import type { Logger } from '../../../internal/log/logger.ts';
import { RateLimitedLogger } from '../../../internal/log/rate-limit.ts';
import type { Random } from '../../../internal/random.ts';
import { Configuration, type ServerAddress, type ServerID, votersOf } from '../../configuration.ts';
import type { RPCHeader } from '../../ports/messages.ts';
import type { CampaignGuard } from '../../ports/stable.ts';
import type { PeerName } from '../../ports/transport.ts';
import { RaftState, raftStateToString } from '../../state.ts';
import { asksForClusterID } from '../identity/compare-clusters.ts';
import type { FormerMembers } from '../identity/former-members.ts';
import type { KnownServers } from '../identity/known-servers.ts';
import { PeerAddresses } from '../identity/peer-addresses.ts';
import { RejectedPeers } from '../identity/rejected-peers.ts';
import type {
  Candidacy,
  ClusterID,
  DeadLeader,
  Leadership,
  NewSnapshot,
  ProposedClusterID,
  Vote,
} from './state-parts.ts';
import type { TermIndex } from './term-index.ts';

/** The config values that the core reads. */
export interface CoreConfig {
  readonly protocolVersion: number;
  heartbeatTimeoutMs: number;
  electionTimeoutMs: number;
  /** The upper bound of the randomized election timeout (§5.2). Defaults to twice the minimum. */
  readonly electionTimeoutMaxMs: number | undefined;
  readonly commitTimeoutMs: number;
  readonly eagerCommit: boolean;
  readonly leaderLeaseTimeoutMs: number;
  /** How long silence is tolerated during a user restore. */
  readonly restoreGraceMs: number;
  readonly maxAppendEntries: number;
  /** Maximum number of requests in flight to one follower. */
  readonly maxInFlight: number;
  trailingLogs: number;
  readonly shutdownOnRemove: boolean;
  readonly preVote: boolean;
  readonly fsmReceivesConfigurations: boolean;
}

/** The node's identity and its peer address codec. */
export interface Self {
  readonly id: ServerID;
  readonly address: ServerAddress;
  /** The header of this node's RPCs. It is replaced whenever one of its fields changes. */
  header: RPCHeader;
  readonly encodePeer: (id: ServerID, address: ServerAddress) => Uint8Array;
  readonly decodePeer: (bytes: Uint8Array) => ServerAddress;
}

/**
 * The committed configuration and the latest one in the log. The latest takes effect as soon as it
 * is appended. Truncating it restores the committed one, so at most one may be uncommitted.
 */
export interface Configurations {
  committed: Configuration;
  committedIndex: number;
  latest: Configuration;
  latestIndex: number;
  /** Those of the last two configuration entries that changed a voter's address. */
  addressChanges: readonly number[];
}

/** The state that startup has read from disk. */
export interface InitialState {
  readonly currentTerm: number;
  readonly vote: Vote | null;
  readonly terms: TermIndex;
  readonly snapshotIndex: number;
  readonly snapshotTerm: number;
  readonly clusterID: ClusterID;
  readonly proposedClusterID: ProposedClusterID | null;
  readonly formerMembers: FormerMembers;
  readonly campaignGuard: CampaignGuard | null;
  readonly known: KnownServers;
  readonly admitted?: { readonly index: number; readonly term: number } | undefined;
  /** Entries up to here are known to be committed. */
  readonly commitIndex: number;
  readonly configurations: Configurations;
}

/**
 * The state of a server: figure 2 of the paper. Only the core changes it. A node starts as a
 * follower without a known leader.
 */
export class NodeState {
  readonly self: Self;
  readonly config: CoreConfig;
  readonly random: Random;
  readonly logger: Logger;

  // Persistent state: each change is written before any effect that depends on it.
  currentTerm: number;
  vote: Vote | null;
  readonly terms: TermIndex;
  snapshotIndex: number;
  snapshotTerm: number;
  /** The ID of this server's cluster, or '' if it is not known yet. */
  clusterID: ClusterID = '';
  proposedClusterID: ProposedClusterID | null = null;
  /** Persisted when the commit index advances; until then, changes can be rebuilt from the log. */
  readonly formerMembers: FormerMembers;
  /** Null unless this server started empty; see `election/campaign-guard.ts`. */
  campaignGuard: CampaignGuard | null;
  /** See `identity/emptied-voters.ts`. */
  known: KnownServers;
  /** See `Identity.admitted`. */
  readonly admitted: InitialState['admitted'];

  // Volatile state on all servers.
  role: RaftState = RaftState.Follower;
  leaderAddress: ServerAddress = '';
  leaderID: ServerID = '';
  /** The first known leader of a term; retained after contact with it is lost. */
  termLeader: { readonly term: number; readonly id: ServerID } = { term: 0, id: '' };
  /** The leader whose log was compared with this server's: see `identity/log-comparison.ts`. */
  comparedLeader: PeerName = { id: '', address: '' };
  commitIndex: number;
  /**
   * The highest index that a leader has reported as committed. It can be below `commitIndex` after
   * a snapshot, which may come from a user restore that never reaches a quorum.
   */
  confirmedIndex = 0;
  /** The last entry that was sent to the FSM, which may not have finished it yet. */
  lastApplied: number;
  configurations: Configurations;
  /** Last contact with a leader; undefined before the first. */
  lastContactMs: number | undefined;
  /** The last logged reason not to campaign, which a follower does not repeat. */
  noElectionWarning: string | null = null;
  /** The known leader's last heartbeat announced a restore, which may block its event loop. */
  isLeaderRestoring = false;
  /** A store operation is stalled, so this server neither campaigns nor grants pre-votes. */
  isDiskStalled = false;
  /** This follower has exceeded its FSM's backlog limit in order to vote, and is still behind. */
  isFsmBehind = false;
  /** The last leader declared dead by fast failover. */
  deadLeader: DeadLeader | null = null;

  /** The voters that this server has found emptied while it had no other leader, or itself. */
  readonly emptiedVoters = new Set<ServerID>();
  /** Counts the changes of `known` since this node started. */
  knownVersion = 0;
  /** The last lists from the leader of `term`, which rarely change and so are rarely decoded. */
  lastLists: {
    readonly term: number;
    readonly bytes: Uint8Array | null;
    readonly committed: Configuration;
    readonly namesSelf: boolean;
    readonly version: number;
  } | null = null;
  /** Caches the header that adds the lists to `base`. */
  leaderHeader: { readonly base: RPCHeader; readonly header: RPCHeader } | null = null;

  // Role-specific state.
  candidacy: Candidacy | null = null;
  leadership: Leadership | null = null;
  /** TimeoutNow started this candidacy: it skips pre-vote and sets `leadershipTransfer`. */
  candidateFromTransfer = false;
  /** The snapshot that is being received; the main loop handles nothing else meanwhile. */
  installation: NewSnapshot | null = null;
  readonly addresses = new PeerAddresses();
  readonly rejectedPeers = new RejectedPeers();
  /** Rate-limited logger for errors that repeat whenever a sender retries. */
  readonly limitedLogger: RateLimitedLogger;
  /** The term of the last leader contact, and when contact last resumed after a long gap. */
  contact: { readonly term: number; silenceEndedMs?: number } = { term: 0 };

  constructor(
    self: Self,
    config: CoreConfig,
    random: Random,
    logger: Logger,
    initial: InitialState,
  ) {
    this.self = self;
    this.config = config;
    this.random = random;
    this.logger = logger;
    this.limitedLogger = new RateLimitedLogger(logger);
    this.currentTerm = initial.currentTerm;
    this.vote = initial.vote;
    this.terms = initial.terms;
    this.snapshotIndex = initial.snapshotIndex;
    this.snapshotTerm = initial.snapshotTerm;
    this.formerMembers = initial.formerMembers;
    this.campaignGuard = initial.campaignGuard;
    this.known = initial.known;
    this.addresses.guardsMoves = initial.known.guardsMoves === true;
    if (initial.known.isNew) self.header = { ...self.header, isNew: true };
    this.admitted = initial.admitted;
    this.commitIndex = initial.commitIndex;
    this.lastApplied = initial.commitIndex;
    this.configurations = { ...initial.configurations };
    if (initial.clusterID !== '') setClusterID(this, initial.clusterID);
    setProposedClusterID(this, initial.proposedClusterID);
  }
}

/** Sets the cluster ID and adds it to the RPC header. */
export function setClusterID(node: NodeState, clusterID: ClusterID): void {
  node.clusterID = clusterID;
  const { needsClusterID: _, ...header } = node.self.header;
  node.self.header = { ...header, clusterID: utf8(clusterID) };
}

/** Sets the proposed cluster ID. */
export function setProposedClusterID(node: NodeState, proposed: ProposedClusterID | null): void {
  node.proposedClusterID = proposed;
  updateNeedsClusterID(node);
}

/** Makes the RPC header say whether this server lacks a cluster ID. */
export function updateNeedsClusterID(node: NodeState): void {
  const { needsClusterID: needed = false, ...header } = node.self.header;
  const leads = node.role === RaftState.Leader;
  const needs = asksForClusterID(node.clusterID, node.proposedClusterID !== null, leads);
  if (needs !== needed) node.self.header = needs ? { ...header, needsClusterID: true } : header;
}

/** An empty configuration: the node waits until it is bootstrapped or added. */
export function noConfigurations(): Configurations {
  const none = new Configuration();
  return { committed: none, committedIndex: 0, latest: none, latestIndex: 0, addressChanges: [] };
}

/** Index of the last entry, in the log or the snapshot. Go: `getLastIndex`. */
export function lastIndexOf(node: NodeState): number {
  return Math.max(node.terms.lastIndex, node.snapshotIndex);
}

/** Index and term of the last entry, in the log or the snapshot. Go: `getLastEntry`. */
export function lastEntryOf(node: NodeState): { readonly index: number; readonly term: number } {
  if (node.terms.lastIndex >= node.snapshotIndex) {
    return { index: node.terms.lastIndex, term: node.terms.lastTerm };
  }
  return { index: node.snapshotIndex, term: node.snapshotTerm };
}

/** True if a candidate's log is older than this server's. */
export function isBehind(
  node: NodeState,
  candidate: { readonly lastLogIndex: number; readonly lastLogTerm: number },
): boolean {
  const { index, term } = lastEntryOf(node);
  return (candidate.lastLogTerm - term || candidate.lastLogIndex - index) < 0;
}

/** The term of the entry at `index`, from the log or the snapshot; undefined if unknown. */
export function termOf(node: NodeState, index: number): number | undefined {
  if (index === 0) return 0;
  if (index === node.snapshotIndex) return node.snapshotTerm;
  return node.terms.termAt(index);
}

/** Formats a node like Go's `Raft.String()`. */
export function describeNode(address: ServerAddress, role: RaftState): string {
  return `Node at ${address} [${raftStateToString(role)}]`;
}

/** Checks what must be true between any two steps; a violation is a bug and stops the node. */
export function checkInvariants(node: NodeState): void {
  const { commitIndex, snapshotIndex, lastApplied, currentTerm, vote, role } = node;
  const { committedIndex, latestIndex } = node.configurations;
  const lastIndex = lastIndexOf(node);
  let violation: string | null = null;
  // The comparisons are negated so that NaN also counts as a violation. Only a user restore may be
  // applied before it is committed; commands never are.
  if (!(lastApplied <= commitIndex || lastApplied <= snapshotIndex)) {
    violation = `applied index ${lastApplied} must not exceed commit index ${commitIndex}`;
  } else if (!(commitIndex <= lastIndex)) {
    violation = `commit index ${commitIndex} must not exceed last index ${lastIndex}`;
  } else if (!(snapshotIndex <= lastApplied)) {
    violation = `snapshot index ${snapshotIndex} must not exceed applied index ${lastApplied}`;
  } else if (!(committedIndex <= latestIndex)) {
    violation = `committed configuration ${committedIndex} must not exceed latest ${latestIndex}`;
  } else if ((role === RaftState.Leader) !== (node.leadership !== null)) {
    violation = `leadership must be set if and only if the node is leader, state is ${role}`;
  } else if ((role === RaftState.Candidate) !== (node.candidacy !== null)) {
    violation = `candidacy must be set if and only if the node is a candidate, state is ${role}`;
  } else if (vote !== null && !(vote.term <= currentTerm)) {
    violation = `vote term ${vote.term} must not exceed current term ${currentTerm}`;
  }
  if (violation !== null) throw new AssertionError(violation);
}

/** True if another server could lead. */
export function hasOtherVoter({ configurations, self }: NodeState): boolean {
  return votersOf(configurations.latest).some(({ id }) => id !== self.id);
}
