import { RaftError } from '../internal/raft-error.ts';
import { SkippedEntries } from './apply-failure.ts';
import { checkParts, copyConfiguration } from './arguments.ts';
import { hasExistingState } from './bootstrap.ts';
import { type Config, clockOf, loggerOf, validateConfig } from './config.ts';
import { type Configuration, checkConfiguration } from './configuration.ts';
import { recoveredClusterID } from './core/admit/cluster-id.ts';
import type { ClusterID } from './core/state-parts.ts';
import { hasCode, performStep, wrapError } from './errors.ts';
import { checkSnapshot, type FSM } from './ports/fsm.ts';
import { copyLog, type Log, type LogStore, LogType, type MaybePromise } from './ports/log.ts';
import { type SnapshotMeta, type SnapshotStore, SnapshotVersionMax } from './ports/snapshot.ts';
import {
  KEY_CAMPAIGN_INDEX,
  KEY_CURRENT_TERM,
  KEY_FORMER_MEMBERS,
  readBytes,
  readIdentity,
  readUint64,
  type StableStore,
  writeIdentity,
  writeNeededSnapshot,
} from './ports/stable.ts';
import type { Transport } from './ports/transport.ts';
import { persistInto } from './runtime/fsm/persist.ts';
import { restoreNewestSnapshot } from './runtime/fsm/restore-fsm.ts';
import { CheckedLogs } from './runtime/log/checked-stores.ts';
import { readTermIndex } from './runtime/log/read-term-index.ts';
import { logAfter, newestWithClusterID } from './runtime/startup.ts';

/** The last entry that an FSM has applied. */
interface Position {
  readonly index: number;
  readonly term: number;
}

const step = <T>(failure: string, work: () => MaybePromise<T>): Promise<T> =>
  performStep('ERR_RECOVER', failure, work);

/**
 * The cluster ID before the recovery. If the recovery is repeated before the server has started,
 * the newest snapshot has the new ID, and the stable store still has the old one.
 */
async function readOldClusterID(
  stable: StableStore,
  snapshots: readonly SnapshotMeta[],
): Promise<ClusterID> {
  const { clusterID: kept, serverID } = await readIdentity(stable);
  const named = newestWithClusterID(snapshots);
  const newest = named?.clusterID ?? '';
  if (named === undefined || newest === recoveredClusterID(kept, named.configuration)) return kept;
  if (newest !== kept) await writeIdentity(stable, { clusterID: newest, serverID });
  return newest;
}

/**
 * Applies all entries after the snapshot, committed or not: which ones are committed is unknown.
 */
async function replay(
  fsm: FSM,
  logs: LogStore,
  snaps: SnapshotStore,
  snapshot: SnapshotMeta | null,
  skipped: SkippedEntries,
): Promise<Position> {
  const from = snapshot ?? { index: 0, term: 0 };
  const last = await step('failed to find last log', () => logs.lastIndex());
  const stored = await readTermIndex(logs, from.index);
  const terms = await logAfter(snapshot, stored, snaps).catch((thrown: unknown) => {
    if (hasCode(thrown, 'ERR_STATE_DAMAGED')) throw thrown;
    throw wrapError('ERR_RECOVER', 'failed to list snapshots', thrown);
  });
  // The log conflicts with the snapshot, which was about to replace it when the node crashed.
  if (terms !== stored) return from;
  let at = from;
  for (let index = from.index + 1; index <= last; index += 1) {
    const failure = `failed to get log at index ${index}`;
    const entry: Log = await step(failure, () => logs.getLog(index));
    if (entry.type === LogType.LogCommand && !skipped.has(entry)) {
      await step(`failed to apply log at index ${index}`, () => fsm.apply(copyLog(entry)));
    }
    at = entry;
  }
  return at;
}

/** Writes a snapshot of the FSM with the new configuration. */
async function writeSnapshot(
  fsm: FSM,
  snaps: SnapshotStore,
  trans: Transport,
  configuration: Configuration,
  clusterID: ClusterID,
  { index, term }: Position,
): Promise<void> {
  const snapshot = await step('failed to snapshot FSM', async () =>
    checkSnapshot(await fsm.snapshot()),
  );
  try {
    const sink = await step('failed to create snapshot', () =>
      snaps.create(SnapshotVersionMax, index, term, configuration, 1, trans, clusterID),
    );
    try {
      await step('failed to persist snapshot', () => persistInto(sink, snapshot));
      await step('failed to finalize snapshot', () => sink.close());
    } catch (error) {
      await sink.cancel();
      throw error;
    }
  } finally {
    snapshot.release();
  }
}

