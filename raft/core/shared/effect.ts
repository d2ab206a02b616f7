import type { ServerAddress, ServerID } from '../../configuration.ts';
import type { FailedHeartbeatObservation, ObservationData } from '../../observation.ts';
import type { Log } from '../../ports/log.ts';
import type {
  AppendEntriesRequest,
  RequestPreVoteRequest,
  RequestVoteRequest,
  RPCReply,
} from '../../ports/messages.ts';
import type { CampaignGuard } from '../../ports/stable.ts';
import type { PeerName } from '../../ports/transport.ts';
import type { FormerMember } from '../identity/former-members.ts';
import type { KnownServers } from '../identity/known-servers.ts';
import type { MainInput, Proposal } from './input.ts';
import type {
  Candidacy,
  ClusterID,
  Leadership,
  NewSnapshot,
  Progress,
  RequestID,
  Shown,
  Transfer,
  Vote,
} from './state-parts.ts';
import type { PeerTimerName, TimerName } from './timers.ts';

/**
 * Effects that must finish before the next one in the list starts. Only the main loop may use them.
 */
export type BlockingEffect =
  /** Saves the term and, when given, the vote, as one write. */
  | { readonly kind: 'persistHardState'; readonly term: number; readonly vote: Vote | null }
  /** Saves the ID of the cluster that this server belongs to. */
  | { readonly kind: 'persistClusterID'; readonly clusterID: ClusterID }
  /** Saves the encoded list of the servers that were removed. */
  | { readonly kind: 'persistFormerMembers'; readonly list: readonly FormerMember[] }
  /** Saves the position that a server that started empty must reach before it may campaign. */
  | { readonly kind: 'persistCampaignGuard'; readonly guard: CampaignGuard }
  /** Saves this server's mark, and what it knows about the data of the others. */
  | { readonly kind: 'persistKnownServers'; readonly known: KnownServers }
  /** Appends new entries to a follower's log. */
  | { readonly kind: 'append'; readonly entries: Log[] }
  /** Deletes entries `from` to `upTo`, the end of the log, and appends `entries`, in one write. */
  | {
      readonly kind: 'replaceTail';
      readonly from: number;
      readonly upTo: number;
      readonly entries: readonly Log[];
    }
  /** Waits until the log is durable up to `index`, even if an earlier effect started that write. */
  | { readonly kind: 'awaitDurable'; readonly index: number }
  /** Deletes the whole log: a snapshot that conflicts with it has replaced it. */
  | { readonly kind: 'dropLog' }
  /**
   * Receives the snapshot that follows a request, restores the FSM from it and makes it the newest
   * in the store; the result comes back as `snapshotReceived`.
   */
  | ({ readonly kind: 'receiveSnapshot' } & NewSnapshot)
  /**
   * Restores the FSM from a user's snapshot that is already copied, and makes it the newest in the
   * store; the result comes back as `restoreStored`.
   */
  | {
      readonly kind: 'storeRestore';
      readonly requestID: RequestID;
      readonly index: number;
      readonly term: number;
    };

/** A failed heartbeat observation, with the last contact in monotonic time. */
type HeartbeatFailure = Omit<FailedHeartbeatObservation, 'lastContact'> & {
  readonly lastContactMs: number;
};

/** An observation as the core emits it. The runtime converts its times to wall-clock time. */
export type Observed = Exclude<ObservationData, FailedHeartbeatObservation> | HeartbeatFailure;

/** A vote or pre-vote request to send. */
interface OutgoingVoteRequest<Request> {
  readonly candidacy: Candidacy;
  readonly to: PeerName;
  readonly request: Request;
}

/** A request from the leader to a follower; `round` is its sequence number. */
interface OutgoingPeerRequest {
  readonly peer: Progress;
  readonly round: number;
}

