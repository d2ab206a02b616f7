import type { Log } from './log.ts';

/** Versions of the protocol that a node speaks; 3 is the current one. Go: `ProtocolVersion`. */
export type ProtocolVersion = number;
/** The oldest protocol version that is understood. Go: `ProtocolVersionMin`. */
export const ProtocolVersionMin = 0;
/** The newest protocol version, and the default. Go: `ProtocolVersionMax`. */
export const ProtocolVersionMax = 3;

/** Identifies the sender of a message. Go: `RPCHeader`. */
export interface RPCHeader {
  /** The sender's protocol version; a node rejects unknown versions. */
  readonly protocolVersion: ProtocolVersion;
  /** The sender's ServerID. `null` is Go's nil slice. */
  readonly id: Uint8Array | null;
  /** The sender's address as its transport encodes it. `null` is Go's nil slice. */
  readonly addr: Uint8Array | null;
  /** The ID of the sender's cluster, when it knows one. Beyond Go, which skips it. */
  readonly clusterID?: Uint8Array | null;
}

/** An empty header. */
export const emptyHeader: RPCHeader = Object.freeze({ protocolVersion: 0, id: null, addr: null });

/** Has a header. Go: `WithRPCHeader`. */
export interface WithRPCHeader {
  /** The header. Go: `WithRPCHeader.GetRPCHeader`. */
  getRPCHeader(): RPCHeader;
}

abstract class RPCMessage implements WithRPCHeader {
  // Only declared: V8 is ten times slower when a base class defines a field for ten subclasses.
  /** The header; Go embeds it. */
  declare readonly rpcHeader: RPCHeader;
  constructor(header: RPCHeader | undefined) {
    this.rpcHeader = header ?? emptyHeader;
  }
  /** The header. Go: `GetRPCHeader`. */
  getRPCHeader(): RPCHeader {
    return this.rpcHeader;
  }
}

/** The fields of a message, each optional with Go's zero value. */
export type MessageFields<T> = {
  readonly [K in keyof T as K extends 'getRPCHeader' ? never : K]?: T[K];
};

/** Replicates entries; without entries it is a heartbeat (§5.3). Go: `AppendEntriesRequest`. */
export class AppendEntriesRequest extends RPCMessage {
  /** The type of the message; in Go its struct type. */
  readonly kind = 'AppendEntriesRequest';
  /** The leader's term. */
  readonly term: number;
  /** Deprecated by the header's address; still read. */
  readonly leader: Uint8Array | null;
  /** Index of the entry just before the new ones; 0 skips the consistency check. */
  readonly prevLogEntry: number;
  /** Term of the entry at `prevLogEntry`. */
  readonly prevLogTerm: number;
  /** New entries. `null` (a heartbeat) and empty (nothing new) are told apart on the wire. */
  readonly entries: readonly Log[] | null;
  /** The leader's commit index. */
  readonly leaderCommitIndex: number;

  constructor(fields: MessageFields<AppendEntriesRequest>) {
    super(fields.rpcHeader);
    this.term = fields.term ?? 0;
    this.leader = fields.leader ?? null;
    this.prevLogEntry = fields.prevLogEntry ?? 0;
    this.prevLogTerm = fields.prevLogTerm ?? 0;
    this.entries = fields.entries ?? null;
    this.leaderCommitIndex = fields.leaderCommitIndex ?? 0;
  }
}

/** Answers an {@link AppendEntriesRequest}. Go: `AppendEntriesResponse`. */
export class AppendEntriesResponse extends RPCMessage {
  /** The type of the message; in Go its struct type. */
  readonly kind = 'AppendEntriesResponse';
  /** The answering server's term; a newer one ends the leadership. */
  readonly term: number;
  /** The follower's last index as it was before the request: a hint for backing up. */
  readonly lastLog: number;
  /** The log of the server now agrees with the request. */
  readonly success: boolean;
  /** Rejected because of the log, not because of a failure: the leader retries at once. */
  readonly noRetryBackoff: boolean;

