import type { ServerAddress, ServerID } from '../../../index.ts';

/** Overall cluster health. */
export type Health = 'HEALTHY' | 'AT RISK' | 'DOWN' | 'UNKNOWN';

/** One server's row in the status table. Unknown values are `null`. */
export interface ServerRow {
  readonly id: ServerID;
  readonly address: ServerAddress;
  /** In capitals if something is wrong: "leader", "follower", "nonvoter", "DOWN", "EMPTY". */
  readonly role: string;
  readonly isVoter: boolean | null;
  /** True if it is running with its data and, as a voter, would count toward the quorum. */
  readonly isWorking: boolean | null;
  /** True if calls on this replica currently complete; `null` for a Raft node. */
  readonly isServing: boolean | null;
  /** True if it has no admin API: a Go server, or a node without `serveAdmin`. */
  readonly isRaftOnly: boolean | null;
  readonly lastIndex: number | null;
  readonly fsmIndex: number | null;
  /** Milliseconds since the leader last heard from it. */
  readonly sinceLastContactMs: number | null;
  readonly eventLoopDelayMs: number | null;
  readonly diskFreeBytes: number | null;
  readonly certificateExpiryMs: number | null;
  readonly certificateWarningMs: number | null;
}

/** The versions of one state machine across the replicas. */
export interface MachineRow {
  /** Empty for the main state machine. */
  readonly name: string;
  /** 0 until the state machine accepts commands. */
  readonly activeVersion: number;
  /** The version each running replica supports; 0 if it does not have this state machine. */
  readonly code: readonly { readonly id: ServerID; readonly version: number }[];
}

/** An operation that a step asks the operator to perform on its servers. */
export type Action =
  /** Check each server's connection to the network. */
  | 'check-network'
  /** Check the links between the servers. */
  | 'check-links'
  /** Find the cause in the server's log or data directory, and fix it. */
  | 'inspect'
  | 'start'
  | 'start-with-data'
  /** Remove the server from the cluster if it is permanently lost. */
  | 'remove'
  | 'reset'
  /** Reset the servers whose data predates a recovery or restore. */
  | 'reset-old-data'
  /** Recover the first server, and reset the others. */
  | 'recover'
  /** Follow the runbook for quorum loss, with this server as the survivor. */
  | 'follow-runbook';

/** Advice with a machine-readable meaning. The simulator follows it to check that it works. */
export interface Step {
  readonly text: string;
  /** A procedure to follow in order. `text` then holds its precondition and warnings. */
  readonly substeps?: readonly string[];
  readonly actions: readonly Action[];
  /** Empty for the expected voters that have not joined, if their IDs are unknown. */
  readonly servers: readonly ServerID[];
}

/** One piece of advice. It has no actions if only a person can follow it. */
export type Advice = Step | string;

/** A problem or an informational note. */
export interface Finding {
  /** A stable, machine-readable code, such as `server-down`. */
  readonly code: string;
  /** The affected server; empty for a cluster-wide finding. */
  readonly id: ServerID;
  /** One sentence. */
  readonly cause: string;
  /** What to do, step by step. */
  readonly advice: readonly Advice[];
}

/** A finding without the server ID. */
export type Problem = Omit<Finding, 'id'>;

/** A cluster diagnosis for the on-call engineer. */
export interface Diagnosis {
  readonly health: Health;
  /** Write availability and failure tolerance, in one or two sentences. */
  readonly summary: string;
  readonly timeMs: number;
  readonly clusterID: string;
  readonly clusterName: string;
  /** Empty if there is none. */
  readonly leader: ServerID;
  readonly term: number;
  /** 0 if it is unknown. */
  readonly commitIndex: number;
  readonly configurationIndex: number;
  readonly commitLatencyMs: number | null;
  /** How many more voters may fail; `null` if it is not known. */
  readonly failureTolerance: number | null;
  readonly servers: readonly ServerRow[];
  readonly machines: readonly MachineRow[];
  /** The leader's count of diskless workers; `null` if unknown. Rows and findings omit them. */
  readonly disklessWorkers: number | null;
  /** Problems that need operator action. */
  readonly findings: readonly Finding[];
  /** Conditions that are over or will resolve automatically. */
  readonly notes: readonly Finding[];
}
