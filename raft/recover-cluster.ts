import { RaftError } from '../internal/raft-error.ts';
import { checkComponents, copyConfiguration } from './arguments.ts';
import { hasExistingState } from './bootstrap.ts';
import { type Config, clockOf, loggerOf, validateConfig } from './config.ts';
import type { ConfigurationInput } from './configuration.ts';
import { checkConfiguration } from './configuration.ts';
import { recoveredClusterID } from './core/admit/cluster-id.ts';
import type { ClusterID } from './core/state-parts.ts';
import type { TermIndex } from './core/term-index.ts';
import { runnableFSM } from './durable/database-fsm.ts';
import { hasCode, wrapError } from './errors.ts';
import type { DurableFSM } from './ports/durable-fsm.ts';
import type { FSM } from './ports/fsm.ts';
import { copyLog, type LogStore, LogType } from './ports/log.ts';
import type { SnapshotMeta, SnapshotStore } from './ports/snapshot.ts';
import {
  DATABASES,
  IDENTITY,
  NEEDED_SNAPSHOT,
  readRecord,
  type StableStore,
  writeRecord,
} from './ports/stable.ts';
import type { Transport } from './ports/transport.ts';
import { DurableState } from './runtime/durable/durable-state.ts';
import { checkDatabaseMark, DatabaseStartup } from './runtime/durable/start-databases.ts';
import { restoreNewestSnapshot } from './runtime/fsm/restore-fsm.ts';
import { CheckedLogs } from './runtime/log/checked-stores.ts';
import { readTermIndex } from './runtime/log/read-term-index.ts';
import { clearOldClusterState, recoveryStep, replay, writeSnapshot } from './runtime/recovery.ts';
import { checkedLogAfterSnapshot, newestWithClusterID } from './runtime/startup.ts';
import { setSliceClock } from './typed/time-slicer.ts';

/**
 * Returns the pre-recovery cluster ID. If recovery is repeated before the server has started,
 * the newest snapshot has the new ID, and the stable store still has the old one.
 */
async function readOldClusterID(
  stable: StableStore,
  snapshots: readonly SnapshotMeta[],
): Promise<ClusterID> {
  const { clusterID: storedID, serverID } = await readRecord(stable, IDENTITY);
  const named = newestWithClusterID(snapshots);
  const newest = named?.clusterID ?? '';
  if (named === undefined || newest === recoveredClusterID(storedID, named.configuration))
    return storedID;
  if (newest !== storedID) await writeRecord(stable, IDENTITY, { clusterID: newest, serverID });
  return newest;
}

/** Reads the log that follows the snapshot; empty if the snapshot was about to replace the log. */
async function readLog(
  logs: LogStore,
  snaps: SnapshotStore,
  snapshot: SnapshotMeta | null,
): Promise<TermIndex> {
  // Matches Go's message for an unreadable store.
  await recoveryStep('failed to find last log', () => logs.lastIndex());
  const stored = await readTermIndex(logs, snapshot?.index ?? 0);
  return checkedLogAfterSnapshot(snapshot, stored, snaps).catch((thrown: unknown) => {
    if (hasCode(thrown, 'ERR_STATE_CORRUPT')) throw thrown;
    throw wrapError('ERR_RECOVER', 'failed to list snapshots', thrown);
  });
}

async function dropLog(logs: LogStore): Promise<void> {
  const first = await recoveryStep('failed to get first log index', () => logs.firstIndex());
  const last = await recoveryStep('failed to find last log', () => logs.lastIndex());
  if (last > 0) await recoveryStep('log compaction failed', () => logs.deleteRange(first, last));
}

