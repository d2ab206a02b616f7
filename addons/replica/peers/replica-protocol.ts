import type { ServerID } from '../../../index.ts';
import { MAX_RAW_BYTES } from '../../../internal/msgpack/scan.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { compareClusters } from '../../../raft/internal.ts';
import type { StreamConnection } from '../../../transport/index.ts';
import { isReader } from '../../../transport/portable.ts';
import { truncateErrorText } from '../../admin/protocol/frames.ts';
import { REPLICA_RUNBOOKS } from '../../admin/runbooks.ts';

/**
 * The first byte of a Raft connection between replicas. Go servers and `newRaft()` nodes neither
 * send nor accept it: they do not understand replica commands, so they must not receive entries or
 * become leader.
 */
export const RAFT_HEADER = 0x72;

/** The request types between replicas; see `docs/maintainers/formats.md`. */
export const RequestKind = Object.freeze({
  /** Requests the replica's identity and cluster state. */
  Hello: 1,
  /** Asks the leader to add the sender as a member. */
  Join: 2,
  /** Forwards commands to the leader. */
  Propose: 3,
  /** Requests an index for a linearizable read. */
  ReadIndex: 4,
  /** The leader asks a voter for its report. */
  Stats: 5,
  /** Invites the recipient to join the sender's cluster. */
  Invite: 6,
  /** Tells a removed replica to stop. */
  Leave: 7,
  /** Asks the leader to remove a member. */
  Remove: 8,
  /** Asks the leader to confirm that the empty sender's ID is not a member. */
  Admit: 9,
  /** Asks whether the voter that the sender replaces has been removed. */
  Replaced: 12,
  /** Asks how much time has passed since the last `once` job was recorded. */
  JobClock: 13,
} as const);
/** A {@link RequestKind} value. */
export type RequestKind = (typeof RequestKind)[keyof typeof RequestKind];

/** The limit for simple requests, which hold two IDs and an address of at most 512 bytes. */
const MAX_SMALL_REQUEST_BYTES = 4096;
/** Join and Admit requests also list state machines; Stats requests list unresponsive voters. */
const MAX_JOIN_BYTES = MAX_SMALL_REQUEST_BYTES + 64 * 1024;
/**
 * The largest command that any config allows, plus room for the rest of its batch. This lets a
 * leader with a lower `maxCommandSize` read the request and report that a command is too large.
 */
const MAX_PROPOSE_BYTES = MAX_RAW_BYTES + 5 * 1024 * 1024;

/** Returns the size limit for a request kind, in bytes. */
export function maxRequestBytes(kind: number, stream: StreamConnection): number {
  // A read-only client may send none of these requests. A small one is read to tell it so.
  if (isReader(stream)) return MAX_SMALL_REQUEST_BYTES;
  if (kind === RequestKind.Propose) return MAX_PROPOSE_BYTES;
  const hasList =
    kind === RequestKind.Join || kind === RequestKind.Admit || kind === RequestKind.Stats;
  return hasList ? MAX_JOIN_BYTES : MAX_SMALL_REQUEST_BYTES;
}

/**
 * A request's intended recipient. Every request starts with it because an address may now belong to
 * another server, whose read index could cause a stale read.
 */
export interface Addressee {
  /** The cluster name. */
  readonly cluster: string;
  /** `''` matches any cluster. An empty replica has no cluster ID, so it matches any value. */
  readonly clusterID: string;
  /** `''` matches any server. */
  readonly id: ServerID;
}

/** Returns an error if a request addressed to `to` is not for the replica `own`. */
export function addresseeMismatchError(own: Addressee, to: Addressee): RaftError | null {
  if (to.cluster !== own.cluster) {
    const text =
      `expected a replica of cluster "${truncateErrorText(to.cluster)}", got ${own.id} of cluster ` +
      `"${own.cluster}": correct the address or the cluster option`;
    return new RaftError('ERR_CLUSTER_MISMATCH', text);
  }
  if (compareClusters(own.clusterID, to.clusterID) === 'other') {
    const text =
      `${own.id} has data from another cluster (${own.clusterID}, expected ` +
      `${truncateErrorText(to.clusterID)}), also named "${own.cluster}": keep all data, and ` +
      `follow ${REPLICA_RUNBOOKS.clusterMismatch}`;
    return new RaftError('ERR_CLUSTER_MISMATCH', text);
  }
  if (to.id === '' || to.id === own.id) return null;
  return new RaftError(
    'ERR_PEER_ID_MISMATCH',
    `expected ${truncateErrorText(to.id)}, got ${own.id}`,
  );
}
