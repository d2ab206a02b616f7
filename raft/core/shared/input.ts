import type { Timestamp } from '../../../internal/time/timestamp.ts';
import type { Configuration, ConfigurationChange, ServerID } from '../../configuration.ts';
import type { LogType } from '../../ports/log.ts';
import type {
  AppendEntriesRequest,
  AppendEntriesResponse,
  InstallSnapshotRequest,
  InstallSnapshotResponse,
  RequestPreVoteRequest,
  RequestPreVoteResponse,
  RequestVoteRequest,
  RequestVoteResponse,
  RPCHeader,
  TimeoutNowRequest,
  TimeoutNowResponse,
} from '../../ports/messages.ts';
import type { PooledLog } from '../../ports/pooled-log.ts';
import type { PeerName } from '../../ports/transport.ts';
import type { CoreConfig } from './node-state.ts';
import type {
  Candidacy,
  CatchUp,
  Leadership,
  Progress,
  Removal,
  RequestID,
  Shown,
  Transfer,
} from './state-parts.ts';
import type { PeerTimerName, TimerName } from './timers.ts';

/** The time at which an input is handled. */
export interface Now {
  /** Milliseconds on the node's monotonic clock. */
  readonly ms: number;
  /** Wall-clock time, only for `Log.appendedAt`. */
  readonly wall: Timestamp;
}

/** A proposed log entry. The core never looks at its data. */
export interface Proposal {
  readonly type: LogType;
  readonly data: Uint8Array | null;
  readonly extensions: Uint8Array | null;
  /** If it is set, it holds the command and becomes the entry, and `data` would make a copy. */
  readonly pooled?: PooledLog | null;
}

/** The reply to a request, or its error. */
export type RPCOutcome<Reply> =
  | { readonly reply: Reply; readonly error?: undefined }
  | { readonly error: Error; readonly reply?: undefined };

/** The bounds in bytes on what a compaction keeps, as indexes; see `planRetention`. */
export interface LogRetention {
  /** The lowest index that may be kept for lagging followers. */
  readonly retainableFrom: number;
  /** The lowest index that `trailingLogs` may keep. */
  readonly trailingFrom?: number;
  /** Entries from this index are kept, however many they are. */
  readonly keepFrom?: number;
}

/** A finished local snapshot, and the state of the log on disk. */
interface TakenSnapshot extends LogRetention {
  /** Settled once the core has recorded the snapshot and requested the compaction. */
  readonly requestID: RequestID;
  readonly index: number;
  readonly term: number;
  /** The log is durable up to this index. */
  readonly durableIndex: number;
  /** True if the snapshot may yet prove partial, so that a restart would need the previous one. */
  readonly keepsLog?: boolean;
}

/** The metadata of a user's snapshot that the core needs to restore it. */
export interface RestoredMeta {
  readonly version: number;
  readonly index: number;
  readonly size: number;
}

/** The config values that the core reads and that may change at runtime. */
export type ReloadedConfig = Pick<
  CoreConfig,
  'heartbeatTimeoutMs' | 'electionTimeoutMs' | 'trailingLogs'
>;

/** An inbound RPC request. */
interface Received<Request> {
  readonly request: Request;
  readonly requestID: RequestID;
}

/** The outcome of a vote or pre-vote request. */
export interface VoteResult<Reply> {
  readonly candidacy: Candidacy;
  readonly from: ServerID;
  readonly outcome: RPCOutcome<Reply>;
}

