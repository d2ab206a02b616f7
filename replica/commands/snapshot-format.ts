import { copyBytes } from '../../internal/bytes.ts';
import { RaftError } from '../../internal/raft-error.ts';
import type { ServerID } from '../../raft/configuration.ts';
import type { FSMSnapshot } from '../../raft/ports/fsm.ts';
import { FrameReader, framesOf, writeItems } from '../../raft/typed/item-frames.ts';
import { captureItems, restoreItems } from '../../raft/typed/snapshot-items.ts';
import { msgpackCodec } from '../../snapshot/msgpack-codec.ts';
import type { ClockItem } from '../time/cluster-clock.ts';
import { isBuiltIn } from './built-in.ts';
import type { MachineSet } from './machine-set.ts';
import type { Session } from './session-table.ts';
import { type AnyMachine, isDurableMachine, itemOf } from './state-machine.ts';
import { isVersionList, type VersionList } from './version-list.ts';

/** The replicated state that belongs to no state machine. */
export interface SnapshotHeader {
  readonly sessions: readonly [ServerID, Session][];
  /** See `Opened`. */
  readonly isOpen: boolean;
  readonly voters: readonly ServerID[];
  /** See `VersionTable.replacing`. */
  readonly replacing: readonly [ServerID, boolean][];
  readonly time: ClockItem;
  /** The state machines whose items follow, in this order, with their versions in force. */
  readonly machines: VersionList;
  /** Only in a checkpoint: those of `machines` whose items are in a database, and do not follow. */
  readonly durable?: readonly string[];
  /** Never stored: the databases of this state are staged, and not in place yet. */
  readonly isStaged?: true;
}

/** The state machines whose items follow a header. */
export function listedIn({ machines, durable = [] }: SnapshotHeader): VersionList {
  return machines.filter(([name]) => !durable.includes(name));
}

const format = framesOf(msgpackCodec);

/**
 * Takes the snapshot of a replica: one list of items with the header, then one list for each state
 * machine that the header names.
 */
export async function captureSnapshot(
  header: SnapshotHeader,
  machines: MachineSet,
): Promise<FSMSnapshot> {
  const parts = [await captureItems([header], format, false)];
  const release = (): void => {
    for (const part of parts.splice(0)) part.release();
  };
  // With a database, several snapshots are open at once. A user's machine in memory may hold writes
  // back until `release`, so its items are encoded and released before the next snapshot begins.
  const hasDatabase = machines.all.some(({ database }) => database !== null);
  try {
    for (const [name, version] of listedIn(header)) {
      const { machine, database } = machines.get(name);
      const mayStayOpen = !hasDatabase || isBuiltIn(machine);
      const areImmutable = database !== null || (machine.immutableItems === true && mayStayOpen);
      const items = await machine.snapshot(version);
      parts.push(await captureItems(items, format, areImmutable));
    }
  } catch (error) {
    release();
    throw error;
  }
  return {
    async persist(sink) {
      for (const part of parts) await part.persist(sink);
    },
    release,
  };
}

/** Reads what {@link captureSnapshot} wrote. Rejects with `ERR_MALFORMED_SNAPSHOT` for the rest. */
export class SnapshotReader {
  readonly #frames: FrameReader;

  constructor(reader: AsyncIterable<Uint8Array>) {
    this.#frames = new FrameReader(reader, msgpackCodec);
  }

  /** The first step. */
  header(): Promise<SnapshotHeader> {
    return readHeader(this.#frames.list(), (item) => item);
  }

  /** Gives the next list of items to its state machine. */
  give(machine: AnyMachine, version: number): Promise<void> {
    return giveItems(machine, this.#frames.list(), version);
  }

  /** Parses the next list of items, and keeps none. */
  async check(machine: AnyMachine, version: number): Promise<void> {
    for await (const value of this.#frames.list()) itemOf(machine, value, version);
  }

  /** The next list of items. Each is parsed after its use, as `parseItem` may change it. */
  async *checked(machine: AnyMachine, version: number): AsyncGenerator<unknown, void> {
    for await (const value of this.#frames.list()) {
      yield value;
      itemOf(machine, value, version);
    }
  }

  /** The last step. */
  expectEnd(): Promise<void> {
    return this.#frames.expectEnd();
  }
}

/** Lists of items in memory, which a {@link SnapshotReader} can read. */
export class SnapshotCopy {
  readonly chunks: Uint8Array[] = [];

  add(items: Iterable<unknown> | AsyncIterable<unknown>): Promise<void> {
    const write = async (bytes: Uint8Array): Promise<number> => {
      this.chunks.push(copyBytes(bytes));
      return bytes.length;
    };
    return writeItems({ write }, items, msgpackCodec);
  }
}

/** Reads the first list of a snapshot. */
export async function readHeader(
  items: AsyncIterator<unknown>,
  decode: (item: unknown) => unknown,
): Promise<SnapshotHeader> {
  const { done, value } = await items.next();
  const header = done === true ? null : decode(value);
  if (isHeader(header) && (await items.next()).done === true) return header;
  const text = 'expected a snapshot of a replica, got one of another state machine';
  throw new RaftError('ERR_MALFORMED_SNAPSHOT', text);
}

/** Lets a machine in memory restore decoded items, and a durable one stage them. */
export function giveItems(
  machine: AnyMachine,
  values: AsyncIterable<unknown>,
  version: number,
): Promise<void> {
  const parse = (value: unknown): unknown => itemOf(machine, value, version);
  return isDurableMachine(machine)
    ? restoreItems(values, parse, (items) => machine.stage(items, version), 'stage')
    : restoreItems(values, parse, (items) => machine.restore(items, version));
}

function isHeader(value: unknown): value is SnapshotHeader {
  const { sessions, voters, replacing, time, machines }: Partial<SnapshotHeader> = Object(value);
  const isSession = (pair: unknown): boolean => isVersionList(Object(pair)[1]?.machines);
  const hasSessions = Array.isArray(sessions) && sessions.every(isSession);
  const hasVoters = Array.isArray(voters) && Array.isArray(replacing);
  return hasSessions && hasVoters && Boolean(time) && isVersionList(machines);
}
