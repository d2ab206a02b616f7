import { paced } from '../internal/time/turn-budget.ts';
import { checkComponents } from './arguments.ts';
import { type Config, validateConfig } from './config.ts';
import type { Configuration } from './configuration.ts';
import type { DurableFSM } from './ports/durable-fsm.ts';
import type { FSM } from './ports/fsm.ts';
import type { LogStore } from './ports/log.ts';
import type { SnapshotStore } from './ports/snapshot.ts';
import type { StableStore } from './ports/stable.ts';
import type { Transport } from './ports/transport.ts';
import { CheckedLogs } from './runtime/log/checked-stores.ts';
import { readIntactTerms } from './runtime/log/read-term-index.ts';
import { dataLossError, findUsableLog } from './runtime/log/usable-log.ts';
import { selfOf } from './runtime/shared/node-dependencies.ts';
import { assertStoresOfOneCluster } from './runtime/snapshot/foreign-snapshots.ts';
import { assertSnapshotAccess, skippedSnapshots } from './runtime/snapshot/restore-fsm.ts';
import { readConfigurations } from './runtime/startup/startup.ts';

/**
 * Reads the latest configuration, committed or not, from a stopped node's stores without modifying
 * them. Go: `GetConfiguration`.
 *
 * @param conf the node's settings
 * @param _fsm unused; kept to match Go's signature
 * @param logs the log, which is scanned starting at the latest snapshot
 * @param stable records which snapshot the log depends on
 * @param snaps provides the configuration if it has been compacted out of the log
 * @param trans decodes server addresses for protocol versions below 3
 * @returns the configuration, which is empty if the stores have none. Errors:
 * - `ERR_STATE_CORRUPT`: the log has a gap, or a required snapshot is unreadable or missing
 * - `ERR_SNAPSHOT_PATH`: `snaps` has a snapshot of another cluster
 * - `ERR_INVALID_CONFIG`, or a store's own error
 */
export async function getConfiguration(
  conf: Config,
  _fsm: FSM | DurableFSM,
  logs: LogStore,
  stable: StableStore,
  snaps: SnapshotStore,
  trans: Transport,
): Promise<Configuration> {
  return await paced(conf?.clock, readLatestConfiguration(conf, logs, stable, snaps, trans));
}

async function readLatestConfiguration(
  conf: Config,
  logs: LogStore,
  stable: StableStore,
  snaps: SnapshotStore,
  trans: Transport,
): Promise<Configuration> {
  validateConfig(conf);
  checkComponents({ logs, stable, snaps, trans });
  await assertStoresOfOneCluster(stable, snaps);
  const [newest = null] = await snaps.list();
  const sources = { logs: new CheckedLogs(logs), self: selfOf(conf, trans) };
  const { terms: stored } = await readIntactTerms(sources.logs, newest);
  const skipped = await skippedSnapshots(snaps, newest);
  const { terms, loss } = await findUsableLog(stable, stored, newest, skipped);
  if (loss !== null) {
    await assertSnapshotAccess(snaps);
    throw dataLossError(loss);
  }
  const { latest } = await readConfigurations(sources, terms, newest);
  return latest;
}