/** Effects that are started and not awaited; a result, if any, comes back as an input. */
export type NonBlockingEffect =
  /**
   * Writes the leader's own entries, in parallel with replication; the result comes back as
   * `appended`.
   */
  | {
      readonly kind: 'startAppend';
      readonly leadership: Leadership;
      readonly entries: readonly Log[];
      /** `proposals[i]` became `entries[i]`. */
      readonly proposals: readonly Proposal[];
    }
  | { readonly kind: 'reject'; readonly proposals: readonly Proposal[]; readonly error: Error }
  | { readonly kind: 'reply'; readonly requestID: RequestID; readonly reply: RPCReply }
  | { readonly kind: 'drainSnapshot'; readonly requestID: RequestID }
  | ({ readonly kind: 'sendVote' } & OutgoingVoteRequest<RequestVoteRequest>)
  | ({ readonly kind: 'sendPreVote' } & OutgoingVoteRequest<RequestPreVoteRequest>)
  | ({
      readonly kind: 'sendHeartbeat';
      readonly request: AppendEntriesRequest;
    } & OutgoingPeerRequest)
  /** Probes the leader with a new connection. A refusal comes back as `leaderRefuses`. */
  | { readonly kind: 'dialLeader'; readonly term: number; readonly to: PeerName }
  /** Probes a listed member. A reply comes back as `memberAnswer`. */
  | { readonly kind: 'askMember'; readonly to: PeerName; readonly about: Shown }
  /** Reads entries `first` to `last` (none when last < first) and sends them to a peer. */
  | ({
      readonly kind: 'sendAppend';
      readonly epoch: number;
      readonly prevIndex: number;
      readonly prevTerm: number;
      readonly first: number;
      readonly last: number;
      readonly commitIndex: number;
      readonly pipelined: boolean;
    } & OutgoingPeerRequest)
  | ({
      readonly kind: 'sendSnapshot';
      readonly epoch: number;
      /** The last entry of the snapshot. */
      readonly index: number;
      readonly term: number;
    } & OutgoingPeerRequest)
  /** Closes the pipeline to a peer; requests in flight fail. */
  | { readonly kind: 'closePipeline'; readonly peer: Progress }
  | {
      readonly kind: 'sendTimeoutNow';
      readonly transfer: Transfer;
      readonly id: ServerID;
      readonly address: ServerAddress;
    }
  /** Lets the FSM apply all entries up to `upTo`. */
  | { readonly kind: 'apply'; readonly upTo: number }
  /** Fails the futures for entries past index `after`, whose outcome this leader cannot know. */
  | { readonly kind: 'failInFlight'; readonly after: number; readonly error: Error }
  | { readonly kind: 'settle'; readonly requestID: RequestID; readonly value: unknown }
  /** Returns an error to the local caller or the remote sender. */
  | { readonly kind: 'fail'; readonly requestID: RequestID; readonly error: Error }
  /** Settles the futures of these requests with the result of entry `index`. */
  | {
      readonly kind: 'bindEntry';
      readonly requestIDs: readonly RequestID[];
      readonly index: number;
    }
  | { readonly kind: 'observe'; readonly data: Observed }
  | { readonly kind: 'leadership'; readonly isLeader: boolean }
  /** Allows the store to delete the log up to `upTo`. */
  | { readonly kind: 'compactLog'; readonly upTo: number }
  /**
   * Copies a user's snapshot into the store, without finishing it, and verifies the leadership; the
   * result is `restoreWritten`.
   */
  | ({ readonly kind: 'writeRestore' } & NewSnapshot)
  /** Aborts or deletes the copy started by `writeRestore`. */
  | { readonly kind: 'dropRestore'; readonly requestID: RequestID }
  | { readonly kind: 'post'; readonly input: MainInput }
  | { readonly kind: 'shutdownSelf' };

/** Everything the core may ask of the runtime. */
export type Effect = BlockingEffect | NonBlockingEffect;

/** Selects an effect type by kind. */
export type EffectOf<K extends Effect['kind']> = Extract<Effect, { readonly kind: K }>;

