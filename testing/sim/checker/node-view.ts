import type { ServerAddress, ServerID } from '../../../raft/configuration.ts';
import type { RaftNode } from '../../../raft/node.ts';
import type { SimDisk } from '../disk/disk.ts';
import type { Tuning } from '../world/profile.ts';

/** The Raft getters available to invariants. */
type RaftView = Pick<
  RaftNode,
  | 'state'
  | 'currentTerm'
  | 'commitIndex'
  | 'lastIndex'
  | 'appliedIndex'
  | 'getConfiguration'
  | 'leader'
  | 'stats'
  | 'status'
>;

/** The read-only view of a node available to invariants. */
export interface NodeView {
  /** The server ID. */
  readonly id: ServerID;
  /** The network address. */
  readonly address: ServerAddress;
  /** The disk holding the log and snapshots. */
  readonly disk: SimDisk;
  /** The disk holding the term and vote; may be the same as `disk`. */
  readonly stableDisk: SimDisk;
  /** `null` while the process is down or starting. */
  readonly raft: RaftView | null;
  /** The last leader contact reported by the node, in virtual time; `null` if none. */
  readonly lastContactMs: number | null;
  /** When the process last resumed from a pause, in virtual time; 0 if never. */
  readonly resumedMs: number;
  /** True while its state machine restores a snapshot. */
  readonly isRestoring: boolean;
  /** True if its sinks are not readable or its FSM is durable, so a snapshot is stored first. */
  readonly storesBeforeRestoring: boolean;
  /** The node's `Config.restoreGracePeriod`. */
  readonly restoreGraceMs: number;
  /** The node's settings. */
  readonly profile: Tuning;
}
