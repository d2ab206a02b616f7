import { ZERO_TIME } from '../../internal/time/timestamp.ts';
import { applyFailure, SkippedEntries } from '../apply-failure.ts';
import { Configuration } from '../configuration.ts';
import { decodeConfiguration, encodeConfiguration } from '../configuration-codec.ts';
import { FORMER_MEMBERS } from '../core/admit/former-members.ts';
import type { InitialState } from '../core/node-state.ts';
import type { ClusterID } from '../core/state-parts.ts';
import { performStep } from '../errors.ts';
import { checkSnapshot, isBatchingFSM, isConfigurationStore } from '../ports/fsm.ts';
import { copyLog, type Log, LogType, type MaybePromise } from '../ports/log.ts';
import { type SnapshotStore, SnapshotVersionMax } from '../ports/snapshot.ts';
import {
  CAMPAIGN_INDEX,
  IDENTITY,
  KEY_CURRENT_TERM,
  RECOVERY,
  readRecord,
  type SnapshotEnd,
  type StableStore,
  writeRecord,
} from '../ports/stable.ts';
import type { Transport } from '../ports/transport.ts';
import { checkDatabaseMark } from './durable/start-databases.ts';
import { persistInto } from './fsm/persist.ts';
import { scanLog } from './log/scan-log.ts';
import type { Parts } from './parts.ts';
import { readInitialState, type Sources } from './startup.ts';

type RecoverySources = Sources & Pick<Parts, 'config' | 'snaps' | 'trans'>;

/** Performs one step of a recovery. */
export const step = <T>(failure: string, work: () => MaybePromise<T>): Promise<T> =>
  performStep('ERR_RECOVER', failure, work);

/** Writes a snapshot of the FSM with the new configuration; a checkpoint if it has databases. */
export async function writeSnapshot(
  { fsm, durable }: Pick<Sources, 'fsm' | 'durable'>,
  snaps: SnapshotStore,
  trans: Transport,
  configuration: Configuration,
  clusterID: ClusterID,
  { index, term }: SnapshotEnd,
  configurationIndex: number,
): Promise<void> {
  const snapshot = await step('failed to snapshot FSM', async () =>
    checkSnapshot(await (durable?.checkpoint() ?? fsm.snapshot())),
  );
  try {
    const sink = await step('failed to create snapshot', () =>
      snaps.create(
        SnapshotVersionMax,
        index,
        term,
        configuration,
        configurationIndex,
        trans,
        clusterID,
      ),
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

/** The recovered snapshot is the whole state, so the node may campaign at once. */
export async function allowCampaigns(stable: StableStore): Promise<void> {
  await step('failed to end catching up', async () => {
    if ((await readRecord(stable, CAMPAIGN_INDEX)) === 0) return;
    await writeRecord(stable, CAMPAIGN_INDEX, 0);
  });
}

/** A server that was not recovered may have applied entries that the recovered cluster lacks. */
export async function forgetFormerMembers(stable: StableStore): Promise<void> {
  await step('failed to forget former members', async () => {
    if ((await readRecord(stable, FORMER_MEMBERS)).length === 0) return;
    await writeRecord(stable, FORMER_MEMBERS, []);
  });
}

/**
 * Reads the state of a starting node. If the stable store requests a recovery, it first makes the
 * node the only voter of a new cluster. The new snapshot decides: a start that does not find it
 * begins again, and a start that finds it only does the steps after it.
 */
export async function readRecoveredState(sources: RecoverySources): Promise<InitialState> {
  const { stable, config, self, log } = sources;
  await checkDatabaseMark(stable, sources.durable ?? null, false);
  const before = await readInitialState(sources);
  const request = await readRecord(stable, RECOVERY);
  if (request === null) return before;
  const { clusterID } = request;
  if (before.clusterID !== clusterID) {
    await writeRecord(stable, RECOVERY, { clusterID, hasBegun: true });
    await writeRecoveredSnapshot(sources, before, clusterID);
    await writeRecord(stable, IDENTITY, { clusterID, serverID: self.id });
  }
  await allowCampaigns(stable);
  await forgetFormerMembers(stable);
  await writeRecord(stable, RECOVERY, null);
  log.warn({ 'cluster-id': clusterID }, 'recovered: this server is the only one of a new cluster');
  // The FSM has the state of the new snapshot already.
  return readInitialState({ ...sources, config: { ...config, noSnapshotRestoreOnStart: true } });
}

/**
 * Applies the whole log and then the new configuration, and writes a snapshot. That has a term of
 * its own, so it is newer than all other snapshots, and a start deletes the log that it replaces.
 */
async function writeRecoveredSnapshot(
  sources: RecoverySources,
  { currentTerm, snapshotIndex, terms }: InitialState,
  clusterID: ClusterID,
): Promise<void> {
  const { logs, stable, snaps, trans, config, self, log } = sources;
  const skipped = new SkippedEntries(config.skipEntries ?? [], log);
  const end = { index: Math.max(snapshotIndex, terms.lastIndex) + 1, term: currentTerm + 1 };
  for (let index = snapshotIndex + 1; index < end.index; ) {
    const failure = `failed to get log at index ${index}`;
    const entries = await step(failure, () => scanLog(logs, index, end.index - 1));
    for (const entry of entries) {
      if (entry.type === LogType.LogCommand && skipped.has(entry)) continue;
      await applyEntry(sources, entry);
    }
    index += entries.length;
  }
  const members = new Configuration([{ id: self.id, address: self.address }]);
  const content = { data: encodeConfiguration(members), extensions: null, appendedAt: ZERO_TIME };
  await applyEntry(sources, { ...end, type: LogType.LogConfiguration, ...content });
  await stable.setUint64(KEY_CURRENT_TERM, end.term);
  await writeSnapshot(sources, snaps, trans, members, clusterID, end, end.index);
}

/** Gives a command or a configuration to the method of the FSM that a running node calls. */
async function applyEntry({ fsm, log }: Sources, entry: Log): Promise<void> {
  const isCommand = entry.type === LogType.LogCommand;
  if (!isCommand && entry.type !== LogType.LogConfiguration) return;
  try {
    if (isBatchingFSM(fsm)) await fsm.applyBatch([copyLog(entry)]);
    else if (isCommand) await fsm.apply(copyLog(entry));
    else if (isConfigurationStore(fsm)) {
      const configuration = decodeConfiguration(entry.data ?? new Uint8Array());
      await fsm.storeConfiguration(entry.index, configuration);
    }
  } catch (thrown) {
    throw applyFailure([entry], thrown, log);
  }
}
