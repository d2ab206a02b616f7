import type { RaftError } from '../../../internal/raft-error.ts';
import type {
  Configuration,
  ConfigurationChange,
  Server,
  ServerAddress,
  ServerID,
} from '../../configuration.ts';
import type { PeerName } from '../../ports/transport.ts';
import type { Commitment } from './commitment.ts';
import { JoinProgress, MarkProgress } from './progress-parts.ts';
import { type Moves, Tally } from './quorum.ts';

/** A saved vote: the candidate and the term. */
export interface Vote {
  readonly term: number;
  /** The candidate's encoded address. */
  readonly candidate: Uint8Array;
  /** The candidate's ID; empty when unknown, and after a restart. */
  readonly id: ServerID;
}

/**
 * Identifies a cluster: 64 random bits as 16 hex digits, or '' if not known. Separately
 * bootstrapped clusters have equal indexes and terms, so only this ID tells them apart. The first
 * leader writes it into a no-op, whose data Go ignores. A server adopts it when that entry is
 * committed, or from the header of a request that brings its first entries or a snapshot. No other
 * header gives it one, because any unknown server could then spread its own ID.
 */
export type ClusterID = string;

/** What another server shows. One that has moved shows the address at which it lists itself. */
export interface Shown extends PeerName {
  /** '' if it says that it has none. Null if it does not say, like a Go server. */
  readonly clusterID: ClusterID | null;
  /** The ID in an entry that it does not know to be committed, or ''. */
  readonly proposedClusterID?: ClusterID;
}

/** A cluster ID from a log entry that is not known to be committed. */
export interface ProposedClusterID {
  readonly index: number;
  readonly clusterID: ClusterID;
}

/** Identifies a pending request. The runtime maps it to the caller. */
export type RequestID = number;

/** A snapshot that is being copied into the store. */
export interface NewSnapshot {
  readonly requestID: RequestID;
  readonly version: number;
  /** The index of the last entry that the snapshot covers. */
  readonly index: number;
  readonly term: number;
  readonly configuration: Configuration;
  readonly configurationIndex: number;
  readonly clusterID: ClusterID;
  /** Its size in bytes. */
  readonly size: number;
}

/** One attempt to become leader. Replies are matched to their attempt by object identity. */
export class Candidacy {
  phase: 'pre-vote' | 'vote' = 'pre-vote';
  /** The votes received in this phase. */
  tally: Tally;
  /**
   * The configured election timeout when the timer was set. The config may have been reloaded
   * since.
   */
  electionTimeoutMs: number;
  /**
   * When the election times out. Later replies are ignored, because this server may have been
   * paused while another became leader.
   */
  deadlineMs = Number.POSITIVE_INFINITY;

  /** @param latest the latest configuration, which determines the quorum size */
  constructor(latest: Configuration, electionTimeoutMs: number, moves?: Moves) {
    this.tally = new Tally(latest, moves);
    this.electionTimeoutMs = electionTimeoutMs;
  }
}

/** A leader whose process appears to have exited; see `election/dead-leader.ts`. */
export interface DeadLeader {
  readonly id: ServerID;
  readonly term: number;
  readonly detectedAtMs: number;
  /** True if the leader made contact again, so the detection was a false alarm. */
  isAlive: boolean;
  /** This follower's pre-vote attempt, if one is in progress. */
  candidacy: Candidacy | null;
}

/** A request to confirm the leadership; replies to requests after `round` count. */
export interface PendingRead {
  readonly requestID: RequestID;
  readonly round: number;
  /** The index to read at; undefined for `verifyLeader`. */
  readonly readIndex: number | undefined;
}

/** Requests that wait for a quorum, in order of arrival. */
export class PendingReads {
  #reads: PendingRead[] = [];
  /** Reads that arrived before this leadership had committed an entry. */
  readonly #deferred: RequestID[] = [];

  get isEmpty(): boolean {
    return this.#reads.length === 0;
  }

  add(read: PendingRead): void {
    this.#reads.push(read);
  }

  /** Removes and returns all requests made before `round` was sent. */
  takeConfirmed(round: number): PendingRead[] {
    let count = 0;
    for (const read of this.#reads) {
      if (read.round >= round) break;
      count += 1;
    }
    return this.#reads.splice(0, count);
  }

  defer(requestID: RequestID): void {
    this.#deferred.push(requestID);
  }

  /** Defers all pending reads, because an uncommitted restore has replaced the state. */
  deferAll(): void {
    for (const { requestID, readIndex } of this.#reads) {
      if (readIndex !== undefined) this.defer(requestID);
    }
    this.#reads = this.#reads.filter(({ readIndex }) => readIndex === undefined);
  }

