import { join } from 'node:path';
import { verify } from '../../../addons/cli/verify.ts';
import { durableMap, startReplica } from '../../../addons/replica/index.ts';
import { type Logger, silentLogger } from '../../../index.ts';
import { CLUSTER_ID_LENGTH, RECOVERY, writeRecord } from '../../../raft/ports/stable.ts';
import { newWALStore } from '../../../store/wal/index.ts';
import { freeAddress } from '../cluster/ports.ts';
import { check } from '../command-line.ts';
import { COUNT, commandsOf, entriesAfter } from './map-writes.ts';

/** Under strace on a busy machine, a step can take longer than any usual timeout. */
export const NO_LIMIT_MS = 600_000;
const START_LIMIT_MS = 60_000;

/** A checkpoint deletes nearly all of the log. */
export const CONFIG = {
  heartbeatTimeout: 20,
  electionTimeout: 20,
  leaderLeaseTimeout: 20,
  trailingLogs: 1,
  snapshotInterval: NO_LIMIT_MS,
  diskTimeout: NO_LIMIT_MS,
};

/**
 * Starts a replica on `data` and captures its log messages.
 *
 * @param leader if set, the address to join as a non-voting replica
 */
export async function startMap(data: string, address: string, leader?: string) {
  const logged: string[] = [];
  const capture = (...parts: unknown[]): void => void logged.push(String(parts.at(-1)));
  const logger: Logger = { ...silentLogger, info: capture, error: capture };
  const map = durableMap<string, string>(join(data, 'map'));
  const membership =
    leader === undefined ? { peers: { node: address } } : { address, join: [leader], voter: false };
  const options = { cluster: 'test', id: 'node', data, machine: map, logger, config: CONFIG };
  return { replica: await startReplica({ ...options, ...membership }), map, logged };
}

/** Makes the next startup run its usual checks and then apply the log without a leader. */
async function requestRecovery(directory: string): Promise<void> {
  await using store = await newWALStore({ path: join(directory, 'raft') });
  const request = { clusterID: 'f'.repeat(CLUSTER_ID_LENGTH), hasBegun: false };
  await writeRecord(store, RECOVERY, request);
}

/**
 * Starts a replica on a crash image and checks its map against the acknowledged writes.
 *
 * @param acknowledged the sequence number of the last write that must have survived
 * @throws Error describing the violation
 */
export async function checkMap(
  directory: string,
  acknowledged: number,
  isFollower: boolean,
): Promise<void> {
  const { isGood, lines } = await verify(directory);
  check(isGood, lines.join('; '));
  if (isFollower) await requestRecovery(directory);
  const { replica, map, logged } = await startMap(directory, await freeAddress());
  try {
    check(replica.raft !== null, `the replica failed to start: ${logged.join('; ')}`);
    await replica.sync(START_LIMIT_MS);
    const count = Number(map.get(COUNT) ?? 0);
    check(count >= acknowledged, `write ${acknowledged} is lost, the map ends at ${count}`);
    const found = new Map(map);
    const expected = entriesAfter(count);
    const keys = new Set([...found.keys(), ...expected.keys()]);
    const wrong = [...keys].filter((key) => found.get(key) !== expected.get(key));
    check(wrong.length === 0, `after ${count} writes, these keys are wrong: ${wrong.join(' ')}`);
    check(map.size === expected.size, `expected a size of ${expected.size}, got ${map.size}`);
    for (const command of commandsOf(count + 1)) await replica.apply(command, START_LIMIT_MS);
  } finally {
    await replica.close();
  }
}