/**
 * Raises the term to that of the snapshot, which may come from another node: no leader may append
 * entries after it in an older term. Go does not do this, and its next leader can.
 */
async function raiseTerm(stable: StableStore, term: number): Promise<void> {
  await step('failed to raise current term', async () => {
    if ((await readUint64(stable, KEY_CURRENT_TERM)) >= term) return;
    await stable.setUint64(KEY_CURRENT_TERM, term);
  });
}

/** The recovered snapshot is the whole state, so the node may campaign at once. */
async function allowCampaigns(stable: StableStore): Promise<void> {
  await step('failed to end catching up', async () => {
    if ((await readUint64(stable, KEY_CAMPAIGN_INDEX)) === 0) return;
    await stable.setUint64(KEY_CAMPAIGN_INDEX, 0);
  });
}

/** A server that was not recovered may have applied entries that the recovered cluster lacks. */
async function forgetFormerMembers(stable: StableStore): Promise<void> {
  await step('failed to forget former members', async () => {
    if ((await readBytes(stable, KEY_FORMER_MEMBERS)) === null) return;
    await stable.set(KEY_FORMER_MEMBERS, new Uint8Array());
  });
}

async function dropLog(logs: LogStore): Promise<void> {
  const first = await step('failed to get first log index', () => logs.firstIndex());
  const last = await step('failed to find last log', () => logs.lastIndex());
  if (last > 0) await step('log compaction failed', () => logs.deleteRange(first, last));
}

/**
 * Gives a stopped node a new configuration, for a cluster that has lost its quorum for good. The
 * newest snapshot and the whole log, committed or not, become one snapshot with the new
 * configuration. **Writes that were never committed may take effect, and committed ones may be
 * lost.** Recover the server with the newest log, then add the others with empty stores. The
 * recovered cluster gets a new cluster ID, so it refuses servers that were not recovered. To read
 * the configuration from a `peers.json`, see `readConfigJSON`. Go: `RecoverCluster`.
 *
 * @param conf only its logger and `skipEntries` are used
 * @param fsm receives the state. Start the node with a new one afterwards
 * @param logs emptied at the end, after the snapshot is durable
 * @param stable gets the term of the last entry if its own is older; the vote does not change
 * @param snaps gets the new snapshot
 * @param trans encodes addresses for readers of old snapshots; must not be in use by a node
 * @param configuration the new configuration
 * @returns resolves when the node can be started. Rejects with `ERR_INVALID_CONFIG`,
 *   `ERR_INVALID_CONFIGURATION`, `ERR_STATE_DAMAGED` if entries are missing that only a damaged
 *   snapshot has (to go on without them, move its directory away), or `ERR_RECOVER` if the stores
 *   are empty or a step failed, which the text names; then call it again
 */
export async function recoverCluster(
  conf: Config,
  fsm: FSM,
  logs: LogStore,
  stable: StableStore,
  snaps: SnapshotStore,
  trans: Transport,
  configuration: Pick<Configuration, 'servers'>,
): Promise<void> {
  validateConfig(conf);
  checkParts({ fsm, logs, stable, snaps, trans });
  const members = copyConfiguration(configuration);
  checkConfiguration(members);
  const checkedLogs = new CheckedLogs(logs);
  const hasState = await step('failed to check for existing state', () =>
    hasExistingState(logs, stable, snaps),
  );
  if (!hasState) {
    const text =
      'refused to recover cluster with no initial state, this is probably an operator error';
    throw new RaftError('ERR_RECOVER', text);
  }
  const log = loggerOf(conf);
  const snapshots = await step('failed to list snapshots', () =>
    restoreNewestSnapshot({ fsm, snaps, log, clock: clockOf(conf) }),
  );
  if (snapshots === null) {
    throw new RaftError('ERR_RECOVER', 'failed to restore any of the available snapshots');
  }
  const skipped = new SkippedEntries(conf.skipEntries ?? [], log);
  const last = await replay(fsm, checkedLogs, snaps, snapshots[0] ?? null, skipped);
  const old = await step('failed to read cluster ID', () => readOldClusterID(stable, snapshots));
  const clusterID = recoveredClusterID(old, members);
  await writeSnapshot(fsm, snaps, trans, members, clusterID, last);
  await raiseTerm(stable, last.term);
  await allowCampaigns(stable);
  await forgetFormerMembers(stable);
  await step('failed to note the snapshot', () => writeNeededSnapshot(stable, last));
  await dropLog(checkedLogs);
}
