import { RaftError } from '../../internal/raft-error.ts';
import type { ServerID } from '../../raft/configuration.ts';
import { Database } from '../../raft/durable/database.ts';
import type { DurableMachine } from '../../raft/typed/durable-machine.ts';
import {
  type AnyMachine,
  isDurableMachine,
  type StateMachine,
  versionsOf,
} from './state-machine.ts';
import type { VersionList } from './version-list.ts';
import { nameOfMachine } from './version-table.ts';

/** A state machine of a replica; a durable one with its database. */
export type NamedMachine = { readonly name: string } & (
  | { readonly machine: StateMachine; readonly database: null }
  | { readonly machine: DurableMachine; readonly database: Database }
);

/** The state machines that the code of this process has. */
export class MachineSet {
  readonly all: readonly NamedMachine[];
  readonly supportedVersions: VersionList;
  /** The machines that have got a command or items in this process. */
  readonly withState = new Set<string>();
  readonly #server: ServerID;
  readonly #byName: ReadonlyMap<string, NamedMachine>;

  constructor(server: ServerID, machines: Readonly<Record<string, AnyMachine>>) {
    this.#server = server;
    this.supportedVersions = versionsOf(machines);
    this.all = Object.entries(machines).map(([name, machine]) =>
      isDurableMachine(machine)
        ? { name, machine, database: new Database(name, machine) }
        : { name, machine, database: null },
    );
    this.#byName = new Map(this.all.map((named) => [named.name, named]));
  }

  /** Throws `ERR_UNKNOWN_MACHINE`. */
  get(name: string): NamedMachine {
    const named = this.#byName.get(name);
    if (named !== undefined) return named;
    const text = `${this.#server} does not have ${nameOfMachine(name)} yet`;
    throw new RaftError('ERR_UNKNOWN_MACHINE', `${text}: update or remove it`);
  }
}
