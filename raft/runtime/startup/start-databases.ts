import { RaftError } from '../../../internal/raft-error.ts';
import { ReleasableReader } from '../../../internal/releasable-reader.ts';
import { QUORATE } from '../../../internal/text.ts';
import type { TermIndex } from '../../core/shared/term-index.ts';
import { type Positions, readCheckpoint } from '../../durable/checkpoint-format.ts';
import type { Database } from '../../durable/database.ts';
import { indexOf, positionAfter } from '../../durable/position.ts';
import { NEW_ID_HINT } from '../../errors.ts';
import type { Position } from '../../ports/durable-fsm.ts';
import type { LogStore } from '../../ports/log.ts';
import type { SnapshotMeta } from '../../ports/snapshot.ts';
import { DATABASES, readRecord, type StableStore, writeRecord } from '../../ports/stable.ts';
import type { DurableState } from '../snapshot/durable-state.ts';
import type { ReadableSnapshots } from '../snapshot/restore-fsm.ts';

/** The remedy for a database that does not match the node's stores. */
const REJOIN_ADVICE = `run "${QUORATE} reset DIR" and rejoin this server with a new database. ${NEW_ID_HINT}`;

interface StartupStores {
  readonly stable: StableStore;
  readonly snaps: ReadableSnapshots;
  readonly durable?: DurableState | null;
}

/**
 * Throws if an in-memory state machine would mistake checkpoints for snapshots, or if a node would
 * treat entries applied by an interrupted recovery as committed. It writes nothing.
 *
 * @param isRecovery false for a normal startup
 */
export async function checkDatabaseMark(
  { stable, snaps, durable = null }: StartupStores,
  isRecovery: boolean,
): Promise<void> {
  const mark = await readRecord(stable, DATABASES);
  if (mark === 'recovering' && (!isRecovery || durable === null)) {
    const text = 'recoverCluster() did not finish, so the database may have uncommitted commands';
    throw new RaftError('ERR_STARTUP', `${text}: call it again with the same database`);
  }
  if (durable !== null || mark.length === 0) return;
  // Check every snapshot: startup falls back to an older one if the newest is unreadable.
  for (const { id } of await snaps.list()) {
    const reader = new ReleasableReader((await snaps.open(id)).reader);
    const { positions } = await readCheckpoint(reader).finally(() => reader.release());
    if (positions === null) continue;
    const text = `expected a durable state machine for checkpoint ${id}, got an in-memory one`;
    throw new RaftError('ERR_STARTUP', `${text}: to switch, ${REJOIN_ADVICE}`);
  }
}

/**
 * Records that an in-memory state machine has replaced the databases. Call it only once the stores
 * are known to be complete: a missing snapshot could be a checkpoint that the operator later puts
 * back.
 */
export async function forgetDatabases({ stable, durable = null }: StartupStores): Promise<void> {
  if (durable !== null || (await readRecord(stable, DATABASES)).length === 0) return;
  await writeRecord(stable, DATABASES, []);
}

/** The snapshot from which a node starts, and the log after it. */
interface StoredState {
  readonly snapshot: SnapshotMeta | null;
  readonly terms: TermIndex;
  readonly logs: LogStore;
  readonly stable: StableStore;
}

/** Starts a durable FSM in two steps, so that no database changes until the log is validated. */
export class DatabaseStartup {
  readonly #durable: DurableState;
  /** The database positions in the checkpoint, or `null` for a full snapshot. */
  #positions: Positions | null = new Map();

  constructor(durable: DurableState) {
    this.#durable = durable;
  }

  /** Step one, used instead of `FSM.restore`. Skipped if there is no snapshot. */
  async restore(reader: AsyncIterable<Uint8Array>): Promise<void> {
    this.#positions = await this.#durable.load(reader);
  }

  /**
   * Step two: swaps in the databases contained in a full snapshot. Every other database must be at
   * the checkpoint's position or at a later log entry.
   */
  async finish(stored: StoredState): Promise<void> {
    const { snapshot, stable } = stored;
    const { databases, used } = this.#durable;
    const isFull = this.#positions === null && snapshot !== null;
    const names = databases.map(({ name }) => name);
    const mark = await readRecord(stable, DATABASES);
    const knownNames = mark === 'recovering' ? names : mark;
    for (const database of databases) {
      if (!isFull || !used.includes(database)) await this.#verifyPosition(database, stored);
      else if (!knownNames.includes(database.name)) await assertEmpty(database);
    }
    // Record the names before the swap. Otherwise, after a crash during the swap, startup would
    // reject the database as unknown and non-empty.
    if (JSON.stringify(knownNames) !== JSON.stringify(names))
      await writeRecord(stable, DATABASES, names);
    if (isFull) await this.#durable.swap(snapshot);
  }

  async #verifyPosition(database: Database, { snapshot, terms, logs }: StoredState): Promise<void> {
    await database.open();
    const { name, position, index } = database;
    const expected = this.#positions?.get(name) ?? null;
    if (position === expected) return;
    const isInLog = index > (snapshot?.index ?? 0) && terms.termAt(index) !== undefined;
    if (isInLog && positionAfter(await logs.getLog(index), name) === position) return;
    const advice = `Restore the correct files, or ${REJOIN_ADVICE}`;
    // A non-empty database may be another cluster's only copy, so do not report it as corrupt.
    const code = position === null ? 'ERR_STATE_CORRUPT' : 'ERR_DATABASE_MISMATCH';
    throw new RaftError(code, `${describeMismatch(database, expected)} ${advice}`);
  }
}

/** A database unknown to the previous run must be empty, or the swap would destroy foreign data. */
async function assertEmpty(database: Database): Promise<void> {
  await database.open();
  if (database.position === null) return;
  const text = `${database} is new to this data directory, so it must be empty`;
  const advice = 'use a new path, and startup will populate the database there';
  throw new RaftError(
    'ERR_DATABASE_MISMATCH',
    `${text}, but it is at entry ${database.index}: ${advice}`,
  );
}

function describeMismatch(database: Database, expected: Position | null): string {
  const { index } = database;
  if (index >= indexOf(expected)) {
    return (
      `${database} is at entry ${index}, which is not in this server's log: does it belong ` +
      'to another cluster or state machine, or was the data directory deleted?'
    );
  }
  const got =
    index === 0 ? 'an empty one: was it deleted?' : `one at entry ${index}: is it an old copy?`;
  return `expected ${database} at entry ${indexOf(expected)} or later, got ${got}`;
}
