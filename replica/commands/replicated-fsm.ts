import { isPromiseLike } from '../../internal/deferred.ts';
import type { Logger } from '../../internal/log/logger.ts';
import { RaftError } from '../../internal/raft-error.ts';
import type { StateItem } from '../../raft/compare/state-item.ts';
import { type Configuration, type ServerID, votersOf } from '../../raft/configuration.ts';
import { wrapError } from '../../raft/errors.ts';
import type { CheckingFSM, ConfigurationStore, FSMSnapshot } from '../../raft/ports/fsm.ts';
import { copyLog, type Log, type MaybePromise } from '../../raft/ports/log.ts';
import { copyValue } from '../../raft/typed/copy-value.ts';
import { encodeCommand, malformedCommand } from '../../raft/typed/typed-values.ts';
import { msgpackCodec } from '../../snapshot/msgpack-codec.ts';
import { ClusterClock, isTimed, type Tick, type TimedMachine } from '../time/cluster-clock.ts';
import type { CommandOutcome, MachineVersions, SessionInput } from './client-session.ts';
import { decodeEntry, isMarked, type Nothing, type SessionCommand } from './entry.ts';
import { SessionTable } from './session-table.ts';
import { captureSnapshot, restoreMachine, SnapshotReader } from './snapshot-format.ts';
import { stateItemsOfReplica } from './state-items.ts';
import { commandOf, type StateMachine, versionsOf } from './state-machine.ts';
import { type VersionList, versionIn } from './version-list.ts';
import { nameOfMachine, VersionTable, validateCode } from './version-table.ts';

/** What a {@link ReplicatedFSM} needs. */
export interface ReplicatedFSMOptions {
  readonly server: ServerID;
  /** By name; `''` for the main one. */
  readonly machines: Readonly<Record<string, StateMachine>>;
  readonly logger: Logger;
  /** True while the lock with this token is held. */
  readonly isHeld: (token: number) => boolean;
  /** A state machine has applied a command. The next one waits for the promise, if there is one. */
  readonly applied: (machine: string, command: Log, version: number) => Promise<void> | undefined;
  /** A tick has removed data that users can read. */
  readonly expired: () => void;
  /** Learns what happens to the session of this server. */
  readonly tellClient: (input: SessionInput) => void;
  /** Receives every committed configuration. */
  readonly configured: (configuration: Configuration) => void;
  /** A snapshot has replaced the state. */
  readonly restored: () => void;
  /** The versions in force have changed; the list has the machines that have had a command. */
  readonly versionsChanged: (inForce: VersionList) => void;
  /** The code of this process is too old for the state: the replica must stop. */
  readonly outdated: (error: RaftError) => void;
}

/**
 * Applies each command of a session once, and keeps several state machines beside each other. It is
 * the state machine that a replica gives to Raft.
 */
export class ReplicatedFSM implements CheckingFSM, ConfigurationStore, MachineVersions {
  /** The time by which values and leases end. */
  readonly time = new ClusterClock();
  readonly code: VersionList;
  readonly #timed: readonly TimedMachine[];
  readonly #options: ReplicatedFSMOptions;
  readonly #machines: ReadonlyMap<string, StateMachine>;
  readonly #sessions = new SessionTable();
  readonly #versions = new VersionTable(this.#sessions);
  /** The machines that have got a command or items in this process. */
  readonly #withState = new Set<string>();
  /** True from the beginning of a restore until one has succeeded. */
  #isPartial = false;