/** A metric sample emitted by the core. It never affects protocol decisions. */
export interface CoreMetric {
  readonly metric:
    | 'raft.state.follower'
    | 'raft.state.candidate'
    | 'raft.state.leader'
    | 'raft.transition.heartbeat_timeout'
    | 'raft.transition.leader_lease_timeout'
    | 'raft.leader.lastContact'
    | 'raft.peers';
  readonly value: number;
}

/** A timer to set or, with `delayMs` null, to cancel. */
export type TimerRequest =
  | { readonly timer: TimerName; readonly delayMs: number | null }
  | {
      readonly timer: PeerTimerName;
      readonly delayMs: number | null;
      readonly peer: Progress;
    };

const BLOCKING: Readonly<Record<BlockingEffect['kind'], true>> = {
  persistHardState: true,
  persistClusterID: true,
  persistFormerMembers: true,
  persistCampaignGuard: true,
  persistKnownServers: true,
  append: true,
  replaceTail: true,
  awaitDurable: true,
  dropLog: true,
  receiveSnapshot: true,
  storeRestore: true,
};
/** This lookup runs for every effect, and a set is faster than `in` with a variable key. */
const BLOCKING_KINDS: ReadonlySet<string> = new Set(Object.keys(BLOCKING));

/** Returns true if later effects in the list must wait for this one. */
export function isBlockingEffect(effect: Effect): effect is BlockingEffect {
  return BLOCKING_KINDS.has(effect.kind);
}

/**
 * Merges `entries` into the pending append so that they share one write, or returns false if none
 * is pending. Only adjacent appends may be merged, or a reply could acknowledge an entry that a
 * later request deletes (invariant 16: coalesce only consecutive appends).
 */
export function combineAppends(waiting: Log[] | null, entries: readonly Log[]): boolean {
  if (waiting === null) return false;
  for (const entry of entries) waiting.push(entry);
  return true;
}

/**
 * The effects of one or more steps, in execution order: state is persisted before it becomes
 * externally visible (invariant 7: expose only durable state). Timers are kept separately because
 * they must not wait for disk I/O.
 */
export class Effects {
  readonly list: Effect[] = [];
  readonly timers: TimerRequest[] = [];
  readonly metrics: CoreMetric[] = [];

  push(effect: Effect): void {
    this.list.push(effect);
  }

  /** Fails a request with `error`. */
  fail(requestID: RequestID, error: Error): void {
    this.list.push({ kind: 'fail', requestID, error });
  }

  /**
   * Appends to a follower's log. Consecutive appends share one write, unless a term change, vote or
   * truncation comes between them. An entry may therefore be written early, which is harmless: each
   * reply still waits for the write. Takes ownership of `entries`, and may add to that array.
   */
  append(entries: Log[]): void {
    const before = this.list.findLast(
      (effect) => isBlockingEffect(effect) && effect.kind !== 'awaitDurable',
    );
    const waiting = before?.kind === 'append' ? before.entries : null;
    if (!combineAppends(waiting, entries)) this.list.push({ kind: 'append', entries });
  }

  /** Persists term and vote in one write, merging with a term change from the same step. */
  persistHardState(term: number, vote: Vote | null): void {
    const at = this.list.findLastIndex(({ kind }) => kind !== 'observe');
    const before = this.list[at];
    if (before?.kind === 'persistHardState' && before.term === term) {
      this.list[at] = { kind: 'persistHardState', term, vote: vote ?? before.vote };
    } else this.list.push({ kind: 'persistHardState', term, vote });
  }

  recordMetric(metric: CoreMetric['metric'], value: number): void {
    this.metrics.push({ metric, value });
  }

  setTimer(timer: TimerName, delayMs: number): void {
    this.timers.push({ timer, delayMs });
  }

  cancelTimer(timer: TimerName): void {
    this.timers.push({ timer, delayMs: null });
  }

  setPeerTimer(peer: Progress, timer: PeerTimerName, delayMs: number | null): void {
    this.timers.push({ timer, delayMs, peer });
  }
}