  takeDeferred(): RequestID[] {
    return this.#deferred.splice(0);
  }

  /** Removes and returns all requests, at the end of the leadership. */
  abandon(): RequestID[] {
    return [...this.#reads.splice(0).map(({ requestID }) => requestID), ...this.takeDeferred()];
  }
}

/**
 * The state for one term as leader. Every asynchronous operation carries this object, and its
 * result is dropped unless it is still the node's current one. Comparing terms would not be enough:
 * a reply to an earlier leadership could count for a later one.
 */
export class Leadership {
  readonly term: number;
  readonly commitment: Commitment;
  /** Replication state for the other members, except those of `identity/unfound.ts`. */
  readonly peers = new Map<ServerID, Progress>();
  /** Removed servers that do not know yet that their removal is committed. */
  readonly removedPeers = new Set<Progress>();
  /** Servers that are being added or promoted, by ID. */
  readonly catchUps = new Map<ServerID, CatchUp>();
  /** A no-op is due, to repeat the former members or because a peer waits for a new entry. */
  needsNoop = false;
  /** The last entry that this leader has appended to announce the cluster ID, or 0. */
  clusterIDIndex = 0;
  /** The servers that this leader has last logged as holding up the cluster ID. */
  loggedClusterIDWait = '';
  /** A step-down is queued on the main loop. Peer loops ignore all inputs until it runs. */
  isResigning = false;
  readonly reads = new PendingReads();
  /** A sequence number for requests to peers, used to tell which were sent after a read began. */
  round = 0;
  removal: Removal | null = null;
  transfer: Transfer | null = null;
  restore: UserRestore | null = null;
  /** Set after a restore: followers may be silent while they load the snapshot. */
  restoreGrace: RestoreGrace | null = null;

  /** True while heartbeats ask the followers to postpone elections. */
  get announcesRestore(): boolean {
    return this.restore !== null && this.restore.verifyID !== null;
  }

  constructor(term: number, commitment: Commitment) {
    this.term = term;
    this.commitment = commitment;
  }
}

/**
 * The leader's replication state for one follower (§5.3). Each leadership creates its own
 * instances; a reply that refers to an old instance is stale and is dropped.
 *
 *              success                       a gap in the log
 *     ┌─ probe ───────▶ pipeline      any ─────────────────────▶ snapshot
 *     │    ▲                │                                      │
 *     └────┘   rejected, failed, unreachable                       │ done or failed
 *   one request  ◀──────────┘                                      ▼
 *     at a time                                                  probe
 */
export class Progress {
  readonly leadership: Leadership;
  server: Server;
  state: 'probe' | 'pipeline' | 'snapshot' = 'probe';
  /** The next entry the follower needs, according to its replies. At least 1. */
  nextIndex: number;
  /** The next entry to send: `nextIndex` plus the entries in flight. */
  sendIndex: number;
  /** The follower is known to have all entries up to this index. */
  matchIndex = 0;
  /** The round at which `matchIndex` last advanced. Replies to later rounds must reflect it. */
  matchRound = 0;
  /**
   * The index of the last snapshot requested for this follower. The runtime may send a newer one.
   */
  snapshotIndex = 0;
  /** Requests without a reply yet. */
  inFlight = 0;
  /** A request is being read from the log or handed to the transport. */
  sending = false;
  /** Incremented on each return to probing. Replies from older epochs do not update the indexes. */
  epoch = 0;
  /** Consecutive failures of log requests. */
  failures = 0;
  /** How many entries to step back after the next conflict. Doubles until a request is accepted. */
  searchStep = 1;
  /** Failed local log or snapshot reads since the follower last made progress. */
  readFailures = 0;
  /** True while waiting to retry after a failure. */
  backingOff = false;
  /** Send a request even if it contains no entries. */
  mustSend = true;
  /** The transport supports several requests in flight. */
  canPipeline = true;
  /** When the follower last replied. */
  lastContactMs: number;
  /** True if the follower's last AppendEntries or heartbeat reply carried this cluster's ID. */
  hasClusterID = false;
  /** Its cluster ID, '' if it needs one, or null if it has not said; see `identity/late-cluster-id.ts`. */
  reportedClusterID: ClusterID | null = null;
  /** The newest round that this follower has confirmed. */
  confirmedRound = 0;
  readonly join = new JoinProgress();
  readonly mark = new MarkProgress();
  /** The last entry to send to a removed server, so that it learns of its removal. */
  lastIndexToSend = Number.MAX_SAFE_INTEGER;
  /** True when replication to this server has ended. */
  hasEnded = false;

