/**
 * The steps of a random-step run. They may occur in any order, at any time, on any machine.
 *
 * @module
 */
import {
  corruptEntry,
  corruptSnapshot,
  truncateSegment,
} from '../../../../testing/sim/disk/corruption.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import { isServingRequests } from '../faults.ts';
import { isEmptyVoter, removeMember } from '../operator-tasks.ts';
import { startDrill } from './drill.ts';
import type { Fleet } from './fleet.ts';
import { successorID } from './procedures.ts';
import { type Host, storedClusterID } from './service.ts';
import { backUp, CALL_TIMEOUT_MS, recover, reset, restore } from './subcommands.ts';
import { useWrongPath } from './wrong-path.ts';

const MAX_MACHINES = 5;

/** Acts on a running or stopped machine. Does nothing if the step does not apply. */
export type Step = (fleet: Fleet, host: Host) => void | Promise<void>;

async function stop(fleet: Fleet, host: Host): Promise<void> {
  if (fleet.operator.chance(0.3)) await fleet.operator.stop(host);
  fleet.stop(host);
}

/** Starts some of the machines that are off. */
function startSome(fleet: Fleet): void {
  const { operator } = fleet;
  const share = oneOf(operator.random, [0.5, 1]);
  for (const host of operator.shuffled([...fleet.stopped])) {
    if (operator.chance(share)) fleet.start(host);
  }
}

function restartAll(fleet: Fleet): void {
  for (const host of fleet.all) fleet.stop(host);
  startSome(fleet);
}

/** Replaces a machine. Half the time, the old one keeps its disk and may return. */
function replace(fleet: Fleet, host: Host): Host {
  const { operator } = fleet;
  fleet.retire(host, operator.chance(0.5));
  return fleet.provision(successorID(operator, host), operator.site.service.manifestOf(host));
}

function loseDisk(fleet: Fleet, host: Host): void {
  const successor = replace(fleet, host);
  if (fleet.operator.chance(0.7)) fleet.start(successor);
}

/** Removes a refused voter, after destroying any old disk that it had. Returns true on success. */
export async function removeEmptyVoter({ operator, retired }: Fleet, host: Host): Promise<boolean> {
  for (const leader of operator.hosts.filter(({ isLeader }) => isLeader)) {
    if (!isEmptyVoter(host)) break;
    for (const old of retired) {
      if (old.id === host.id && storedClusterID(old) === storedClusterID(leader))
        retired.delete(old);
    }
    if (!(await operator.waitForExit(removeMember(leader, host)))) continue;
    operator.site.count('empty voters removed');
    return true;
  }
  return false;
}

function loseAllDisks(fleet: Fleet): void {
  for (const host of fleet.all) loseDisk(fleet, host);
}

function corruptDisk(fleet: Fleet, host: Host): void {
  fleet.stop(host);
  oneOf(fleet.operator.random, [corruptEntry, corruptSnapshot, truncateSegment])?.(host.disk);
  fleet.start(host);
}

/** Brings back a retired machine, replacing any that has its ID. */
function reviveOldMachine(fleet: Fleet): void {
  const old = oneOf(fleet.operator.random, [...fleet.retired]);
  if (old === undefined) return;
  const successor = fleet.all.find(({ id }) => id === old.id);
  if (successor !== undefined) {
    if (storedClusterID(successor) === storedClusterID(old)) return;
    fleet.retire(successor, true);
  }
  fleet.revive(old);
}

/** Sets `peers` on the listed machines, effective at their next start. */
export function setPeers(fleet: Fleet, peers: readonly string[]): void {
  const { service } = fleet.operator.site;
  for (const host of fleet.all) if (peers.includes(host.id)) service.setManifest(host, { peers });
}

/** Returns the IDs of the initial voters. */
function peersOf(fleet: Fleet): string[] {
  const { service } = fleet.operator.site;
  return fleet.all.filter((host) => service.isInitialVoter(host)).map(({ id }) => id);
}

function grow(fleet: Fleet, template: Host): void {
  const { operator, all } = fleet;
  const { service, usesGossip, neighbor } = operator.site;
  if (all.length >= MAX_MACHINES) return;
  const id = operator.newID();
  if (usesGossip) {
    const manifest = operator.chance(0.5) ? service.manifestOf(template) : { expect: 0 };
    fleet.start(fleet.provision(id, manifest));
  } else if (neighbor?.hasSameName !== true && operator.chance(0.6)) {
    fleet.start(fleet.provision(id, { join: all.map(({ address }) => address) }));
  } else {
    const host = fleet.provision(id, { peers: [] });
    setPeers(fleet, peersOf(fleet));
    for (const other of operator.hosts) if (operator.chance(0.7)) fleet.start(other);
    fleet.start(host);
  }
}