  constructor(options: ReplicatedFSMOptions) {
    this.#options = options;
    this.code = versionsOf(options.machines);
    this.#machines = new Map(Object.entries(options.machines));
    this.#timed = Object.values<object>(options.machines).filter(isTimed);
    for (const machine of this.#timed) machine.useTime(this.time);
  }

  /** True while something waits for time to pass. */
  get hasDeadlines(): boolean {
    return this.#timed.some((machine) => machine.hasDeadlines);
  }

  /** The machines that have had a command, with their versions in force. */
  get inForce(): VersionList {
    return this.#versions.used;
  }

  versionOf(machine: string): number {
    return this.#versions.of(machine);
  }

  /** The bytes of a command. Throws `ERR_INVALID_ARGUMENT` for one that its machine cannot take. */
  encode(name: string, command: unknown): Uint8Array {
    const machine = this.#machineOf(name);
    const data = encodeCommand(msgpackCodec, command);
    const own = versionIn(this.code, name);
    // The version in force may still rise to that of this code: until then the leader decides.
    if (machine.parseCommand === undefined || (own > 1 && this.versionOf(name) < own)) return data;
    try {
      commandOf(machine, data, own);
    } catch (thrown) {
      throw wrapError('ERR_INVALID_ARGUMENT', 'the state machine refuses the command', thrown);
    }
    return data;
  }

  /** Checks under the version that the sender knew: this leader may still be replaying its log. */
  checkCommand(data: Uint8Array | null): void {
    if (!isMarked(data)) {
      const text = 'expected a command of replica.apply(), got one of raft.apply()';
      throw new RaftError('ERR_INVALID_ARGUMENT', text);
    }
    const entry = decodeEntry(data);
    if (entry.kind !== 'command') return;
    const machine = this.#machineOf(entry.machine);
    const version = entry.version === 0 ? versionIn(this.code, entry.machine) : entry.version;
    if (version > versionIn(this.code, entry.machine)) {
      throw new RaftError('ERR_MACHINE_VERSION', `the leader does not have version ${version} yet`);
    }
    commandOf(machine, entry.data, version);
  }

  apply(log: Log): MaybePromise<void> {
    if (!isMarked(log.data)) {
      this.#options.logger.warn({ index: log.index }, 'ignored a command that no replica wrote');
      return;
    }
    const entry = decodeEntry(log.data);
    if (entry.kind === 'tick') return this.#tick(entry, log);
    const isOwn = entry.server === this.#options.server;
    if (entry.kind === 'open') {
      this.#sessions.open(entry);
      this.#raiseVersions();
      if (isOwn) this.#tellSession(entry.session);
    } else if (!this.#sessions.accept(entry)) {
      if (isOwn) this.#tellSession(null);
    } else if (entry.kind === 'nothing') {
      this.#accepted(entry, { kind: 'not-applied', error: null });
    } else return this.#applyCommand(entry, log);
  }

  storeConfiguration(_index: number, configuration: Configuration): void {
    this.#sessions.retainMembers(configuration);
    this.#versions.setVoters(votersOf(configuration).map(({ id }) => id));
    this.#raiseVersions();
    this.#tellSession(null);
    this.#options.configured(configuration);
  }

  /** Leaves out the machines that have had no command, so code without them can restore it. */
  snapshot(): Promise<FSMSnapshot> {
    const { voters, used: machines } = this.#versions;
    const time = this.time.snapshot();
    const header = { sessions: this.#sessions.entries(), voters, time, machines };
    return captureSnapshot(header, (name) => this.#machineOf(name));
  }

  /** The items of a snapshot, for `quorate compare`. */
  stateItemsIn(reader: AsyncIterable<Uint8Array>): AsyncIterable<StateItem> {
    return stateItemsOfReplica(reader, (name) => this.#machineOf(name));
  }

  async checkRestore(reader: AsyncIterable<Uint8Array>): Promise<void> {
    const snapshot = new SnapshotReader(reader);
    const { machines } = await snapshot.header();
    // Code that is too old for the cluster must not go on: `restore` stops the replica.
    if (validateCode(this.#options.server, this.code, machines) !== null) return;
    for (const [name, version] of machines) await snapshot.check(this.#machineOf(name), version);
    await snapshot.expectEnd();
  }

  async restore(reader: AsyncIterable<Uint8Array>): Promise<void> {
    const snapshot = new SnapshotReader(reader);
    const { sessions, voters, time, machines } = await snapshot.header();
    this.#follow(machines);
    const lacking = [...this.#withState].filter((name) => versionIn(machines, name) === 0);
    // A start tries an older snapshot after a failure. A machine that this one lacks may have got
    // items from the newer one, and would keep them if its whole state is one item.
    if (this.#isPartial && lacking.length > 0) {
      const text = `expected a snapshot with ${lacking.map(nameOfMachine).join(' and ')}`;
      throw new RaftError('ERR_MALFORMED_SNAPSHOT', `${text}, which a failed restore has changed`);
    }
    this.#isPartial = true;
    for (const [name, version] of machines) {
      this.#withState.add(name);
      await snapshot.restore(this.#machineOf(name), version);
    }
    await snapshot.expectEnd();
    // A backup may be older than the first command of a machine.
    for (const name of lacking) {
      await restoreMachine(this.#machineOf(name), noItems(), versionIn(this.code, name));
    }
    this.#isPartial = false;
    this.time.restore(time);
    this.#sessions.replace(sessions);
    this.#versions.replace(voters, machines);
    this.#tellSession(null);
    // An entry that was to open a session may be among those that the snapshot replaces.
    this.#options.tellClient({ kind: 'resend' });
    this.#options.restored();
  }

  #tick(tick: Tick, log: Log): void {
    const fromMs = this.time.timeMs;
    if (!this.time.apply(tick)) return;
    for (const [name, machine] of this.#machines) {
      // A machine without a command is in no snapshot, so a tick must not change it.
      if (!isTimed(machine) || !this.#versions.isUsed(name)) continue;
      if (machine.expire(fromMs, log)) this.#options.expired();
    }
  }

  #raiseVersions(): void {
    const raised = this.#versions.raise();
    if (raised.length === 0) return;
    this.#follow(this.inForce);
    for (const [machine, version] of raised) {
      this.#options.logger.info(
        { machine: nameOfMachine(machine), version },
        'a new version of a state machine is in force',
      );
    }
  }

  /** Reports new versions in force. Throws if this code is too old to apply anything under them. */
  #follow(inForce: VersionList): void {
    this.#options.versionsChanged(inForce);
    const error = validateCode(this.#options.server, this.code, inForce);
    if (error === null) return;
    this.#options.outdated(error);
    throw error;
  }

  /** Why a command that has its turn is not applied; `null` if it is. */
  #validate({ machine, token }: SessionCommand): RaftError | null {
    if (this.versionOf(machine) === 0) {
      const behind = this.#versions.oldest(machine)?.server;
      const text = `${behind} does not have ${nameOfMachine(machine)} yet`;
      return new RaftError('ERR_UNKNOWN_MACHINE', `${text}: update or remove it`);
    }
    if (token === null || this.#options.isHeld(token)) return null;
    return new RaftError('ERR_LOCK_LOST', `the lock with the token ${token} is no longer held`);
  }

  #applyCommand(entry: SessionCommand, entryLog: Log): MaybePromise<void> {
    const { machine: name, data } = entry;
    const refusal = this.#validate(entry);
    if (refusal !== null) return this.#accepted(entry, { kind: 'not-applied', error: refusal });
    if (!this.#versions.isUsed(name)) {
      this.#versions.use(name);
      this.#follow(this.inForce);
    }
    const [machine, version] = [this.#machineOf(name), this.versionOf(name)];
    let command: unknown;
    try {
      command = commandOf(machine, data, version);
    } catch (thrown) {
      // The leader accepted it under the same version, so the two have different code.
      if (version === entry.version) throw malformedCommand(entryLog.index, data, thrown);
      const failure = `version ${version} came into force, and refuses the command`;
      const error = wrapError('ERR_INVALID_COMMAND', failure, thrown);
      return this.#accepted(entry, { kind: 'not-applied', error });
    }
    const log = { ...entryLog, data };
    const applied = (result: unknown): MaybePromise<void> => {
      const response = entry.server === this.#options.server ? copyValue(result) : undefined;
      const tell = (): void => this.#accepted(entry, { kind: 'applied', response });
      const stored = this.#options.applied(name, log, version);
      return stored === undefined ? tell() : stored.then(tell);
    };
    this.#withState.add(name);
    const result = machine.apply(command, copyLog(log), version);
    return isPromiseLike(result) ? Promise.resolve(result).then(applied) : applied(result);
  }

  #accepted(entry: SessionCommand | Nothing, outcome: CommandOutcome): void {
    if (entry.server !== this.#options.server) return;
    this.#options.tellClient({ kind: 'accepted', entry, outcome });
  }

  #tellSession(opened: string | null): void {
    const session = this.#sessions.get(this.#options.server);
    this.#options.tellClient({ kind: 'session', session: session && { ...session }, opened });
  }

  #machineOf(name: string): StateMachine {
    const machine = this.#machines.get(name);
    if (machine !== undefined) return machine;
    const text = `${this.#options.server} does not have ${nameOfMachine(name)} yet`;
    throw new RaftError('ERR_UNKNOWN_MACHINE', `${text}: update or remove it`);
  }
}

async function* noItems(): AsyncGenerator<never> {}
