import { describe } from '../../internal/checks.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { throwIfError } from '../errors.ts';
import { storeStep } from '../failure.ts';
import type { DurableStorage, Position } from '../ports/durable-fsm.ts';
import type { FSMSnapshot } from '../ports/fsm.ts';
import type { Log, MaybePromise } from '../ports/log.ts';
import type { SnapshotIdentity } from '../ports/snapshot.ts';
import { indexOf, positionAfter, positionOfSnapshot } from './position.ts';

/** Tracks which entries a durable state machine's database has applied. */
export class Database {
  /** The state machine's name; `''` for the main one. */
  readonly name: string;
  /** Monitors state machine calls during startup, checkpoints and snapshot installs. */
  watch: <T>(method: string, call: Promise<T>) => Promise<T> = (_, call) => call;
  readonly #storage: DurableStorage;
  #position: Position | null = null;
  #index = 0;
  /** False until a transaction has been verified to store the position. */
  #isVerified = false;

  constructor(name: string, storage: DurableStorage) {
    this.name = name;
    this.#storage = storage;
  }

  get position(): Position | null {
    return this.#position;
  }

  /** The index of the last entry that the database includes. */
  get index(): number {
    return this.#index;
  }

  /** True if the entry is already applied and must not be replayed. */
  has({ index }: Log): boolean {
    return index <= this.#index;
  }

  /** Describes the database in error messages. */
  toString(): string {
    const name = this.name === '' ? '' : ` ${JSON.stringify(this.name)}`;
    return `the database of the state machine${name}`;
  }

  /** Loads the state machine's stored position. */
  async open(): Promise<void> {
    this.#setPosition(await this.watch('position', this.#readPosition()));
  }

  /**
   * Runs a transaction, which must store the position passed to it.
   *
   * @param last the transaction's last entry, exactly as it is in the log
   */
  async commit<T>(last: Log, transaction: (position: Position) => MaybePromise<T>): Promise<T> {
    await this.assertPosition();
    const position = positionAfter(last, this.name);
    const result = await transaction(position);
    this.#setPosition(position);
    if (!this.#isVerified) await this.assertPosition();
    this.#isVerified = true;
    return result;
  }

  /**
   * Throws unless the stored position is the one this server last wrote. If the state machine fails
   * to store its position, or another server shares the database, commands would be applied twice.
   */
  async assertPosition(): Promise<void> {
    const stored = await this.#readPosition();
    if (stored === this.#position) return;
    throw new RaftError(
      'ERR_INVALID_FSM_RESULT',
      `expected position() to return ${describe(this.#position)}, got ${describe(stored)}: ` +
        'applyBatch() and swap() must store the position they receive, and each server needs ' +
        'its own database',
    );
  }

  sync(): Promise<void> {
    return this.#step('sync', () => this.#storage.sync());
  }

  async swap(snapshot: SnapshotIdentity): Promise<void> {
    const position = positionOfSnapshot(snapshot, this.name);
    await this.#step('swap', () => this.#storage.swap(position));
    this.#setPosition(position);
    await this.assertPosition();
  }

  #step(method: string, work: () => MaybePromise<void>): Promise<void> {
    const failure = `failed to ${method} ${this}`;
    const call = storeStep(failure, async () => throwIfError(await work()));
    return this.watch(method, call);
  }

  async #readPosition(): Promise<Position | null> {
    const failure = `failed to read the position of ${this}`;
    const stored: unknown = (await storeStep(failure, () => this.#storage.position())) ?? null;
    if (stored === null || (typeof stored === 'string' && indexOf(stored) > 0)) return stored;
    const text = 'position() must return the string last passed to applyBatch(), or null';
    throw new RaftError('ERR_INVALID_FSM_RESULT', `${text}, got ${describe(stored)}`);
  }

  #setPosition(position: Position | null): void {
    this.#position = position;
    this.#index = indexOf(position);
  }
}

/**
 * The on-disk part of an FSM's state. The FSM's own `snapshot` and `restore` cover only the
 * in-memory part, which goes into checkpoints. The FSM skips commands that a database already has.
 */
export interface Databases {
  readonly all: readonly Database[];
  /**
   * Returns the databases whose state machines are in use. The others are empty and omitted from
   * snapshots. If none is in use, the in-memory part is a full snapshot, which a server without
   * these state machines can restore.
   */
  used(): readonly Database[];
  /** Returns an upper bound on the bytes the databases add to a snapshot, or `null` if unknown. */
  maxBytes(): number | null;
  /**
   * Takes a snapshot of both the in-memory and on-disk state.
   *
   * @param isOutline omits the database contents; allowed only if {@link maxBytes} is known
   */
  snapshot(isOutline?: boolean): MaybePromise<FSMSnapshot>;
  /**
   * Reads a full snapshot and stages its databases, without changing the live state. Returns the
   * in-memory part of the snapshot. Once `FSM.restore` has restored that part, `used()` returns the
   * staged databases.
   */
  stage(reader: AsyncIterable<Uint8Array>): Promise<readonly Uint8Array[]>;
  /** Called once the in-memory state is restored and every database in use is swapped. */
  swapped(): void;
}