  constructor(fields: MessageFields<AppendEntriesResponse>) {
    super(fields.rpcHeader);
    this.term = fields.term ?? 0;
    this.lastLog = fields.lastLog ?? 0;
    this.success = fields.success ?? false;
    this.noRetryBackoff = fields.noRetryBackoff ?? false;
  }
}

/** Asks for a vote (§5.2). Go: `RequestVoteRequest`. */
export class RequestVoteRequest extends RPCMessage {
  /** The type of the message; in Go its struct type. */
  readonly kind = 'RequestVoteRequest';
  /** The candidate's term. */
  readonly term: number;
  /** Deprecated by the header's address; still read. */
  readonly candidate: Uint8Array | null;
  /** Index of the candidate's last entry. */
  readonly lastLogIndex: number;
  /** Term of the candidate's last entry. */
  readonly lastLogTerm: number;
  /** Set after a leadership transfer: a live leader is then no reason to reject. */
  readonly leadershipTransfer: boolean;

  constructor(fields: MessageFields<RequestVoteRequest>) {
    super(fields.rpcHeader);
    this.term = fields.term ?? 0;
    this.candidate = fields.candidate ?? null;
    this.lastLogIndex = fields.lastLogIndex ?? 0;
    this.lastLogTerm = fields.lastLogTerm ?? 0;
    this.leadershipTransfer = fields.leadershipTransfer ?? false;
  }
}

/** Answers a {@link RequestVoteRequest}. Go: `RequestVoteResponse`. */
export class RequestVoteResponse extends RPCMessage {
  /** The type of the message; in Go its struct type. */
  readonly kind = 'RequestVoteResponse';
  /** The answering server's term; a newer one ends the candidacy. */
  readonly term: number;
  /** Legacy peers, filled at protocol versions below 2 only. */
  readonly peers: Uint8Array | null;
  /** The vote is given. */
  readonly granted: boolean;

  constructor(fields: MessageFields<RequestVoteResponse>) {
    super(fields.rpcHeader);
    this.term = fields.term ?? 0;
    this.peers = fields.peers ?? null;
    this.granted = fields.granted ?? false;
  }
}

/** Asks whether the receiver would grant a vote (thesis §9.6). Go: `RequestPreVoteRequest`. */
export class RequestPreVoteRequest extends RPCMessage {
  /** The type of the message; in Go its struct type. */
  readonly kind = 'RequestPreVoteRequest';
  /** The term in which the sender would campaign. */
  readonly term: number;
  /** Index of the sender's last entry. */
  readonly lastLogIndex: number;
  /** Term of the sender's last entry. */
  readonly lastLogTerm: number;

  constructor(fields: MessageFields<RequestPreVoteRequest>) {
    super(fields.rpcHeader);
    this.term = fields.term ?? 0;
    this.lastLogIndex = fields.lastLogIndex ?? 0;
    this.lastLogTerm = fields.lastLogTerm ?? 0;
  }
}

/** Answers a {@link RequestPreVoteRequest}. Go: `RequestPreVoteResponse`. */
export class RequestPreVoteResponse extends RPCMessage {
  /** The type of the message; in Go its struct type. */
  readonly kind = 'RequestPreVoteResponse';
  /** The answering server's term; a newer one ends the candidacy. */
  readonly term: number;
  /** The vote would be given. */
  readonly granted: boolean;

  constructor(fields: MessageFields<RequestPreVoteResponse>) {
    super(fields.rpcHeader);
    this.term = fields.term ?? 0;
    this.granted = fields.granted ?? false;
  }
}

