import { RaftError } from '../../internal/raft-error.ts';
import type { ServerID } from '../../raft/configuration.ts';
import type { Databases } from '../../raft/durable/database.ts';
import type { FSMSnapshot } from '../../raft/ports/fsm.ts';
import type { ClusterClock } from '../time/cluster-clock.ts';
import type { MachineSet } from './machine-set.ts';
import type { SessionTable } from './session-table.ts';
import {
  captureSnapshot,
  giveItems,
  listedIn,
  SnapshotCopy,
  type SnapshotHeader,
  SnapshotReader,
} from './snapshot-format.ts';
import { type VersionList, versionIn } from './version-list.ts';
import { nameOfMachine, type VersionTable, whyTooOld } from './version-table.ts';

type Chunks = AsyncIterable<Uint8Array>;

/** The replicated state of a replica. */
export interface ReplicatedState {
  readonly server: ServerID;
  readonly machines: MachineSet;
  readonly sessions: SessionTable;
  readonly versions: VersionTable;
  readonly time: ClusterClock;
  /** Gets the versions of a snapshot before anything changes. Throws if the code is too old. */
  readonly activate: (active: VersionList) => void;
  /** Stops the replica, and throws. */
  readonly refuse: (error: RaftError) => never;
  /** All of the state is that of the snapshot, also the databases. */
  readonly replaced: () => void;
}

/** Takes and restores the snapshots of a replica, and the part in memory of its checkpoints. */
export class ReplicaSnapshots {
  /** `null` if all state machines are in memory. */
  readonly databases: Databases | null;
  readonly #state: ReplicatedState;
  /** True from the beginning of a restore until one has succeeded. */
  #isPartial = false;

  constructor(state: ReplicatedState) {
    this.#state = state;
    const all = state.machines.all.flatMap(({ database }) => database ?? []);
    const databases: Databases = {
      all,
      snapshot: () => captureSnapshot(this.#header(), state.machines),
      stage: (reader) => this.#stage(reader),
      swapped: state.replaced,
    };
    this.databases = all.length > 0 ? databases : null;
  }

  /** The state in memory. */
  take(): Promise<FSMSnapshot> {
    const header = this.#header();
    const { machines } = this.#state;
    if (this.databases === null) return captureSnapshot(header, machines);
    return captureSnapshot({ ...header, durable: this.#durableIn(header) }, machines);
  }

  /** Rejects for a full snapshot that a state machine could not read. */
  async check(reader: Chunks): Promise<void> {
    const snapshot = new SnapshotReader(reader);
    const header = await snapshot.header();
    if (this.#isTooOldFor(header)) return;
    for (const [name, version] of header.machines) {
      await snapshot.check(this.#state.machines.get(name).machine, version);
    }
    await snapshot.expectEnd();
  }

  /** Replaces the state in memory. */
  async restore(reader: Chunks): Promise<void> {
    const { machines, sessions, versions, time, activate, replaced } = this.#state;
    const snapshot = new SnapshotReader(reader);
    const header = await snapshot.header();
    activate(header.machines);
    this.#expectSameKinds(header);
    const lacking = [...machines.withState].filter(
      (name) => versionIn(header.machines, name) === 0 && machines.get(name).database === null,
    );
    // A start tries an older snapshot after a failure. A machine that this one lacks may have got
    // items from the newer one, and would keep them if its whole state is one item.
    if (this.#isPartial && lacking.length > 0) {
      const text = `expected a snapshot with ${lacking.map(nameOfMachine).join(' and ')}`;
      throw new RaftError('ERR_MALFORMED_SNAPSHOT', `${text}, which a failed restore has changed`);
    }
    this.#isPartial = true;
    for (const [name, version] of listedIn(header)) {
      machines.withState.add(name);
      await snapshot.give(machines.get(name).machine, version);
    }
    await snapshot.expectEnd();
    for (const name of lacking) await this.#giveNoItems(name);
    this.#isPartial = false;
    time.restore(header.time);
    sessions.replace(header.sessions);
    versions.replace(header.voters, header.machines);
    // The next holder of a lock must not run while the databases are the old ones.
    if (header.isStaged !== true) replaced();
  }

  async #stage(reader: Chunks): Promise<readonly Uint8Array[]> {
    const { machines } = this.#state;
    const snapshot = new SnapshotReader(reader);
    const header = await snapshot.header();
    const inMemory = new SnapshotCopy();
    await inMemory.add([{ ...header, durable: this.#durableIn(header), isStaged: true }]);
    if (this.#isTooOldFor(header)) return inMemory.chunks;
    for (const [name, version] of header.machines) {
      const { machine, database } = machines.get(name);
      if (database === null) await inMemory.add(snapshot.checked(machine, version));
      else await snapshot.give(machine, version);
    }
    await snapshot.expectEnd();
    for (const { name, database } of machines.all) {
      if (database !== null && versionIn(header.machines, name) === 0)
        await this.#giveNoItems(name);
    }
    return inMemory.chunks;
  }

  /** Leaves out the machines that have had no command, so code without them can restore it. */
  #header(): SnapshotHeader {
    const { sessions, versions, time } = this.#state;
    const { voters, activeVersions: machines } = versions;
    return { sessions: sessions.entries(), voters, time: time.snapshot(), machines };
  }

  #durableIn(header: SnapshotHeader): string[] {
    const durable = this.#state.machines.all.filter(({ database }) => database !== null);
    return durable.map(({ name }) => name).filter((name) => versionIn(header.machines, name) > 0);
  }

  /** Such code must not refuse the snapshot and go on: `restore` stops the replica. */
  #isTooOldFor({ machines: active }: SnapshotHeader): boolean {
    return whyTooOld(this.#state.server, this.#state.machines.supportedVersions, active) !== null;
  }

  /** A snapshot may be older than the first command of a machine. */
  #giveNoItems(name: string): Promise<void> {
    const { machines } = this.#state;
    return giveItems(machines.get(name).machine, noItems(), versionIn(machines.supportedVersions, name));
  }

  /** A checkpoint has the items of the machines that were in memory, and of no other. */
  #expectSameKinds({ machines: used, durable = [] }: SnapshotHeader): void {
    for (const [name] of used) {
      const wasDurable = durable.includes(name);
      if (wasDurable === (this.#state.machines.get(name).database !== null)) continue;
      const [before, now] = wasDurable ? ['on disk', 'in memory'] : ['in memory', 'on disk'];
      const error = new RaftError(
        'ERR_STARTUP',
        `expected ${nameOfMachine(name)} ${before}, as in the last checkpoint, got one ${now}: ` +
          'to change it, delete the data directory and all databases of this replica, which ' +
          'then gets everything from the others',
      );
      this.#state.refuse(error);
    }
  }
}

async function* noItems(): AsyncGenerator<never> {}
