import type { NodeStatus, ServerAddress, ServerID } from '../../index.ts';

/**
 * A server's liveness according to the application, for example from gossip. Autopilot assigns
 * `unknown` to members missing from `knownServers()`. Go: `NodeStatus`.
 *
 * @experimental
 */
export type AutopilotNodeStatus = 'alive' | 'failed' | 'left' | 'unknown';

/**
 * A server, as the application sees it. Go: `Server`.
 *
 * @experimental
 */
export interface AutopilotServer {
  /** The Raft server ID. */
  readonly id: ServerID;
  /** The Raft address. */
  readonly address: ServerAddress;
  /** Whether the application can reach it. */
  readonly nodeStatus: AutopilotNodeStatus;
  /** A human-readable name. Default: none. */
  readonly name?: string;
  /** Metadata for a custom {@link Promoter}, such as an availability zone. Default: none. */
  readonly meta?: Readonly<Record<string, string>>;
}

/**
 * A server's replication progress. Go: `ServerStats`.
 *
 * @experimental
 */
export interface ServerStats extends Pick<NodeStatus, 'lastTerm' | 'lastIndex'> {
  /** Milliseconds since the server last heard from the leader; negative if it never has. */
  readonly lastContact: number;
}

/**
 * Whether a server is healthy, and since when. Go: `ServerHealth`.
 *
 * @experimental
 */
export interface ServerHealth {
  /**
   * True if the server is alive and within `lastContactThreshold` and `maxTrailingLogs`. A voter
   * that has lost its data must also have been readmitted.
   */
  readonly healthy: boolean;
  /** Milliseconds since `healthy` last changed. Go: `StableSince`, a timestamp. */
  readonly stableFor: number;
}

/**
 * A member of the cluster. Go: `ServerState`.
 *
 * @experimental
 */
export interface ServerState {
  /** The server, with the address that Raft uses. */
  readonly server: AutopilotServer;
  /** The server's Raft role. */
  readonly state: 'leader' | 'voter' | 'non-voter';
  /** The most recently reported stats; `null` if there are none yet. */
  readonly stats: ServerStats | null;
  /** How long heartbeats to the server have been failing, in milliseconds. No Go equivalent. */
  readonly sinceLastContact: number;
  /** The server's health. */
  readonly health: ServerHealth;
}

/**
 * The cluster state computed by the leader's autopilot. Go: `State`.
 *
 * @experimental
 */
export interface AutopilotState {
  /** True if every server is healthy. */
  readonly healthy: boolean;
  /** How many voters may fail before the cluster stops accepting writes. */
  readonly failureTolerance: number;
  /** All members, by ID. */
  readonly servers: ReadonlyMap<ServerID, ServerState>;
  /** The leader's ID. */
  readonly leader: ServerID;
  /** The voter IDs: the leader, then healthy voters (most stable first), then unhealthy ones. */
  readonly voters: readonly ServerID[];
}

/** True for servers that count toward the quorum. Go: `HasVotingRights`. */
export function hasVotingRights({ state }: ServerState): boolean {
  return state !== 'non-voter';
}
