import { checkParts } from './arguments.ts';
import { type Config, validateConfig } from './config.ts';
import type { Configuration } from './configuration.ts';
import type { DurableFSM } from './ports/durable-fsm.ts';
import type { FSM } from './ports/fsm.ts';
import type { LogStore } from './ports/log.ts';
import type { SnapshotStore } from './ports/snapshot.ts';
import type { StableStore } from './ports/stable.ts';
import type { Transport } from './ports/transport.ts';
import { CheckedLogs } from './runtime/log/checked-stores.ts';
import { readTermIndex } from './runtime/log/read-term-index.ts';
import { selfOf } from './runtime/parts.ts';
import { logAfter, readConfigurations } from './runtime/startup.ts';

/**
 * Reads the latest configuration, committed or not, from the stores of a stopped node. Changes
 * nothing. Go: `GetConfiguration`.
 *
 * @param conf the config of the node
 * @param _fsm not used; here for the same order of arguments as in Go
 * @param logs the log, which is read from the newest snapshot on
 * @param _stable not used; here for the same order of arguments as in Go
 * @param snaps has the configuration if the log does not have it any more
 * @param trans decodes the servers of protocol versions below 3
 * @returns an empty configuration if the stores have none. Rejects with `ERR_INVALID_CONFIG`, with
 *   `ERR_STATE_DAMAGED` for a log with a gap or a snapshot that is needed and cannot be read, or
 *   with the error of a store
 */
export async function getConfiguration(
  conf: Config,
  _fsm: FSM | DurableFSM,
  logs: LogStore,
  _stable: StableStore,
  snaps: SnapshotStore,
  trans: Transport,
): Promise<Configuration> {
  validateConfig(conf);
  checkParts({ logs, snaps, trans });
  const [newest = null] = await snaps.list();
  const sources = { logs: new CheckedLogs(logs), self: selfOf(conf, trans) };
  const stored = await readTermIndex(sources.logs, newest?.index ?? 0);
  const terms = await logAfter(newest, stored, snaps);
  const { latest } = await readConfigurations(sources, terms, newest);
  return latest;
}
