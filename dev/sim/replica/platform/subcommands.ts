/**
 * CLI subcommands that act on a data directory, and their effect on the monitor's expectations.
 * @module
 */

import type { Backup as Archive } from '../../../../addons/admin/archive/archive.ts';
import { EMPTY_STATUS } from '../../../../addons/admin/empty-status.ts';
import { ResetRejectedError } from '../../../../addons/admin/reset/allow-reset.ts';
import {
  findRecoveryBlocker,
  type MemberResponse,
} from '../../../../addons/cli/recovery-checks.ts';
import { restoreStore } from '../../../../addons/replica/backup/restore.ts';
import type { ReplicaStore } from '../../../../addons/replica/options.ts';
import { randomName } from '../../../../addons/replica/random-name.ts';
import { resetStore } from '../../../../addons/replica/reset/reset-store.ts';
import { utf8ToString } from '../../../../internal/bytes.ts';
import { readStoppedLog } from '../../../../raft/access.ts';
import { asError } from '../../../../raft/errors.ts';
import { RECOVERY, readRecord, writeRecord } from '../../../../raft/ports/stable.ts';
import { DiskStore } from '../../../../testing/sim/disk/disk-log-store.ts';
import { SimStreamLayer } from '../../../../testing/sim/network/sim-stream-layer.ts';
import { SimProcess } from '../../../../testing/sim/world/scheduler.ts';
import { newInmemTransport } from '../../../../transport/inmem-transport.ts';
import type { ReplicaOperator } from './operator.ts';
import { type Host, storedClusterID } from './service.ts';

/** The timeout of the operator's calls. */
export const CALL_TIMEOUT_MS = 3000;
/** The operator kills a subcommand that takes longer. */
const CLI_TIMEOUT_MS = 15_000;

/** A backup and the commands that it must contain. */
export interface Backup {
  readonly open: () => Archive;
  readonly commands: readonly string[];
}

/** Runs a subcommand in its own process on a stopped host. Returns its error, or `null`. */
async function runSubcommand(
  { site }: ReplicaOperator,
  host: Host,
  name: string,
  command: (process: SimProcess) => Promise<void>,
  limitMs = CLI_TIMEOUT_MS,
): Promise<Error | null> {
  const process = new SimProcess(site.network.scheduler, name);
  const results: (Error | null)[] = [];
  process.deliver(0, () => {
    command(process).then(
      () => results.push(null),
      (error: unknown) => results.push(asError(error)),
    );
  });
  await site.until(() => results.length > 0, limitMs);
  process.kill();
  host.disk.crash('power-loss');
  const [result = new Error('the CLI process was killed')] = results;
  host.world.write?.(host.id, `${name}: ${result?.message ?? 'ok'}`);
  site.count(`${name} ${result === null ? 'done' : 'refused'}`);
  return result;
}

async function openStore(host: Host, process: SimProcess): Promise<ReplicaStore> {
  const store = await host.openStore(process);
  return Object.assign(store, { snapshots: await host.openSnapshots(process) });
}

/** Takes a backup on a replica that is ready. */
export async function backUp(operator: ReplicaOperator, host: Host): Promise<Backup | Error> {
  const { monitor, service } = operator.site;
  const commands = monitor.acknowledged(host);
  const open = await operator.call(host, (replica) => service.backUp(replica, CALL_TIMEOUT_MS));
  return open instanceof Error ? open : { open, commands };
}

/** Runs `quorate restore`, killing it after `limitMs`. */
export async function restore(
  operator: ReplicaOperator,
  host: Host,
  backup: Backup,
  limitMs?: number,
): Promise<Error | null> {
  const before = storedClusterID(host);
  const command = async (process: SimProcess): Promise<void> =>
    restoreStore(await openStore(host, process), backup.open(), host.random);
  const failure = await runSubcommand(operator, host, 'restore', command, limitMs);
  if (storedClusterID(host) !== before) operator.createdClusterIDs.add(storedClusterID(host));
  const wasEmpty = before === '' || !operator.site.monitor.hasBeenReady(host);
  if (wasEmpty && storedClusterID(host) !== before)
    operator.site.monitor.expectCommands(host, backup.commands);
  return failure;
}

/** True if the host's log or one of its snapshots contains the command. */
function hasCommand({ disk: { visible } }: Host, command: string): boolean {
  const parts = visible.snapshots.map(({ bytes }) => bytes);
  for (let index = visible.firstIndex; index <= visible.lastIndex; index += 1) {
    parts.push(visible.entry(index)?.data ?? new Uint8Array());
  }
  return parts.some((bytes) => utf8ToString(bytes).includes(command));
}

/** Simulates a former member's response to `quorate recover`. */
function queryMember({ hosts }: ReplicaOperator, member: MemberResponse['member']): MemberResponse {
  const { id, address } = member;
  const host = hosts.find((one) => one.id === id && one.address === address);
  if (!host?.running || host.hasStopped || host.process?.isPaused) {
    return { member, status: new Error('no response') };
  }
  const waiting = { ...EMPTY_STATUS, id, hasData: storedClusterID(host) !== '' };
  return { member, status: { ...waiting, ...host.running.raft?.status() } };
}

