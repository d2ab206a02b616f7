import { isPromiseLike } from '../../internal/deferred.ts';
import type { Logger } from '../../internal/log/logger.ts';
import { RaftError } from '../../internal/raft-error.ts';
import type { Configuration, ServerID } from '../../raft/configuration.ts';
import { wrapError } from '../../raft/errors.ts';
import type { CheckingFSM, ConfigurationStore, FSMSnapshot } from '../../raft/ports/fsm.ts';
import type { Log, MaybePromise } from '../../raft/ports/log.ts';
import { framesOf } from '../../raft/typed/item-frames.ts';
import { restoreItems, type SnapshotItems } from '../../raft/typed/snapshot-items.ts';
import { TypedFSM, type TypedStateMachine } from '../../raft/typed/typed-fsm.ts';
import { msgpackCodec } from '../../snapshot/msgpack-codec.ts';
import {
  type ClockItem,
  ClusterClock,
  isTimed,
  type Tick,
  type TimedMachine,
} from '../time/cluster-clock.ts';
import type { CommandOutcome, SessionInput } from './client-session.ts';
import { decodeEntry, isMarked, type Nothing, type SessionCommand } from './entry.ts';
import { type Session, SessionTable } from './session-table.ts';

/** Any state machine; what its commands are is known only to itself and its callers. */
export type StateMachine = TypedStateMachine<unknown, unknown, unknown>;

/** What a {@link ReplicatedFSM} needs. */
export interface ReplicatedFSMOptions {
  readonly server: ServerID;
  /** By name; `''` for the main one. */
  readonly machines: Readonly<Record<string, StateMachine>>;
  readonly logger: Logger;
  /** True while the lock with this token is held. */
  readonly isHeld: (token: number) => boolean;
  /** A state machine has applied a command. The next one waits for the promise, if there is one. */
  readonly applied: (machine: string, command: Log) => Promise<void> | undefined;
  /** A tick has removed data that users can read. */
  readonly expired: () => void;
  /** Learns what happens to the session of this server. */
  readonly tellClient: (input: SessionInput) => void;
  /** Receives every committed configuration. */
  readonly configured: (configuration: Configuration) => void;
  /** Learns which servers have a session in a state that was restored. */
  readonly restored: (servers: readonly ServerID[]) => void;
}

/** The first item of a snapshot. */
interface SnapshotHeader {
  readonly sessions: readonly [ServerID, Session][];
  readonly time: ClockItem;
  /** The state machines whose items follow, in this order. */
  readonly machines: readonly string[];
}

/** An item of a state machine, with the place of its name in the header. */
type SnapshotItem = readonly [place: number, item: unknown];

const format = framesOf(msgpackCodec);

/**
 * Applies each command of a session once, and keeps several state machines beside each other. It is
 * the state machine that a replica gives to Raft.
 */
export class ReplicatedFSM implements CheckingFSM, ConfigurationStore {
  /** The time by which values and leases end. */
  readonly time = new ClusterClock();
  readonly #timed: readonly TimedMachine[];
  readonly #options: ReplicatedFSMOptions;
  readonly #machines: ReadonlyMap<string, TypedFSM<unknown, unknown>>;
  readonly #sessions = new SessionTable();

  constructor(options: ReplicatedFSMOptions) {
    this.#options = options;
    this.#machines = new Map(
      Object.entries(options.machines).map(([name, machine]) => [
        name,
        new TypedFSM(machine, msgpackCodec),
      ]),
    );
    this.#timed = Object.values<object>(options.machines).filter(isTimed);
    for (const machine of this.#timed) machine.useTime(this.time);
  }

  /** True while something waits for time to pass. */
  get hasDeadlines(): boolean {
    return this.#timed.some((machine) => machine.hasDeadlines);
  }

  /** The bytes of a command. Throws `ERR_INVALID_ARGUMENT` for one that its machine cannot take. */
  encode(name: string, command: unknown): Uint8Array {
    const machine = this.#machineOf(name);
    const data = machine.encode(command);
    try {
      if (this.#given(name).parseCommand !== undefined) machine.checkCommand(data);
    } catch (thrown) {
      throw wrapError('ERR_INVALID_ARGUMENT', 'the state machine refuses the command', thrown);
    }
    return data;
  }

  checkCommand(data: Uint8Array | null): void {
    if (!isMarked(data)) {
      const text = 'expected a command of replica.apply(), got one of raft.apply()';
      throw new RaftError('ERR_INVALID_ARGUMENT', text);
    }
    const entry = decodeEntry(data);
    if (entry.kind === 'command') this.#machineOf(entry.machine).checkCommand(entry.data);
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
      if (isOwn) this.#tellSession(entry.session);
    } else if (!this.#sessions.accept(entry)) {
      if (isOwn) this.#tellSession(null);
    } else if (entry.kind === 'nothing') {
      this.#accepted(entry, { kind: 'not-applied', error: null });
    } else return this.#applyCommand(entry, log);
  }

  storeConfiguration(_index: number, configuration: Configuration): void {
    this.#sessions.retainMembers(configuration);
    this.#tellSession(null);
    this.#options.configured(configuration);
  }