/** Inputs of the main loop: everything that can change term, vote, role or log. */
export type MainInput =
  | { readonly kind: 'start' }
  | { readonly kind: 'timer'; readonly timer: Exclude<TimerName, 'lease'> }
  | ({ readonly kind: 'appendEntries' } & Received<AppendEntriesRequest>)
  | ({ readonly kind: 'requestVote' } & Received<RequestVoteRequest>)
  | ({ readonly kind: 'requestPreVote' } & Received<RequestPreVoteRequest>)
  | ({ readonly kind: 'installSnapshot' } & Received<InstallSnapshotRequest>)
  | ({ readonly kind: 'timeoutNow'; readonly receivedMs: number } & Received<TimeoutNowRequest>)
  | ({ readonly kind: 'voteReply' } & VoteResult<RequestVoteResponse>)
  | ({ readonly kind: 'preVoteReply' } & VoteResult<RequestPreVoteResponse>)
  /** All connections that a server had opened to this one are closed. */
  | { readonly kind: 'disconnected'; readonly peer: PeerName }
  /** The address of the leader of `term` refuses connections: no process listens there. */
  | { readonly kind: 'leaderRefuses'; readonly term: number }
  /** The program has called `serveCluster`, or `serveAdmin` in its place. */
  | { readonly kind: 'guardChanged' }
  | { readonly kind: 'logsFound'; readonly found: readonly FoundLog[] }
  /** The reply from the address that is listed for `from`; see `identity/rule.ts`. */
  | {
      readonly kind: 'memberAnswer';
      readonly from: ServerID;
      readonly rpcHeader: RPCHeader;
      readonly about: Shown;
    }
  | { readonly kind: 'propose'; readonly proposals: readonly Proposal[] }
  | {
      readonly kind: 'changeConfiguration';
      readonly change: ConfigurationChange;
      readonly requestID: RequestID;
    }
  /** Re-evaluates a server that is being added or promoted: it may have caught up or failed. */
  | { readonly kind: 'catchUp'; readonly catchUp: CatchUp }
  /** Re-evaluates a pending removal: a quorum may have replied, or it may have timed out. */
  | { readonly kind: 'decideRemoval'; readonly removal: Removal }
  /** The caller canceled a configuration change. */
  | { readonly kind: 'stopCatchUp'; readonly requestID: RequestID }
  | { readonly kind: 'verify'; readonly requestID: RequestID }
  | { readonly kind: 'readIndex'; readonly requestID: RequestID }
  | {
      readonly kind: 'bootstrap';
      readonly configuration: Configuration;
      readonly requestID: RequestID;
    }
  | { readonly kind: 'transfer'; readonly target: PeerName | null; readonly requestID: RequestID }
  | {
      readonly kind: 'timeoutNowReply';
      readonly transfer: Transfer;
      readonly outcome: RPCOutcome<TimeoutNowResponse>;
    }
  | { readonly kind: 'transferFailed'; readonly transfer: Transfer }
  | { readonly kind: 'commitAdvanced'; readonly leadership: Leadership }
  | { readonly kind: 'appendNoop'; readonly leadership: Leadership }
  | { readonly kind: 'continueMove'; readonly leadership: Leadership }
  | { readonly kind: 'peerIntact'; readonly peer: Progress }
  | { readonly kind: 'peerChecked'; readonly peer: Progress }
  | { readonly kind: 'resign'; readonly leadership: Leadership }
  | { readonly kind: 'diskState'; readonly isStalled: boolean }
  | { readonly kind: 'newerTerm'; readonly leadership: Leadership; readonly term: number }
  | { readonly kind: 'snapshotReceived'; readonly error: Error | null }
  | { readonly kind: 'restore'; readonly meta: RestoredMeta; readonly requestID: RequestID }
  | { readonly kind: 'restoreWritten'; readonly requestID: RequestID; readonly error: Error | null }
  | { readonly kind: 'restoreStored'; readonly error: Error | null }
  | ({ readonly kind: 'snapshotTaken' } & TakenSnapshot)
  | { readonly kind: 'snapshotConfiguration'; readonly requestID: RequestID }
  | ({ readonly kind: 'reloadConfig' } & Readonly<ReloadedConfig>)
  | { readonly kind: 'shutdown' };

interface WithPeer {
  readonly peer: Progress;
}

/** A follower's reply to the request with sequence number `round`. */
interface PeerResult<Reply> extends WithPeer {
  readonly round: number;
  readonly sentAtMs: number;
  /**
   * When this process read the outcome. After a process pause, this can be long after it arrived.
   */
  readonly receivedAtMs: number;
  readonly outcome: RPCOutcome<Reply>;
}

/** Inputs of a peer's loop: they change only progress, contact times and match indexes. */
export type PeerInput =
  | { readonly kind: 'appended'; readonly leadership: Leadership; readonly index: number }
  | {
      readonly kind: 'leaseTimer';
      readonly leadership: Leadership;
      readonly nowMs: number;
      /** How late the timer fired: the process was suspended for that time. */
      readonly lateMs: number;
    }
  /** The restore `restoreID` needs a quorum check, which settles `requestID`. */
  | {
      readonly kind: 'verifyRestore';
      readonly leadership: Leadership;
      readonly restoreID: RequestID;
      readonly requestID: RequestID;
    }
  /** One of the leader's store operations is stalled on the disk or the thread pool. */
  | { readonly kind: 'diskStalled'; readonly leadership: Leadership }
  | ({ readonly kind: 'appendSent'; readonly epoch: number; readonly count: number } & WithPeer)
  | ({ readonly kind: 'senderReady'; readonly epoch: number } & WithPeer)
  | ({ readonly kind: 'entriesUnavailable'; readonly epoch: number } & WithPeer)
  | ({ readonly kind: 'sendFailed'; readonly epoch: number; readonly error: Error } & WithPeer)
  /** The leader could not read the entries or the snapshot for a reachable peer. */
  | ({ readonly kind: 'readFailed' } & WithPeer)
  | ({ readonly kind: 'pipelineUnsupported' } & WithPeer)
  | ({
      readonly kind: 'appendReply';
      readonly epoch: number;
      readonly prevIndex: number;
      readonly count: number;
      /** The commit index in the request. */
      readonly commitIndex: number;
    } & PeerResult<AppendEntriesResponse>)
  | ({
      readonly kind: 'snapshotReply';
      readonly epoch: number;
      readonly index: number;
    } & PeerResult<InstallSnapshotResponse>)
  | ({ readonly kind: 'heartbeatReply' } & PeerResult<AppendEntriesResponse>)
  | ({ readonly kind: 'peerTimer'; readonly timer: PeerTimerName } & WithPeer);

/** Everything that can happen to a node. */
export type Input = MainInput | PeerInput;

/** A server of this cluster that a roll call has found. */
export interface FoundLog extends PeerName {
  /** Its own address in its latest configuration. */
  readonly listedAt?: string | undefined;
  /** Its current term, which no entry of its log exceeds. */
  readonly term: number;
  readonly lastIndex: number;
}
