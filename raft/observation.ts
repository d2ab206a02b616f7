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
  /** The leader's id; empty if none is known, or if the leader uses an old protocol. */
  readonly leaderID: ServerID;
}

/** A leader started or stopped replicating to a server. Go: `PeerObservation`. */
export interface PeerObservation {
  /** The type of the observation. */
  readonly kind: 'PeerObservation';
  /** True when it stopped, false when it started. */
  readonly removed: boolean;
  /** The server. */
  readonly peer: Server;
}

/** A leader's heartbeat to a server failed. Go: `FailedHeartbeatObservation`. */
export interface FailedHeartbeatObservation {
  /** The type of the observation. */
  readonly kind: 'FailedHeartbeatObservation';
  /** The id of the server that did not answer. */
  readonly peerID: ServerID;
  /** Send time of the last request that the server answered. */
  readonly lastContact: Date;
}

/** A leader's heartbeat to a server works again. Go: `ResumedHeartbeatObservation`. */
export interface ResumedHeartbeatObservation {
  /** The type of the observation. */
  readonly kind: 'ResumedHeartbeatObservation';
  /** The id of the server that answers again. */
  readonly peerID: ServerID;
}

/** This node has not heard a leader for its heartbeat timeout. Beyond Go. */
export interface HeartbeatTimeoutObservation {
  /** The type of the observation. */
  readonly kind: 'HeartbeatTimeoutObservation';
}

/** This node starts an election: it raises the term and requests votes. Beyond Go. */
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
  /** What was asked. */
  readonly request: RequestVoteRequest;
}

/** This node received a pre-vote request. Go sends the bare request. */
export interface RequestPreVoteObservation {
  /** The type of the observation. */
  readonly kind: 'RequestPreVoteRequest';
  /** What was asked. */
  readonly request: RequestPreVoteRequest;
}

/** All kinds of observations. In Go any value. */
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

/** An observation: the data, and the node that sent it. Go: `Observation`. */
export interface Observation<Node = unknown> {
  /** The node. */
  readonly raft: Node;
  /** The event; `data.kind` gives its type. Go uses the type of the value. */
  readonly data: ObservationData;
}

/** Receives observations; `Observer` is one. */
export interface ObservationSink {
  /** Receives an observation; returns a promise if the node must wait for it. Never rejects. */
  observe(observation: Observation): Promise<void> | undefined;
}

/** Decides which observations an observer gets; it must not block. Go: `FilterFn`. */
export type FilterFn = (observation: Observation) => boolean;