  async snapshot(): Promise<FSMSnapshot> {
    const names = [...this.#machines.keys()];
    const [sessions, time] = [this.#sessions.entries(), this.time.snapshot()];
    const header: SnapshotHeader = { sessions, time, machines: names };
    const parts: SnapshotItems<unknown>[] = [];
    const release = (): void => {
      for (const part of parts.splice(0)) part.release?.();
    };
    try {
      for (const name of names) parts.push(await this.#given(name).snapshot());
    } catch (error) {
      release();
      throw error;
    }
    return { persist: (sink) => format.write(sink, itemsOf(header, [...parts])), release };
  }

  async restore(reader: AsyncIterable<Uint8Array>): Promise<void> {
    const items = new ItemReader(format.read(reader));
    const { sessions, time, machines } = await items.header();
    const unknown = machines.find((name) => !this.#machines.has(name));
    if (unknown !== undefined) throw missingMachine(unknown);
    const others = [...this.#machines.keys()].filter((name) => !machines.includes(name));
    for (const [place, name] of [...machines, ...others].entries()) {
      const machine = this.#given(name);
      const parse = (item: unknown) => (machine.parseItem ? machine.parseItem(item) : item);
      await restoreItems(items.of(place), parse, (parsed) => machine.restore(parsed));
      await items.skip(place);
    }
    this.time.restore(time);
    this.#sessions.replace(sessions);
    this.#tellSession(null);
    // An entry that was to open a session may be among those that the snapshot replaces.
    this.#options.tellClient({ kind: 'resend' });
    this.#options.restored(sessions.map(([server]) => server));
  }

  #tick(tick: Tick, log: Log): void {
    const fromMs = this.time.timeMs;
    if (!this.time.apply(tick)) return;
    for (const machine of this.#timed) if (machine.expire(fromMs, log)) this.#options.expired();
  }

  /** Why a command that has its turn is not applied; `null` if it is. */
  #validate({ machine, token }: SessionCommand): RaftError | null {
    const behind = this.#sessions.serverWithout(machine);
    if (behind !== null) {
      const text = `${behind} does not have the state machine ${JSON.stringify(machine)} yet`;
      return new RaftError('ERR_UNKNOWN_MACHINE', `${text}: update or remove it`);
    }
    if (token === null || this.#options.isHeld(token)) return null;
    return new RaftError('ERR_LOCK_LOST', `the lock with the token ${token} is no longer held`);
  }

  #applyCommand(entry: SessionCommand, log: Log): MaybePromise<void> {
    const { machine: name, data } = entry;
    const error = this.#validate(entry);
    if (error !== null) return this.#accepted(entry, { kind: 'not-applied', error });
    const command = { ...log, data };
    const applied = (response: unknown): MaybePromise<void> => {
      const tell = (): void => this.#accepted(entry, { kind: 'applied', response });
      const stored = this.#options.applied(name, command);
      return stored === undefined ? tell() : stored.then(tell);
    };
    const response = this.#machineOf(name).apply(command);
    if (isPromiseLike(response)) return Promise.resolve(response).then(applied);
    return applied(response);
  }

  #accepted(entry: SessionCommand | Nothing, outcome: CommandOutcome): void {
    if (entry.server !== this.#options.server) return;
    this.#options.tellClient({ kind: 'accepted', entry, outcome });
  }

  #tellSession(opened: string | null): void {
    const session = this.#sessions.get(this.#options.server);
    this.#options.tellClient({ kind: 'session', session: session && { ...session }, opened });
  }

  #machineOf(name: string): TypedFSM<unknown, unknown> {
    const machine = this.#machines.get(name);
    if (machine === undefined) throw missingMachine(name);
    return machine;
  }

  #given(name: string): StateMachine {
    const machine = this.#options.machines[name];
    if (machine === undefined) throw missingMachine(name);
    return machine;
  }
}

function missingMachine(name: string): RaftError {
  const text = `expected the state machine ${JSON.stringify(name)}, which other replicas have`;
  return new RaftError('ERR_UNKNOWN_MACHINE', `${text}: start this one with the same machines`);
}

async function* itemsOf(
  header: SnapshotHeader,
  parts: readonly SnapshotItems<unknown>[],
): AsyncGenerator<SnapshotHeader | SnapshotItem, void> {
  yield header;
  for (const [place, part] of parts.entries()) {
    for await (const item of part) yield [place, item];
  }
}

/** Gives the items of a snapshot to the state machines that wrote them, one after the other. */
class ItemReader {
  readonly #items: AsyncIterator<unknown>;
  #next: SnapshotItem | null = null;

  constructor(items: AsyncIterable<unknown>) {
    this.#items = items[Symbol.asyncIterator]();
  }

  async header(): Promise<SnapshotHeader> {
    const { value } = await this.#items.next();
    const { sessions, time, machines }: Partial<SnapshotHeader> = Object(value);
    if (!Array.isArray(sessions) || !Array.isArray(machines) || !time) throw malformedSnapshot();
    await this.#advance();
    return { sessions, time, machines };
  }

  /** The items of the state machine at `place`. */
  async *of(place: number): AsyncGenerator<unknown, undefined> {
    while (this.#next?.[0] === place) {
      yield this.#next[1];
      await this.#advance();
    }
  }

  /** Passes over what a state machine did not read. */
  async skip(place: number): Promise<void> {
    while (this.#next?.[0] === place) await this.#advance();
  }

  async #advance(): Promise<void> {
    const next = await this.#items.next();
    if (next.done === true) this.#next = null;
    else if (isItem(next.value)) this.#next = next.value;
    else throw malformedSnapshot();
  }
}

function isItem(value: unknown): value is SnapshotItem {
  return Array.isArray(value) && value.length === 2 && typeof value[0] === 'number';
}

function malformedSnapshot(): RaftError {
  const text = 'expected a snapshot of a replica, got one of another state machine';
  return new RaftError('ERR_MALFORMED_SNAPSHOT', text);
}
