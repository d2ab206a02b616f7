/** The protocol between the CLI and the dashboard in the browser. */
import type { Diagnosis } from '../../admin/diagnosis/diagnosis-types.ts';

/** The request header that carries the access token. */
export const TOKEN_HEADER = 'x-quorate-token';
/** How often the CLI polls the cluster, and the browser polls the CLI. */
export const POLL_INTERVAL_MS = 1000;
/** The history length: 15 minutes. */
export const MAX_SAMPLES = 900;

/** A sample of one server. Unknown values are `null`. */
interface ServerSample {
  readonly id: string;
  readonly isWorking: boolean | null;
  /** The number of committed entries not yet applied. */
  readonly lag: number | null;
  readonly eventLoopDelayMs: number | null;
}

/** A sample of the cluster. */
export interface Sample {
  /** A sequence number, starting at 1. */
  readonly serial: number;
  readonly timeMs: number;
  /** The leader's ID; empty if there is no leader. */
  readonly leader: string;
  readonly term: number;
  readonly writesPerSecond: number | null;
  readonly commitLatencyMs: number | null;
  readonly servers: readonly ServerSample[];
}

/** A lock that is held. */
export interface LockRow {
  readonly name: string;
  readonly holders: readonly string[];
  readonly waiters: readonly string[];
}

/** A possibly truncated list of locks, or the error from fetching it. */
export type Locks =
  { readonly rows: readonly LockRow[]; readonly hasMore: boolean } | { readonly error: string };

/** The response to `GET /view?after=SERIAL`. */
export interface View {
  readonly diagnosis: Diagnosis;
  /** The samples after the requested serial. */
  readonly samples: readonly Sample[];
  /** `null` for Raft nodes, which have no locks. */
  readonly locks: Locks | null;
  readonly allowsChanges: boolean;
}

/** The query of `POST /change`. It identifies the cluster and membership that the operator saw. */
export interface Change {
  readonly kind: 'transfer' | 'snapshot' | 'remove';
  readonly id: string;
  readonly clusterID: string;
  readonly configurationIndex: number;
}
