import type { ServerAddress, ServerID } from '../../raft/configuration.ts';
import type { IdentityAnswer } from './founding.ts';
import type { Rumours } from './gossip-founders.ts';

/** Where a replica is on its way into its cluster. */
export type Phase =
  /** Its data is damaged. It asks the leader to remove it. */
  | 'damaged'
  /** It is removed, and moves the damaged data aside. */
  | 'clearing'
  /** It is empty and may found a cluster. It asks its peers whether there is one. */
  | 'meeting'
  /** It is empty and never founds. It asks the leader to remove a former member with its id. */
  | 'resigning'
  /** Its node starts. */
  | 'starting'
  /** Its node runs. It asks the leader to add it. */
  | 'joining'
  /** It is a member, and applies what it has missed. */
  | 'catchingUp'
  | 'ready'
  /** It was ready and has no leader, so it may have been removed. It asks to be added. */
  | 'rejoining'
  /** It leaves or stops, and does nothing more about its membership. */
  | 'ending';

/** What is fixed when a replica starts. */
export interface PhaseSettings {
  readonly id: ServerID;
  /** The random name of this process. */
  readonly process: string;
  /** The name of its cluster; '' for none. */
  readonly cluster: string;
  /** False if it must count for no majority. */
  readonly isVoter: boolean;
  /** All replicas, with this one. */
  readonly peers: ReadonlyMap<ServerID, ServerAddress>;
  /** Replicas whose cluster this one joins; `null` if it may found one. */
  readonly join: readonly ServerAddress[] | null;
  /** See `Discovery.expect`; `null` without gossip. */
  readonly expect: number | null;
  /** There is data of a cluster on the disk. */
  readonly hasData: boolean;
  /** See `Introduction.backupSource`. */
  readonly backupSource: string;
  /** What is wrong with its data, and what could still be read of its cluster; or `null`. */
  readonly damage: {
    readonly error: Error;
    readonly members: readonly ServerAddress[];
    readonly clusterID: string;
  } | null;
  /** An earlier start has moved damaged data aside. */
  readonly wasDamaged: boolean;
}

/** What the running node knows. */
export interface NodeView {
  /** '' if it knows none. */
  readonly leader: ServerAddress;
  readonly clusterID: string;
  readonly members: readonly ServerAddress[];
  readonly voters: number;
  /** It has an entry or a snapshot. */
  readonly hasLog: boolean;
}

/** What a step reads beside its input. */
export interface View {
  /** `null` until the node has started. */
  readonly node: NodeView | null;
  /** `null` without gossip. */
  readonly rumours: Rumours | null;
}

/** The answers of one round of questions. */
export type Answers = ReadonlyMap<ServerAddress, IdentityAnswer>;

/** What has happened. */
export type PhaseInput =
  /** The replica has opened, or a `pause` is over. */
  | { readonly kind: 'round' }
  | { readonly kind: 'answered'; readonly answers: Answers }
  /** The leader has done what `askLeader` asked for, unless there is an error. */
  | { readonly kind: 'decided'; readonly error: Error | null }
  | { readonly kind: 'cleared' }
  | { readonly kind: 'started' }
  /** `lacks` is what else must happen before the replica is ready; `null` for nothing. */
  | { readonly kind: 'caughtUp'; readonly lacks: string | null }
  /** A configuration is committed. */
  | { readonly kind: 'configured'; readonly isMember: boolean }
  | { readonly kind: 'end' };

/** What the runner has to do. Each of the first six ends with one input. */
export type PhaseEffect =
  | { readonly kind: 'pause'; readonly ms: number }
  | { readonly kind: 'identify'; readonly addresses: readonly ServerAddress[] }
  /** Asks to be added or, before the node runs, to be removed. */
  | { readonly kind: 'askLeader'; readonly leader: ServerAddress; readonly isRunning: boolean }
  | { readonly kind: 'clear' }
  /** Starts the node, and founds a cluster of `founders` before, unless `null`. */
  | { readonly kind: 'start'; readonly founders: ReadonlyMap<ServerID, ServerAddress> | null }
  | { readonly kind: 'catchUp'; readonly afterMs: number }
  | { readonly kind: 'ready' }
  | { readonly kind: 'stop'; readonly error: Error }
  | {
      readonly kind: 'log';
      readonly level: 'info' | 'warn';
      readonly fields: Readonly<Record<string, unknown>>;
      readonly message: string;
    };
