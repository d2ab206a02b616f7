import type { Server, ServerID } from '../raft/configuration.ts';

/** What {@link Replica.status} shows. */
export interface ReplicaStatus {
  /** Its name. */
  readonly id: ServerID;
  /** See {@link Replica.ready}. */
  readonly ready: boolean;
  /** See {@link Replica.live}. */
  readonly live: boolean;
  /** What it does: "Starting", or a state of Raft, such as "Follower". */
  readonly role: string;
  /** Whether it counts for a majority. False until it is a member, and for one without a vote. */
  readonly voter: boolean;
  /** Why it has not started yet, and what it waits for; `null` when it has. */
  readonly waitsFor: string | null;
  /** The name of the leader; empty if this replica knows none. */
  readonly leader: ServerID;
  /** The term of Raft: it rises with each election. */
  readonly term: number;
  /** The newest entry of the log that is committed. */
  readonly committed: number;
  /** The newest entry that the state machines have finished. */
  readonly applied: number;
  /** The members, as this replica knows them. */
  readonly members: readonly Server[];
  /**
   * How many more voters may fail before writes stop, as the leader counts each second; `null`
   * without a leader, until a new one has told it, and on a replica without a vote.
   */
  readonly failureTolerance: number | null;
  /** When its certificate ends, or its authority if that is earlier; `null` without TLS. */
  readonly certificateEnd: Date | null;
}
