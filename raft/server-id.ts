import { utf8 } from '../internal/bytes.ts';
import { throwInvalid } from '../internal/checks.ts';
import { paced } from '../internal/time/turn-budget.ts';
import { assertNonEmptyString } from '../internal/validators.ts';
import { assertServerName, checkComponents, MAX_NAME_BYTES } from './arguments.ts';
import type { ServerID } from './configuration.ts';
import { performStep } from './errors.ts';
import { visibleID } from './new-members.ts';
import type { MaybePromise } from './ports/log.ts';
import {
  IDENTITY,
  KEY_CURRENT_TERM,
  readRecord,
  readUint64,
  type StableStore,
  writeRecord,
} from './ports/stable.ts';

/** Enough to tell apart the disks that one name ever has, and short enough to type. */
const RANDOM_BYTES = 4;

/** The latest call for each store. Concurrent calls would each find it empty and create an ID. */
const latestCalls = new WeakMap<StableStore, Promise<unknown>>();

/**
 * Returns the server ID that belongs to the data in a stable store, and creates one if the store is
 * empty. Use the result as `Config.localID`. No Go equivalent.
 *
 * A server that lost its data has forgotten its votes and the entries that it acknowledged. Under
 * its old ID, its peers cannot always tell (thesis §3.8); Go servers never can. This function
 * stores the ID with the data, so a server that loses its data also gets a new ID.
 *
 * | The store | Result |
 * | --- | --- |
 * | Has a recorded ID | That ID, even if `name` has changed |
 * | Is empty | `name`, trimmed, with a random suffix, such as `node1-5f3a9c0e`. The ID is recorded durably, and `hasExistingState` remains false. |
 * | Has a term but no recorded ID, as after an import from Go | `name`, unchanged. `newRaft` records it if the configuration lists that ID at the server's address. |
 *
 * The protection has three conditions:
 *
 * - The cluster uses protocol version 3, which is the default.
 * - The log and the stable store are on one disk, so that neither can be lost without the other.
 * - One server bootstraps the cluster with only itself in the configuration. The other servers join
 *   through `addVoter`, because their IDs are unknown until they start.
 *
 * This function cannot detect a data directory that was copied or rolled back, because that
 * directory still contains its ID.
 *
 * @param stable the stable store that you will pass to `newRaft`
 * @param name a readable prefix for a new ID, such as the host name; 1 to 503 bytes
 * @returns the server ID. Errors:
 * - `ERR_INVALID_ARGUMENT`: `stable` is not a stable store, or `name` is empty, too long or has a
 *   control character
 * - `ERR_STARTUP`: the store cannot be read or written; see the error's `cause`
 */
export async function loadOrCreateServerID(stable: StableStore, name: string): Promise<ServerID> {
  return await paced(undefined, loadOrRecordServerID(stable, name, randomSuffix()));
}

/** Like {@link loadOrCreateServerID}, but with a given suffix, so that a simulation is repeatable. */
export async function loadOrRecordServerID(
  stable: StableStore,
  name: string,
  suffix: string,
): Promise<ServerID> {
  checkComponents({ stable });
  checkName(name, MAX_NAME_BYTES - suffix.length);
  const previous = latestCalls.get(stable);
  const call = Promise.resolve(previous).then(() => loadOrRecord(stable, name, suffix));
  latestCalls.set(stable, Promise.allSettled([call]));
  return await call;
}

async function loadOrRecord(stable: StableStore, name: string, suffix: string): Promise<ServerID> {
  const step = <T>(work: () => MaybePromise<T>): Promise<T> =>
    performStep('ERR_STARTUP', 'failed to load or create the server ID', work);
  const identity = await step(() => readRecord(stable, IDENTITY));
  if (identity.serverID !== '') return identity.serverID;
  if ((await step(() => readUint64(stable, KEY_CURRENT_TERM))) > 0) return name;
  const prefix = name.trim();
  if (prefix === '') throwInvalid('name', 'a string that is not empty', name);
  if (visibleID(prefix) !== prefix) {
    throwInvalid('name', 'one line of text without control characters', name);
  }
  const serverID = prefix + suffix;
  await step(() => writeRecord(stable, IDENTITY, { ...identity, serverID }));
  return serverID;
}

function checkName(name: string, maxBytes: number): void {
  assertNonEmptyString('name', name);
  if (utf8(name).length > maxBytes) {
    throwInvalid('name', `a string of at most ${maxBytes} bytes`, name);
  }
  assertServerName('name', name.trim());
}

/** Avoids `Math.random`, which repeats its values if a test or a V8 flag fixes the seed. */
function randomSuffix(): string {
  const bytes = crypto.getRandomValues(new Uint8Array(RANDOM_BYTES));
  return `-${Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('')}`;
}
