import type { ServerAddress, ServerID } from '../../../index.ts';
import { compareClusters } from '../../../raft/internal.ts';
import type { AdminStatus } from '../admin-status.ts';
import { clusterIDInProbe } from '../reported-ids.ts';
import type { HealthCheck } from './health-check.ts';

/** The fields that any Raft server reveals in an AppendEntries response. */
export type RaftProbeResult = Pick<AdminStatus, 'id' | 'term' | 'lastIndex'> & {
  /** Absent for a Go server. */
  readonly isNew?: boolean | undefined;
  readonly clusterID?: string | undefined;
  readonly needsClusterID?: boolean | undefined;
};

/** Only quorate sends these fields. */
export function mayBeGo(probe: RaftProbeResult): boolean {
  return clusterIDInProbe(probe) === null && probe.isNew === undefined;
}

/** The outcome of a status request. */
export type StatusResponse =
  | { readonly kind: 'status'; readonly status: AdminStatus }
  /** It speaks only Raft: a Go server, or a node without `serveAdmin`. */
  | ({ readonly kind: 'raft' } & RaftProbeResult)
  /** No response. Only a closed port (`ECONNREFUSED`) is evidence that the server is stopped. */
  | { readonly kind: 'unreachable'; readonly error: string; readonly isPortClosed: boolean }
  /** Something is listening, but it rejected the connection or its certificate was rejected. */
  | {
      readonly kind: 'rejected';
      readonly error: string;
      readonly isTLS: boolean;
      /** It took a Raft probe without answering, as a transport does until its node has started. */
      readonly mayBeStarting?: boolean;
    };

/** A queried server and its response. */
export interface QueriedServer {
  /** The server ID expected at the address; empty if only the address is known. */
  readonly id: ServerID;
  readonly address: ServerAddress;
  readonly response: StatusResponse;
  /** The member that relayed the request; empty if it was sent directly. */
  readonly via: ServerID;
}

/** Identifies a cluster. An empty server has no cluster ID, and a Raft node has no cluster name. */
export type ClusterIdentity = Pick<AdminStatus, 'clusterID' | 'clusterName'>;

/** Status responses from the server that the operator specified and all members of its cluster. */
export interface StatusResponses {
  /** The query time, in milliseconds since the Unix epoch. */
  readonly timeMs: number;
  /** The cluster that the specified server last reported. */
  readonly identity: ClusterIdentity;
  readonly servers: readonly QueriedServer[];
}

/** Status responses, plus the health checks of the members that completed one. */
export interface DiagnosisInput extends StatusResponses {
  readonly healthChecks: ReadonlyMap<ServerID, HealthCheck>;
  /** The members without the admin API that lack a committed entry, and stored none when watched. */
  readonly stuck?: readonly ServerID[];
  /** The voters that an observer saw last, for when no server reports a configuration. */
  readonly lastKnownVoters?: readonly ServerID[];
}

/** True if the responder started empty, and no leader has caught it up or readmitted it yet. */
export function isNewIn(response: StatusResponse): boolean {
  if (response.kind === 'status') return response.status.isNew;
  return response.kind === 'raft' && response.isNew === true;
}

/** Returns the voters that any server reports as emptied, unless they have their data back. */
export function stillEmptied(statuses: readonly AdminStatus[]): ServerID[] {
  // After a start on a wrong mount, a peer learns nothing new from a voter that has moved.
  const isIntact = (id: ServerID): boolean =>
    statuses.some(
      (one) => one.id === id && one.hasData && !one.isNew && !one.emptiedVoters.includes(id),
    );
  return statuses.flatMap(({ emptiedVoters }) => emptiedVoters).filter((id) => !isIntact(id));
}

/** True if the port is open, but no node seems to serve it yet. */
export function mayBeStarting(response: StatusResponse): boolean {
  return response.kind === 'rejected' && response.mayBeStarting === true;
}

/** True if a server is known to belong to another cluster. */
export function isForeign(
  identity: ClusterIdentity,
  { clusterID, clusterName }: ClusterIdentity,
): boolean {
  if (clusterName !== identity.clusterName) return true;
  return compareClusters(identity.clusterID, clusterID) === 'other';
}

/**
 * Returns the status in a response if it belongs to this cluster. If there is no cluster ID to
 * compare, only the server expected at that address is accepted.
 */
export function ownStatusIn(
  identity: ClusterIdentity,
  { id, response }: QueriedServer,
): AdminStatus | null {
  if (response.kind !== 'status' || isForeign(identity, response.status)) return null;
  const { status } = response;
  const hasOurID = compareClusters(identity.clusterID, status.clusterID) === 'same';
  return hasOurID || [status.id, ''].includes(id) ? status : null;
}

/** Returns the statuses that belong to the queried cluster. */
export function statusesOf({ identity, servers }: StatusResponses): AdminStatus[] {
  return servers.flatMap((server) => ownStatusIn(identity, server) ?? []);
}