/** Sends a snapshot; followed by `size` bytes of state (§7). Go: `InstallSnapshotRequest`. */
export class InstallSnapshotRequest extends RPCMessage {
  /** The type of the message; in Go its struct type. */
  readonly kind = 'InstallSnapshotRequest';
  /** Version of the metadata; see `SnapshotVersionMax`. */
  readonly snapshotVersion: number;
  /** The leader's term. */
  readonly term: number;
  /** Deprecated by the header's address; still read. */
  readonly leader: Uint8Array | null;
  /** The last index that the snapshot contains. */
  readonly lastLogIndex: number;
  /** Term of that entry. */
  readonly lastLogTerm: number;
  /** Legacy peers, read from version 0. */
  readonly peers: Uint8Array | null;
  /** The encoded configuration, from version 1. */
  readonly configuration: Uint8Array | null;
  /** Index of the entry that holds the configuration. */
  readonly configurationIndex: number;
  /** Length of the state in bytes. */
  readonly size: number;

  constructor(fields: MessageFields<InstallSnapshotRequest>) {
    super(fields.rpcHeader);
    this.snapshotVersion = fields.snapshotVersion ?? 0;
    this.term = fields.term ?? 0;
    this.leader = fields.leader ?? null;
    this.lastLogIndex = fields.lastLogIndex ?? 0;
    this.lastLogTerm = fields.lastLogTerm ?? 0;
    this.peers = fields.peers ?? null;
    this.configuration = fields.configuration ?? null;
    this.configurationIndex = fields.configurationIndex ?? 0;
    this.size = fields.size ?? 0;
  }
}

/** Answers an {@link InstallSnapshotRequest}. Go: `InstallSnapshotResponse`. */
export class InstallSnapshotResponse extends RPCMessage {
  /** The type of the message; in Go its struct type. */
  readonly kind = 'InstallSnapshotResponse';
  /** The answering server's term; a newer one ends the leadership. */
  readonly term: number;
  /** The snapshot is installed. */
  readonly success: boolean;

  constructor(fields: MessageFields<InstallSnapshotResponse>) {
    super(fields.rpcHeader);
    this.term = fields.term ?? 0;
    this.success = fields.success ?? false;
  }
}

/** Tells a server to start an election now (thesis §3.10). Go: `TimeoutNowRequest`. */
export class TimeoutNowRequest extends RPCMessage {
  /** The type of the message; in Go its struct type. */
  readonly kind = 'TimeoutNowRequest';
  constructor(fields: MessageFields<TimeoutNowRequest> = {}) {
    super(fields.rpcHeader);
  }
}

/** Answers a {@link TimeoutNowRequest}. Go: `TimeoutNowResponse`. */
export class TimeoutNowResponse extends RPCMessage {
  /** The type of the message; in Go its struct type. */
  readonly kind = 'TimeoutNowResponse';
  constructor(fields: MessageFields<TimeoutNowResponse> = {}) {
    super(fields.rpcHeader);
  }
}

/** Every request that can arrive. */
export type RPCRequest =
  | AppendEntriesRequest
  | RequestVoteRequest
  | RequestPreVoteRequest
  | InstallSnapshotRequest
  | TimeoutNowRequest;

/** Every response that can be given. */
export type RPCReply =
  | AppendEntriesResponse
  | RequestVoteResponse
  | RequestPreVoteResponse
  | InstallSnapshotResponse
  | TimeoutNowResponse;

/**
 * True for Go's form of a heartbeat: an AppendEntries without previous entry, entries and commit
 * index. Only these may be answered without the main lane.
 */
export function isHeartbeat(request: RPCRequest): request is AppendEntriesRequest {
  return (
    request instanceof AppendEntriesRequest &&
    request.term !== 0 &&
    ((request.rpcHeader.addr?.length ?? 0) > 0 || (request.leader?.length ?? 0) > 0) &&
    request.prevLogEntry === 0 &&
    request.prevLogTerm === 0 &&
    (request.entries === null || request.entries.length === 0) &&
    request.leaderCommitIndex === 0
  );
}

/**
 * A request to learn which server is at an address, and what its log holds. Every version of Raft
 * rejects term 0 as outdated, changes nothing, and replies with its id, term and last index.
 *
 * @param rpcHeader by default it names no sender
 */
export function probeRequest(
  rpcHeader: RPCHeader = { ...emptyHeader, protocolVersion: ProtocolVersionMax },
): AppendEntriesRequest {
  return new AppendEntriesRequest({ rpcHeader });
}
