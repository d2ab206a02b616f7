import { ZERO_TIME } from '../internal/time/timestamp.ts';
import { checkParts, copyConfiguration } from './arguments.ts';
import { type Config, validateConfig } from './config.ts';
import { type Configuration, checkConfiguration } from './configuration.ts';
import { configurationProposal } from './core/membership/configuration-entries.ts';
import { ErrCantBootstrap, performStep } from './errors.ts';
import type { LogStore, MaybePromise } from './ports/log.ts';
import type { SnapshotStore } from './ports/snapshot.ts';
import {
  KEY_CURRENT_TERM,
  KEY_LAST_VOTE_CANDIDATE,
  readStoredBytes,
  readUint64,
  type StableStore,
} from './ports/stable.ts';
import type { Transport } from './ports/transport.ts';
import { CheckedLogs } from './runtime/log/checked-stores.ts';

/**
 * False for term 1 without a vote, which only a bootstrap writes. If its entry is missing too, a
 * crash interrupted the bootstrap, and it can be repeated. In Go such a node is lost.
 */
async function isBeyondBootstrap(stable: StableStore, term: number): Promise<boolean> {
  return term > 1 || (await readStoredBytes(stable, KEY_LAST_VOTE_CANDIDATE)) !== null;
}

/**
 * True when a node has ever run or been bootstrapped on these stores: there is a term, an entry or
 * a snapshot. Rejects with `ERR_STARTUP` for a store that cannot be read. Go: `HasExistingState`.
 */
export async function hasExistingState(
  logs: LogStore,
  stable: StableStore,
  snaps: SnapshotStore,
): Promise<boolean> {
  checkParts({ logs, stable, snaps });
  const read = <T>(failure: string, work: () => MaybePromise<T>): Promise<T> =>
    performStep('ERR_STARTUP', failure, work);
  const term = await read('failed to read current term', () =>
    readUint64(stable, KEY_CURRENT_TERM),
  );
  if (term > 0 && (await isBeyondBootstrap(stable, term))) return true;
  const checkedLogs = new CheckedLogs(logs);
  const lastIndex = await read('failed to get last log index', () => checkedLogs.lastIndex());
  if (lastIndex > 0) return true;
  return (await read('failed to list snapshots', () => snaps.list())).length > 0;
}

/**
 * Writes the first configuration of a cluster into the stores of a node that has never run. You may
 * do this on every server, if all get the same configuration. Go: `BootstrapCluster`.
 *
 * @param conf the config of the node
 * @param logs gets entry 1, the configuration
 * @param stable gets term 1
 * @param snaps must be empty
 * @param trans encodes the servers of protocol versions below 3
 * @param configuration at least one voter; ids and addresses must be unique
 * @returns resolves when the configuration is durable. Rejects with `ErrCantBootstrap` if there is
 *   any state, `ERR_INVALID_CONFIG`, `ERR_INVALID_CONFIGURATION`, or `ERR_BOOTSTRAP` if a step
 *   failed, which the text names; then call it again
 */
export async function bootstrapCluster(
  conf: Config,
  logs: LogStore,
  stable: StableStore,
  snaps: SnapshotStore,
  trans: Transport,
  configuration: Pick<Configuration, 'servers'>,
): Promise<void> {
  validateConfig(conf);
  checkParts({ logs, stable, snaps, trans });
  const members = copyConfiguration(configuration);
  checkConfiguration(members);
  const step = <T>(failure: string, work: () => MaybePromise<T>): Promise<T> =>
    performStep('ERR_BOOTSTRAP', failure, work);
  const hasState = await step('failed to check for existing state', () =>
    hasExistingState(logs, stable, snaps),
  );
  if (hasState) throw ErrCantBootstrap;
  await step('failed to save current term', () => stable.setUint64(KEY_CURRENT_TERM, 1));
  const proposal = configurationProposal(members, trans, conf.protocolVersion < 3);
  await step('failed to append configuration entry to log', () =>
    logs.storeLog({ index: 1, term: 1, ...proposal, appendedAt: ZERO_TIME }),
  );
}
