import type { ServerID } from '../../../raft/configuration.ts';
import type { StateMachine } from '../../../replica/commands/replicated-fsm.ts';
import type { ReplicaRunner } from '../../../replica/runner.ts';
import type { SimProcess } from '../../../testing/sim/world/scheduler.ts';

/** A replica with a process. */
export interface RunningReplica {
  readonly id: ServerID;
  readonly process: SimProcess;
  readonly node: ReplicaRunner;
  /** Its state machines by name. */
  readonly machines: Readonly<Record<string, StateMachine>>;
}

/** Clients on all replicas, which remember what they were told. Called inside the processes. */
export interface ReplicaClients {
  /** A replica has opened, in a new process. */
  opened?(replica: RunningReplica): void;
  /**
   * A backup replaces the state, or has done so: what was written before may be gone. Called at the
   * beginning and at the end.
   */
  restored?(): void;
  /** One of the clients does something. */
  act(replica: RunningReplica): void;
  /** Says what was wrong, when everything is quiet and all replicas have applied the same. */
  judge(replicas: readonly RunningReplica[]): readonly string[];
}
