import { describe, invalidConfig, readOptions } from '../../internal/checks.ts';
import { newLineLogger } from '../../internal/log/line-logger.ts';
import type { Reader } from '../../internal/readers.ts';
import { CONFIG_KEYS, type Config, defaultConfig, validateConfig } from '../../raft/config.ts';
import type { ServerID } from '../../raft/configuration.ts';
import type { AllReplicaOptions } from '../options.ts';

/** The entries of sessions and locks count as commands, and hold names of up to 512 bytes. */
const MIN_COMMAND_BYTES = 4096;

function refuse(key: keyof Config, expected: string, value: unknown, why?: string): never {
  const text = `config.${key} must be ${expected}, got ${describe(value)}`;
  throw invalidConfig(why === undefined ? text : `${text}: ${why}`);
}

/** Copies the option `config`, without what is `undefined`. {@link configOf} checks the values. */
export const readConfig: Reader<Partial<Config>> = (name, value) => {
  const given = Object.entries(readOptions(name, value, CONFIG_KEYS, 'ERR_INVALID_CONFIG'));
  const copied = given
    .filter(([, field]) => field !== undefined)
    .map(([key, field]) => [key, Array.isArray(field) ? [...field] : field]);
  return Object.fromEntries(copied);
};

/** Refuses what a plain node can do, but a replica cannot. */
function checkForReplica(config: Config): void {
  const { protocolVersion, maxCommandSize = MIN_COMMAND_BYTES } = config;
  if (config.noSnapshotRestoreOnStart) {
    const why = 'the snapshot also has the sessions and locks of the replicas';
    refuse('noSnapshotRestoreOnStart', 'false', true, why);
  }
  if (!config.shutdownOnRemove) {
    refuse('shutdownOnRemove', 'true', false, 'a replica that was removed stops');
  }
  if (config.preVoteDisabled) {
    const why = 'a replica that was removed would raise its term, and depose each leader it joins';
    refuse('preVoteDisabled', 'false', true, why);
  }
  if (protocolVersion !== 3) {
    refuse('protocolVersion', '3', protocolVersion, 'replicas know each other by their ids');
  }
  if (maxCommandSize < MIN_COMMAND_BYTES) {
    const why = 'it also limits the entries that a replica writes for itself';
    refuse('maxCommandSize', `at least ${MIN_COMMAND_BYTES}`, maxCommandSize, why);
  }
}

/** The settings of the Raft node of a replica. Throws `ERR_INVALID_CONFIG`. */
export function configOf(
  id: ServerID,
  { config = {}, logger }: Pick<AllReplicaOptions<never>, 'config' | 'logger'>,
): Config {
  const { localID = '', logLevel = 'WARN', logOutput } = config;
  if (localID !== '' && localID !== id) refuse('localID', `the id, ${describe(id)}`, localID);
  // Followers serve reads, so they have to learn of commits at once.
  const all = { ...defaultConfig(), eagerCommit: true, ...config, localID: id };
  validateConfig(all);
  checkForReplica(all);
  return { logger: logger ?? newLineLogger('raft', logOutput, logLevel), ...all };
}
