import { utf8, utf8ToString } from '../internal/bytes.ts';
import { HeldReader } from '../internal/held-reader.ts';
import { silentLogger } from '../internal/log/logger.ts';
import type { RaftErrorCode } from '../internal/raft-error.ts';
import type { Config } from './config.ts';
import type { Configuration } from './configuration.ts';
import { asError, hasCause, hasCode, wrapError } from './errors.ts';
import type { FSM } from './ports/fsm.ts';
import { isRangeReading, type LogStore } from './ports/log.ts';
import { newestSnapshot, type SnapshotMeta, type SnapshotStore } from './ports/snapshot.ts';
import type { StableStore } from './ports/stable.ts';
import type { ReadableSnapshots } from './runtime/fsm/restore-fsm.ts';
import { scanLog } from './runtime/log/scan-log.ts';
import { selfOf } from './runtime/parts.ts';
import { readInitialState, type Sources } from './runtime/startup.ts';

const DAMAGE: readonly RaftErrorCode[] = [
  'ERR_STORE_CORRUPT',
  'ERR_STATE_DAMAGED',
  'ERR_SNAPSHOT_CORRUPT',
];

/** Damage for which a node would not start, or would stop right after its start. */
export interface Damage {
  readonly error: Error;
  /** The latest configuration; `null` if it cannot be read. */
  readonly configuration: Configuration | null;
}

/** True if an error, or its cause, says that stored data is not what was written. */
export function saysDamaged(error: unknown): boolean {
  return hasCause(error, DAMAGE);
}

/**
 * Reads the stores as the start of a node does, and the entries after the snapshot. Writes nothing,
 * and uses no state machine. Resolves with `null` also after a failure that is no damage, such as a
 * missing permission: the start then reports that.
 */
export async function findDamage(
  config: Config,
  store: LogStore & StableStore,
  snapshots: SnapshotStore,
): Promise<Damage | null> {
  let configuration: Configuration | null = null;
  let isUnreadable = false;
  const snaps: ReadableSnapshots = {
    async list() {
      const listed = await snapshots.list();
      isUnreadable ||= await hasUnreadable(snapshots, listed);
      return listed;
    },
    async open(id) {
      try {
        return await snapshots.open(id);
      } catch (error) {
        // No node runs that could have removed it since it was listed.
        if (hasCode(error, 'ENOENT'))
          throw wrapError('ERR_SNAPSHOT_CORRUPT', `snapshot ${id}`, error);
        // The start skips such a snapshot, and then takes the gap before the log for damage.
        isUnreadable ||= !saysDamaged(error);
        throw error;
      }
    },
  };
  try {
    const state = await readInitialState({ ...withoutWrites(config, store), snaps });
    configuration = state.configurations.latest;
    const { lastIndex } = state.terms;
    for (let index = state.snapshotIndex + 1; index <= lastIndex; ) {
      index += (await scanLog(store, index, lastIndex)).length;
    }
    return null;
  } catch (error) {
    return saysDamaged(error) && !isUnreadable ? { error: asError(error), configuration } : null;
  }
}

/** True if the list lacks the newest snapshot for another reason than damage, such as a permission. */
async function hasUnreadable(
  snapshots: SnapshotStore,
  listed: readonly SnapshotMeta[],
): Promise<boolean> {
  const newest = await newestSnapshot(snapshots);
  if (newest === null || listed.some(({ id }) => id === newest.id)) return false;
  try {
    await new HeldReader((await snapshots.open(newest.id)).reader).release();
    return true;
  } catch (error) {
    return !saysDamaged(error) && !hasCause(error, ['ERR_MALFORMED_SNAPSHOT_META', 'ENOENT']);
  }
}

function withoutWrites(config: Config, store: LogStore & StableStore): Omit<Sources, 'snaps'> {
  const ignore = (): void => {};
  const readOnly: LogStore & StableStore = {
    firstIndex: () => store.firstIndex(),
    lastIndex: () => store.lastIndex(),
    getLog: (index) => store.getLog(index),
    ...(isRangeReading(store) && { getLogRange: store.getLogRange.bind(store) }),
    get: (key) => store.get(key),
    getUint64: (key) => store.getUint64(key),
    storeLog: ignore,
    storeLogs: ignore,
    deleteRange: ignore,
    set: ignore,
    setUint64: ignore,
  };
  const fsm: FSM = {
    apply: ignore,
    restore: ignore,
    snapshot: () => ({ persist: ignore, release: ignore }),
  };
  const self = selfOf(config, {
    localAddr: () => config.localID,
    encodePeer: (_, address) => utf8(address),
    decodePeer: utf8ToString,
  });
  const settings = { noSnapshotRestoreOnStart: false, restoreCommittedLogs: false };
  return { logs: readOnly, stable: readOnly, fsm, self, log: silentLogger, config: settings };
}