/**
 * Runs the checks of `quorate recover` and records the request. Returns the members that responded.
 */
async function requestRecovery(operator: ReplicaOperator, host: Host, store: ReplicaStore) {
  if (host.isCorrupt) throw new Error('the data is corrupt');
  if ((await readRecord(store, RECOVERY)) !== null)
    throw new Error('a recovery is already pending');
  const [snapshot = null] = await store.snapshots.list();
  const { lastIndex, latest } = await readStoppedLog(
    { logs: store, stable: store },
    snapshot,
    [],
    newInmemTransport('')[1],
  );
  const members = latest.servers;
  if (members.length === 0) throw new Error('this server has no cluster data');
  const lastTerm = host.disk.visible.termAt(lastIndex) ?? 0;
  const survivor = { id: host.id, clusterID: storedClusterID(host), lastIndex, lastTerm, members };
  const responses = members.map((member) => queryMember(operator, member));
  const blocker = findRecoveryBlocker(survivor, responses);
  if (blocker !== null) throw new Error(blocker);
  await writeRecord(store, RECOVERY, { clusterID: randomName(host.random), hasBegun: false });
  return responses
    .filter(({ status }) => !(status instanceof Error))
    .map(({ member }) => member.id);
}

/**
 * Runs `quorate recover --yes`, by which the operator asserts that only this host and the
 * responding members still have data. If that is true, the old cluster must accept no more writes,
 * and the new one must have every write held by any of those servers.
 *
 * @param machines all past and present machines that still have a disk
 */
export async function recover(
  operator: ReplicaOperator,
  host: Host,
  machines: readonly Host[],
): Promise<Error | null> {
  const { monitor } = operator.site;
  const old = storedClusterID(host);
  let respondedIDs: readonly string[] = [];
  const failure = await runSubcommand(operator, host, 'recovery', async (process) => {
    respondedIDs = await requestRecovery(operator, host, await openStore(host, process));
  });
  if (storedClusterID(host) === old) return failure;
  operator.createdClusterIDs.add(storedClusterID(host));
  const others = machines.filter((one) => one !== host && storedClusterID(one) !== '');
  const responders = others.filter((one) => one.isUp && respondedIDs.includes(one.id));
  const isHeld = (command: string): boolean =>
    [host, ...responders].some((one) => hasCommand(one, command));
  const commands = [...monitor.expectedCommands(host), ...monitor.ledger.commandsOf(old)].filter(
    isHeld,
  );
  if (responders.length === others.length) monitor.ledger.supersede(old);
  else for (const one of [old, ...others.map(storedClusterID)]) monitor.ledger.abandon(one);
  operator.hasOriginalCluster = false;
  monitor.expectCommands(host, commands);
  return failure;
}

/** Runs `quorate reset` once, passing the addresses of all running replicas. */
async function tryReset(
  operator: ReplicaOperator,
  host: Host,
  acceptDataLoss: string,
): Promise<Error | null> {
  const { network, service, monitor } = operator.site;
  const addresses = operator.hosts.map(({ address }) => address);
  let isAllowed = false;
  const failure = await runSubcommand(operator, host, 'reset', async (clock) => {
    const stream = new SimStreamLayer(network, clock, service.nameOf('operator'), host.random);
    // The CLI reads the files directly if the store does not open, but `resetStore` needs a store.
    const store = await openStore(host, clock).catch(() => openWithoutLog(host, clock));
    const moveAside = (): boolean => (isAllowed = true);
    await resetStore({ id: host.id, addresses, acceptDataLoss, store, moveAside, stream, clock });
  });
  if (!isAllowed) return failure;
  const clusterID = storedClusterID(host);
  if (acceptDataLoss !== '')
    for (const one of [acceptDataLoss, clusterID]) monitor.ledger.abandon(one);
  else if (clusterID === monitor.ledger.activeClusterID) {
    const isElsewhere = (command: string) =>
      operator.machines.some((one) => one !== host && hasCommand(one, command));
    const last = monitor.ledger
      .commandsOf(clusterID)
      .find((one) => hasCommand(host, one) && !isElsewhere(one));
    if (last !== undefined)
      host.world.checker.violated(
        'no-write-is-lost',
        `resetting ${host.id} deletes the last copy of ${last}`,
      );
  }
  host.emptyDisks();
  monitor.expectCommands(host, []);
  return null;
}

/** Opens a host's stable store and snapshots, but not its log. */
async function openWithoutLog(host: Host, process: SimProcess): Promise<ReplicaStore> {
  const lastIndex = (): never => {
    throw new Error('the log is corrupt');
  };
  const snapshots = await host.openSnapshots(process);
  return Object.assign(new DiskStore(host.disk, process, 0), { snapshots, lastIndex });
}

/**
 * Runs `quorate reset`. With `acceptsDataLoss`, retries with the cluster ID named in a rejection.
 */
export async function reset(
  operator: ReplicaOperator,
  host: Host,
  acceptsDataLoss: boolean,
): Promise<Error | null> {
  const rejection = await tryReset(operator, host, '');
  const named = rejection instanceof ResetRejectedError ? rejection.acceptDataLoss : '';
  return acceptsDataLoss && named !== '' ? tryReset(operator, host, named) : rejection;
}
