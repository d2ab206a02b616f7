import type { Server, ServerAddress, ServerID } from './configuration.ts';
import type { RequestPreVoteRequest, RequestVoteRequest } from './ports/messages.ts';
import type { RaftState } from './state.ts';

/** The node's state changed. Go sends the bare `RaftState`. */
export interface RaftStateObservation {
  /** The type of the observation. */
  readonly kind: 'RaftState';
  /** The new state. */
  readonly state: RaftState;
}

/** The known leader changed; the fields are empty if there is none. Go: `LeaderObservation`. */
export interface LeaderObservation {
  /** The type of the observation. */
  readonly kind: 'LeaderObservation';
  /** The same as `leaderAddr`. Go: deprecated `Leader`. */
  readonly leader: ServerAddress;
  /** The leader's address; empty if none is known. */
  readonly leaderAddr: ServerAddress;
  /** The leader's ID; empty if none is known, or if the leader uses an old protocol. */
  readonly leaderID: ServerID;
}

/** A leader started or stopped replicating to a server. Go: `PeerObservation`. */
export interface PeerObservation {
  /** The type of the observation. */
  readonly kind: 'PeerObservation';
  /** True if replication stopped, false if it started. */
  readonly removed: boolean;
  /** The server. */
  readonly peer: Server;
}

/** A leader's heartbeat to a server failed. Go: `FailedHeartbeatObservation`. */
export interface FailedHeartbeatObservation {
  /** The type of the observation. */
  readonly kind: 'FailedHeartbeatObservation';
  /** The ID of the server that did not respond. */
  readonly peerID: ServerID;
  /** When the server last responded. */
  readonly lastContact: Date;
}

/** A leader's heartbeats to a server are succeeding again. Go: `ResumedHeartbeatObservation`. */
export interface ResumedHeartbeatObservation {
  /** The type of the observation. */
  readonly kind: 'ResumedHeartbeatObservation';
  /** The ID of the server that is responding again. */
  readonly peerID: ServerID;
}

/** This node did not hear from a leader within its heartbeat timeout. No Go equivalent. */
export interface HeartbeatTimeoutObservation {
  /** The type of the observation. */
  readonly kind: 'HeartbeatTimeoutObservation';
}

/** This node incremented its term and started an election. No Go equivalent. */
export interface ElectionObservation {
  /** The type of the observation. */
  readonly kind: 'ElectionObservation';
  /** The new term. */
  readonly term: number;
}

/** This node received a vote request. Go sends the bare request. */
export interface RequestVoteObservation {
  /** The type of the observation. */
  readonly kind: 'RequestVoteRequest';
  /** The request that was received. */
  readonly request: RequestVoteRequest;
}

/** This node received a pre-vote request. Go sends the bare request. */
export interface RequestPreVoteObservation {
  /** The type of the observation. */
  readonly kind: 'RequestPreVoteRequest';
  /** The request that was received. */
  readonly request: RequestPreVoteRequest;
}

/** The union of all events that a node emits. Go leaves this untyped. */
export type ObservationData =
  | RaftStateObservation
  | LeaderObservation
  | PeerObservation
  | FailedHeartbeatObservation
  | ResumedHeartbeatObservation
  | HeartbeatTimeoutObservation
  | ElectionObservation
  | RequestVoteObservation
  | RequestPreVoteObservation;