/**
 * Forces a new configuration on a stopped node, to recover from permanent quorum loss. The latest
 * snapshot and the entire log, committed or not, are merged into one snapshot with the new
 * configuration. **Uncommitted writes may take effect, and committed writes may be lost.**
 *
 * Recover the server with the most up-to-date log, then add the others with empty stores. The
 * recovered cluster gets a new cluster ID, so it rejects servers that still have the old one. To
 * read the configuration from a `peers.json`, see `readConfigJSON`. Go: `RecoverCluster`.
 *
 * @param conf the node's settings; recovery uses its logger, clock and `skipEntries`
 * @param fsm used to rebuild the state, so start the node with a fresh instance afterwards. A
 *   `DurableFSM` resumes from its position, and the node starts with the same database
 * @param logs emptied once the new snapshot is durable
 * @param stable its term is raised to the last entry's term if needed; the vote is unchanged
 * @param snaps receives the new snapshot
 * @param trans encodes the snapshot's legacy peer list; must not be in use by a node
 * @param configuration the new configuration
 * @returns resolves when the node can be started. Errors:
 * - `ERR_INVALID_CONFIG`, `ERR_INVALID_CONFIGURATION`
 * - `ERR_STATE_CORRUPT`: some entries exist only in a corrupt snapshot. To continue without them,
 *   move that snapshot's directory away
 * - `ERR_RECOVER`: the stores are empty, or the step named in the message failed and the call can
 *   be retried
 */
export async function recoverCluster(
  conf: Config,
  fsm: FSM | DurableFSM,
  logs: LogStore,
  stable: StableStore,
  snaps: SnapshotStore,
  trans: Transport,
  configuration: ConfigurationInput,
): Promise<void> {
  validateConfig(conf);
  checkComponents({ fsm, logs, stable, snaps, trans });
  const members = copyConfiguration(configuration);
  checkConfiguration(members);
  const checkedLogs = new CheckedLogs(logs);
  const hasState = await recoveryStep('failed to check for existing state', () =>
    hasExistingState(logs, stable, snaps),
  );
  if (!hasState) {
    const text =
      'refused to recover cluster with no initial state, this is probably an operator error';
    throw new RaftError('ERR_RECOVER', text);
  }
  const log = loggerOf(conf);
  const runnable = runnableFSM(fsm);
  setSliceClock(runnable, clockOf(conf));
  const durable = DurableState.of(runnable, clockOf(conf), log);
  await recoveryStep('failed to check the state machine', () =>
    checkDatabaseMark({ stable, snaps, durable }, true),
  );
  const databases = durable && new DatabaseStartup(durable);
  const mark = async (value: 'recovering' | string[]): Promise<void> => {
    if (durable === null) return;
    await recoveryStep('failed to mark the recovery', () => writeRecord(stable, DATABASES, value));
  };
  const snapshots = await recoveryStep('failed to list snapshots', () =>
    restoreNewestSnapshot({ fsm: databases ?? runnable, snaps, log, clock: clockOf(conf) }),
  );
  if (snapshots === null) {
    throw new RaftError('ERR_RECOVER', 'failed to restore any of the available snapshots');
  }
  const [snapshot = null] = snapshots;
  const terms = await readLog(checkedLogs, snaps, snapshot);
  await databases?.finish({ snapshot, terms, logs: checkedLogs, stable });
  await mark('recovering');
  const parts = {
    fsm: runnable,
    durable,
    logs: checkedLogs,
    stable,
    snaps,
    trans,
    log,
    config: conf,
  };
  const from = snapshot ?? { index: 0, term: 0 };
  const last = await replay(parts, from, terms.lastIndex, async (entry) => {
    if (entry.type !== LogType.LogCommand) return;
    await recoveryStep(`failed to apply log at index ${entry.index}`, () =>
      runnable.apply(copyLog(entry)),
    );
  });
  const old = await recoveryStep('failed to read cluster ID', () =>
    readOldClusterID(stable, snapshots),
  );
  const clusterID = recoveredClusterID(old, members);
  await writeSnapshot(parts, last, { clusterID, configuration: members, configurationIndex: 1 });
  await clearOldClusterState(stable);
  await recoveryStep('failed to record the snapshot', () =>
    writeRecord(stable, NEEDED_SNAPSHOT, last),
  );
  await dropLog(checkedLogs);
  await mark(durable?.databases.map(({ name }) => name) ?? []);
}
