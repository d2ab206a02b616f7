import { RaftError } from '../../../internal/raft-error.ts';
import type { TermIndex } from '../../core/term-index.ts';
import type { Positions } from '../../durable/checkpoint-format.ts';
import type { Database } from '../../durable/database.ts';
import { indexOf, positionAfter } from '../../durable/position.ts';
import type { Position } from '../../ports/durable-fsm.ts';
import type { LogStore } from '../../ports/log.ts';
import type { SnapshotMeta } from '../../ports/snapshot.ts';
import { DATABASES, readRecord, type StableStore, writeRecord } from '../../ports/stable.ts';
import type { DurableState } from './durable-state.ts';

/** What an operator does when a database and the stores do not belong together. */
export const JOIN_AFRESH =
  'remove this server from the cluster, delete both its database and its data directory, and add ' +
  'it again';

/**
 * Throws if a state machine in memory would take checkpoints for snapshots, or a node would take
 * the entries of a recovery for committed.
 *
 * @param isRecovery false for the start of a node
 */
export async function checkDatabaseMark(
  stable: StableStore,
  durable: DurableState | null,
  isRecovery: boolean,
): Promise<void> {
  const mark = await readRecord(stable, DATABASES);
  if (mark !== 'none' && durable === null) {
    const text = 'expected a durable state machine, as these stores have had, got one in memory';
    throw new RaftError('ERR_STARTUP', `${text}: to change it, ${JOIN_AFRESH}`);
  }
  if (mark === 'recovering' && !isRecovery) {
    const text = 'recoverCluster() did not end, and the database may have uncommitted commands';
    throw new RaftError('ERR_STARTUP', `${text}: call it again`);
  }
}

/** The snapshot from which a node starts, and the log after it. */
interface Stored {
  readonly snapshot: SnapshotMeta | null;
  readonly terms: TermIndex;
  readonly logs: LogStore;
  readonly stable: StableStore;
}

/** Starts an FSM with databases, in two steps: no database changes before the log is checked. */
export class DatabaseStart {
  readonly #durable: DurableState;
  /** `null` if the snapshot is a full one. */
  #positions: Positions | null = new Map();

  constructor(durable: DurableState) {
    this.#durable = durable;
  }

  /** The first step, in place of `FSM.restore`; left out if there is no snapshot. */
  async restore(reader: AsyncIterable<Uint8Array>): Promise<void> {
    this.#positions = await this.#durable.load(reader);
  }

  /**
   * Swaps after a full snapshot. Otherwise each database must be where the checkpoint says, or at
   * an entry of the log after it. Throws `ERR_STATE_DAMAGED` for one that does not belong here.
   */
  async finish(stored: Stored): Promise<void> {
    const { snapshot, stable } = stored;
    const isFull = this.#positions === null && snapshot !== null;
    const isFirstStart = (await readRecord(stable, DATABASES)) === 'none';
    if (!isFull) await this.#compare(stored);
    else if (isFirstStart) await this.#expectEmpty();
    // Before the swap: after a crash in it, the next start finds a database that is not empty.
    if (isFirstStart) await writeRecord(stable, DATABASES, 'used');
    if (isFull) await this.#durable.swap(snapshot);
  }

  /** These stores have never had a database, so the swap would delete the data of other ones. */
  async #expectEmpty(): Promise<void> {
    for (const database of this.#durable.databases) {
      await database.open();
      if (database.position === null) continue;
      const text = `expected ${database} to be empty, as this data directory has had none`;
      const got = `got one at entry ${database.index}: move it away, and the start fills a new one`;
      throw new RaftError('ERR_STATE_DAMAGED', `${text}, ${got}`);
    }
  }

  async #compare({ snapshot, terms, logs }: Stored): Promise<void> {
    for (const database of this.#durable.databases) {
      await database.open();
      const { name, position, index } = database;
      const expected = this.#positions?.get(name) ?? null;
      if (position === expected) continue;
      const isInLog = index > (snapshot?.index ?? 0) && terms.termAt(index) !== undefined;
      if (isInLog && positionAfter(await logs.getLog(index), name) === position) continue;
      const advice = `Put the right files back, or ${JOIN_AFRESH}`;
      throw new RaftError('ERR_STATE_DAMAGED', `${mismatch(database, expected)} ${advice}`);
    }
  }
}

function mismatch(database: Database, expected: Position | null): string {
  const { index } = database;
  if (index >= indexOf(expected)) {
    return (
      `${database} is at an entry ${index} that is not in this server's log: is it the database ` +
      'of another cluster or state machine, or was the data directory deleted?'
    );
  }
  const got =
    index === 0 ? 'an empty one: was it deleted?' : `one at entry ${index}: is it an old copy?`;
  return `expected ${database} at entry ${indexOf(expected)} or later, got ${got}`;
}
