import { cpSync, mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { assert } from '../../internal/assert.ts';
import { bytesEqual, concatBytes, copyBytes } from '../../internal/bytes.ts';
import { remove } from '../../internal/files/node-file-system.ts';
import { Timestamp } from '../../internal/time/timestamp.ts';
import { positionAfter } from '../../raft/durable/position.ts';
import { throwIfError } from '../../raft/errors.ts';
import type { Position } from '../../raft/ports/durable-fsm.ts';
import { checkSnapshot, type FSMSnapshot } from '../../raft/ports/fsm.ts';
import { type Log, LogType, type MaybePromise } from '../../raft/ports/log.ts';
import { persistInto } from '../../raft/runtime/snapshot/persist.ts';
import { StateReader } from '../../raft/state-reader.ts';
import { assertEqual } from './compare.ts';
import type { Connect, Connection } from './durable-machine-factory.ts';

/** The first entry's timestamp, in Unix seconds. */
const FIRST_SECOND = 1_800_000_000;
/** Number of chunks in which a snapshot is passed to `stage`. */
const CHUNKS = 8;

/** One rule of the contract. */
export interface Rule {
  /** How to fix a state machine that violates the rule. */
  readonly remedy: string;
  check(databases: TestDatabases): Promise<void>;
}

/** A database's position and contents. */
export interface State {
  readonly position: Position | null;
  readonly snapshot: Uint8Array;
}

type Action = () => MaybePromise<unknown>;

/** Serializes and releases a snapshot. `meanwhile` runs during its first write. */
export async function bytesOf(snapshot: FSMSnapshot, meanwhile?: Action): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  const write = async (bytes: Uint8Array): Promise<number> => {
    if (chunks.push(copyBytes(bytes)) === 1) await meanwhile?.();
    return bytes.length;
  };
  try {
    await persistInto({ id: () => 'test', write, async close() {}, async cancel() {} }, snapshot);
  } finally {
    await snapshot.release();
  }
  return concatBytes(chunks);
}

async function* chunksOf(bytes: Uint8Array, meanwhile?: Action): AsyncGenerator<Uint8Array, void> {
  const sizeBytes = Math.ceil(bytes.length / CHUNKS);
  for (let at = 0; at < bytes.length; at += sizeBytes) {
    if (at + sizeBytes >= bytes.length) await meanwhile?.();
    yield bytes.slice(at, at + sizeBytes);
  }
}

/** Calls an open state machine as a node does. */
export class TestDatabase {
  readonly directory: string;
  readonly connection: Connection;

  constructor(directory: string, connection: Connection) {
    this.directory = directory;
    this.connection = connection;
  }

  /** Returns the entries for commands `from` (inclusive) to `to` (exclusive). */
  logs(from: number, to: number): Log[] {
    return Array.from({ length: to - from }, (_, at) => this.#log(from + at));
  }

  /** The position after the first `count` commands. */
  positionAfter(count: number): Position {
    return positionAfter(this.#log(count - 1), '');
  }

  /** Applies one batch. `onLast` is called when the state machine reads its last command. */
  apply(from: number, to: number, onLast = () => {}): Promise<readonly unknown[]> {
    return this.connection.applyBatch(this.logs(from, to), this.positionAfter(to), onLast);
  }

  async position(): Promise<Position | null> {
    return (await this.connection.fsm.position()) ?? null;
  }

  async sync(): Promise<void> {
    throwIfError(await this.connection.fsm.sync());
  }

  async snapshot(): Promise<FSMSnapshot> {
    return checkSnapshot(await this.connection.fsm.snapshot());
  }

  /** `meanwhile` runs before the last chunk. */
  async stage({ snapshot }: State, meanwhile?: Action): Promise<void> {
    throwIfError(
      await this.connection.fsm.stage(
        new StateReader(chunksOf(snapshot, meanwhile), snapshot.length),
      ),
    );
  }

  /** Swaps in the staged state at a new position, then verifies and returns the result. */
  async swap({ snapshot }: State, index = 100): Promise<State> {
    const state = { position: `${index} 2 snapshot 0`, snapshot };
    throwIfError(await this.connection.fsm.swap(state.position));
    await this.expect('after swap()', state);
    return state;
  }

  async install(state: State, index?: number): Promise<State> {
    await this.stage(state);
    return this.swap(state, index);
  }

  async state(): Promise<State> {
    return { position: await this.position(), snapshot: await bytesOf(await this.snapshot()) };
  }

  async expect(when: string, expected: State): Promise<void> {
    assertEqual(`${when}, the database`, await this.state(), expected);
  }

  #log(n: number): Log {
    const data = this.connection.dataOf(n);
    const appendedAt = new Timestamp(FIRST_SECOND + n, 0);
    return { index: n + 1, term: 1, type: LogType.LogCommand, data, extensions: null, appendedAt };
  }
}

/** The databases of one case, each in a temporary directory. */
export class TestDatabases {
  readonly #connect: Connect;
  readonly #root = mkdtempSync(join(tmpdir(), 'quorate-conformance-'));
  readonly #open = new Set<TestDatabase>();

  constructor(connect: Connect) {
    this.#connect = connect;
  }

  /** Creates a database and applies the first `count` commands. */
  async create(count: number): Promise<TestDatabase> {
    const database = await this.open(this.#newDirectory());
    if (count > 0) await database.apply(0, count);
    return database;
  }

  /** Returns the expected state after the first `count` commands. */
  async stateAfter(count: number): Promise<State> {
    const database = await this.create(count - 1);
    const before = await database.state();
    await database.apply(count - 1, count);
    const after = await database.state();
    const text = `expected command ${count - 1} of the factory to change the snapshot`;
    assert(!bytesEqual(before.snapshot, after.snapshot), text);
    await this.#close(database);
    return after;
  }

  async open(directory: string): Promise<TestDatabase> {
    const database = new TestDatabase(directory, await this.#connect(directory));
    this.#open.add(database);
    return database;
  }

  async reopen(database: TestDatabase): Promise<TestDatabase> {
    await this.#close(database);
    return this.open(database.directory);
  }

  /** Copies the files as a `kill -9` would leave them now, and returns the new directory. */
  copyFiles({ directory }: TestDatabase): string {
    const copy = this.#newDirectory();
    cpSync(directory, copy, { recursive: true, verbatimSymlinks: true });
    return copy;
  }

  /** Closes all databases, and deletes their files. */
  async close(): Promise<void> {
    const results = await Promise.allSettled([...this.#open].map((one) => this.#close(one)));
    await remove(this.#root);
    for (const result of results) if (result.status === 'rejected') throw result.reason;
  }

  async #close(database: TestDatabase): Promise<void> {
    this.#open.delete(database);
    await database.connection.close();
  }

  #newDirectory(): string {
    return mkdtempSync(join(this.#root, 'database-'));
  }
}