/** Retires a machine, but only once the cluster has removed it. */
async function shrink(fleet: Fleet, host: Host): Promise<void> {
  const { operator } = fleet;
  const { service, usesGossip } = operator.site;
  const caller = fleet.choose(operator.hosts.filter(isServingRequests));
  const initialVoters = peersOf(fleet).filter((id) => id !== host.id);
  const isNeeded = service.isInitialVoter(host) && (usesGossip || initialVoters.length === 0);
  if (caller === undefined || isNeeded) return;
  const failure = await operator.call(caller, (replica) =>
    replica.leave(host.address, CALL_TIMEOUT_MS),
  );
  if (failure instanceof Error) return;
  fleet.retire(host, true);
  if (!usesGossip) setPeers(fleet, initialVoters);
}

/** Updates some machines to another release, or rolls them back. */
function deployRelease(fleet: Fleet): void {
  const { operator } = fleet;
  const version = oneOf(operator.random, [1, 2]);
  const share = oneOf(operator.random, [0.5, 1]);
  for (const host of fleet.all.filter(() => operator.chance(share))) {
    operator.site.service.releases.set(host.id, version);
    if (!fleet.stopped.has(host)) fleet.start(host);
  }
}

/** Takes a backup, if a replica is ready. */
export async function takeBackup(fleet: Fleet): Promise<void> {
  const host = fleet.choose(fleet.operator.hosts.filter(isServingRequests));
  const backup = host && (await backUp(fleet.operator, host));
  if (backup !== undefined && !(backup instanceof Error)) fleet.backups.push(backup);
}

async function restoreInto(fleet: Fleet, host: Host): Promise<void> {
  const backup = oneOf(fleet.operator.random, fleet.backups);
  if (backup === undefined) return;
  const { operator } = fleet;
  fleet.stop(host);
  if (storedClusterID(host) !== '' && operator.chance(0.7)) await resetHost(fleet, host);
  await restore(
    operator,
    host,
    backup,
    operator.chance(0.1) ? operator.random.next() * 20 : undefined,
  );
  if (operator.chance(0.5)) fleet.start(host);
}

/** Resets a host. If the reset is rejected, occasionally retries with `--accept-data-loss`. */
async function resetHost(fleet: Fleet, host: Host): Promise<void> {
  const { operator } = fleet;
  fleet.stop(host);
  await reset(operator, host, operator.chance(0.15));
}

async function resetAndStart(fleet: Fleet, host: Host): Promise<void> {
  await resetHost(fleet, host);
  if (fleet.operator.chance(0.7)) fleet.start(host);
}

/** Declares all machines lost, and restores a backup onto some of their replacements. */
async function rebuildFromBackup(fleet: Fleet): Promise<void> {
  const { operator } = fleet;
  await takeBackup(fleet);
  operator.abandonAllClusters();
  const hosts = fleet.all.map((host) => replace(fleet, host));
  do await restoreInto(fleet, operator.pickHost(hosts));
  while (operator.chance(0.3));
  startSome(fleet);
}

async function recoverOn(fleet: Fleet, host: Host): Promise<void> {
  for (const other of fleet.all)
    if (other === host || fleet.operator.chance(0.6)) fleet.stop(other);
  await recover(fleet.operator, host, [...fleet.all, ...fleet.retired]);
  fleet.start(host);
}

/** Reassigns an address from one service to the other. */
function recycleAddress(fleet: Fleet, host: Host): void {
  const { operator } = fleet;
  const { neighbor } = operator.site;
  if (operator.chance(0.3)) neighbor?.giveAddressTo(host);
  else if (neighbor !== null) {
    fleet.stop(host);
    neighbor.takeAddressOf(host);
  }
}

/** Starts copies of some disks at another site. Only `peers` with several replicas can detect one. */
function drill(fleet: Fleet): void {
  const { operator, all } = fleet;
  const hosts = all.filter((host) => !host.isCorrupt && operator.chance(0.7));
  if (all.length > 1)
    startDrill(
      operator,
      hosts,
      all.map(({ id }) => id),
    );
}

/** Steps included in every run; without them, most others would have no effect. */
export const COMMON_STEPS: Readonly<Record<string, Step>> = { stop, start: startSome };

/** Each run uses a random subset of these steps. */
export const STEPS: Readonly<Record<string, Step>> = {
  'restart all': restartAll,
  'lose a disk': loseDisk,
  'lose all disks': loseAllDisks,
  'corrupt a disk': corruptDisk,
  'bring an old machine back': reviveOldMachine,
  'use a wrong path': useWrongPath,
  grow,
  shrink,
  release: deployRelease,
  reset: resetAndStart,
  restore: restoreInto,
  'rebuild from backup': rebuildFromBackup,
  recover: recoverOn,
  'recycle an address': recycleAddress,
  'start copies elsewhere': drill,
};
