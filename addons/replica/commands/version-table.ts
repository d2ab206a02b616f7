import type { Configuration, ServerID } from '../../../index.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { votersOf } from '../../../raft/internal.ts';
import type { SessionTable } from './session-table.ts';
import { type VersionList, versionIn } from './version-list.ts';

/**
 * Tracks the active version of each state machine. The table is replicated state, so every replica
 * computes the same versions regardless of the code it runs.
 *
 * A process announces its supported versions when it opens its session; a missing machine counts as
 * version 0. Until a machine's first command, its active version is the lowest announced by any
 * voter. After that, state depends on the version, so it never decreases.
 */
export class VersionTable {
  readonly #sessions: Pick<SessionTable, 'get' | 'entries'>;
  #voters: readonly ServerID[] = [];
  /** The active version of each machine that has applied a command. */
  #active = new Map<string, number>();

  constructor(sessions: Pick<SessionTable, 'get' | 'entries'>) {
    this.#sessions = sessions;
  }

  /** The voters in the last applied configuration. */
  get voters(): readonly ServerID[] {
    return this.#voters;
  }

  /** The active version of each machine that has applied a command. */
  get activeVersions(): VersionList {
    return [...this.#active];
  }

  /** Returns the active version, or 0 if the machine cannot accept commands yet. */
  of(machine: string): number {
    return this.#active.get(machine) ?? this.oldest(machine)?.version ?? 0;
  }

  /**
   * Returns the voter that announced the lowest version of a machine. Voters without a session are
   * ignored; otherwise an initial voter that fails before opening one would block the first command
   * forever.
   */
  oldest(machine: string): { readonly server: ServerID; readonly version: number } | undefined {
    const all = this.#sessions.entries();
    const voters = all.filter(([server]) => this.#voters.includes(server));
    // A non-voter's command may reach the log before any voter has opened its session.
    return (voters.length > 0 ? voters : all)
      .map(([server, { machines }]) => ({ server, version: versionIn(machines, machine) }))
      .sort((a, b) => a.version - b.version)[0];
  }

  /** Returns true if the machine has applied a command. */
  isUsed(machine: string): boolean {
    return this.#active.has(machine);
  }

  /** Sets a machine's active version when it receives its first command. */
  markUsed(machine: string): void {
    this.#active.set(machine, this.of(machine));
  }

  /** Applies a configuration. */
  configure(configuration: Configuration): void {
    this.#voters = votersOf(configuration).map(({ id }) => id);
  }

  /** Raises each version for which all voters announced newer code. Returns the raised versions. */
  raise(): VersionList {
    if (this.#voters.some((voter) => this.#sessions.get(voter) === undefined)) return [];
    const raised: [string, number][] = [];
    for (const [machine, active] of this.#active) {
      const version = this.oldest(machine)?.version ?? 0;
      if (version <= active) continue;
      this.#active.set(machine, version);
      raised.push([machine, version]);
    }
    return raised;
  }

  /** Restores the table from a snapshot. */
  replace(voters: readonly ServerID[], active: VersionList): void {
    this.#voters = voters;
    this.#active = new Map(active);
  }
}

/** Describes a state machine for errors and log messages. */
export function describeMachine(machine: string): string {
  return machine === '' ? 'the main state machine' : `the state machine ${JSON.stringify(machine)}`;
}

/** Returns an error if the server's code does not support the active versions, else `null`. */
export function outdatedCodeError(
  server: ServerID,
  supported: VersionList,
  active: VersionList,
): RaftError | null {
  for (const [machine, version] of active) {
    const own = versionIn(supported, machine);
    if (own >= version) continue;
    const name = describeMachine(machine);
    if (own === 0) {
      const text = `${server} lacks ${name}, which the cluster uses`;
      return new RaftError('ERR_UNKNOWN_MACHINE', `${text}: start it with that machine`);
    }
    const text = `${server} has version ${own} of ${name}, but version ${version} is active`;
    return new RaftError('ERR_MACHINE_VERSION', `${text}: start it with newer code`);
  }
  return null;
}