  /** A heartbeat is waiting for its reply. */
  heartbeatInFlight = false;
  /** Another heartbeat is due as soon as the one in flight completes. */
  heartbeatPending = false;
  /** Consecutive heartbeat failures. */
  heartbeatFailures = 0;
  /** The last index in the latest heartbeat reply. That entry may differ from the leader's. */
  reportedIndex = 0;
  /** The disk space after `reportedIndex` in that reply; `null` if there is plenty. */
  space: { readonly room: number; readonly isFull: boolean } | null = null;
  /** The size of the largest snapshot that the follower can store, as of that reply. */
  snapshotRoom = Number.POSITIVE_INFINITY;

  /** True if the latest heartbeat reply reported a full disk. */
  get lacksSpace(): boolean {
    return this.space !== null && (this.space.isFull || this.space.room <= 0);
  }

  /** True for a removed server that still gets the entries up to its removal. */
  get removedFromConfiguration(): boolean {
    return this.lastIndexToSend !== Number.MAX_SAFE_INTEGER;
  }

  constructor(leadership: Leadership, server: Server, nextIndex: number, nowMs: number) {
    this.leadership = leadership;
    this.server = server;
    this.nextIndex = nextIndex;
    this.sendIndex = nextIndex;
    this.lastContactMs = nowMs;
  }
}

/**
 * A server that is being added or promoted (thesis §4.2.1). The leader verifies its identity,
 * replicates the log, and adds it only when it has nearly caught up: a server that has never
 * responded must not count toward a quorum.
 */
export interface CatchUp {
  /** The change that every request asks for. Its `prevIndex` is 0, because each has its own. */
  readonly change: ConfigurationChange;
  /** The `prevIndex` of each request that waits for this catch-up. */
  readonly requests: Map<RequestID, number>;
  /**
   * The existing replication state for a non-voter; otherwise temporary state outside any quorum.
   */
  readonly peer: Progress;
  /**
   * The match index of a voter that is changing its address, or null for any other server. The log
   * at the new address must reach this index, and must not be empty.
   */
  readonly acknowledged: number | null;
  /** True once the server has replied, so that its data has been checked. */
  hasReplied: boolean;
  /** A pass ends when the server has all entries that were committed at its start. */
  pass: number;
  passStartedMs: number;
  /** True once a pass took less than an election timeout. */
  wasQuick: boolean;
  /** 0 for a voter that is changing its address, and needs no entries first. */
  passEnd: number;
  /** Consecutive election timeouts without a reply. */
  silentTimeouts: number;
  lastContactMs: number;
  lastError: Error | null;
  /** Why the server cannot be added; the main loop then ends the attempt. */
  failure: RaftError | null;
  /** True if the server belongs to this cluster, but cannot catch up because its term is newer. */
  hasNewerTerm: boolean;
  /** True while a `catchUp` input for this server is queued on the main loop. */
  reported: boolean;
}

/** A voter's removal, demotion or move, which waits for replies from the other voters. */
export interface Removal {
  readonly change: ConfigurationChange;
  /** The configuration after the change. */
  readonly next: Configuration;
  readonly requestID: RequestID;
  /** Only a reply to a later request proves that a voter is running. */
  readonly round: number;
  /** A voter counts once it has this entry: one of this term, and all that were committed. */
  readonly neededIndex: number;
  readonly deadlineMs: number;
}

/** A leadership transfer in progress, during which the leader rejects writes (thesis §3.10). */
export interface Transfer {
  readonly requestID: RequestID;
  readonly id: ServerID;
  readonly address: ServerAddress;
  /** Earlier targets that failed to take over, or null if the caller chose the target. */
  readonly tried: readonly ServerID[] | null;
  /** 'catching-up' until the target has every entry and is sent TimeoutNow. */
  phase: 'catching-up' | 'timeout-now-sent';
  /** Only a reply to a later request proves that the target is running. */
  readonly round: number;
}

/** A user's snapshot that is replacing the state of the whole cluster. */
export interface UserRestore {
  readonly requestID: RequestID;
  /** The index that the restore skips. No log will ever have an entry at this index. */
  readonly index: number;
  /** The FSM is being restored, which cannot be undone. */
  isStoring: boolean;
  /**
   * The latest quorum check, or null while the snapshot is being copied. From the first check on,
   * heartbeats announce the restore.
   */
  verifyID: RequestID | null;
}

/** The period after a restore in which the leader does not check its lease. */
export interface RestoreGrace {
  /**
   * The index of the no-op that follows the restore. The grace period ends at most one lease
   * timeout after that entry commits.
   */
  readonly noopIndex: number;
  deadlineMs: number;
}
