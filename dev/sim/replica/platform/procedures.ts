import type { ServerID } from '../../../../raft/configuration.ts';
import { codeOf } from '../../../../raft/errors.ts';
import {
  corruptEntry,
  corruptSnapshot,
  truncateSegment,
} from '../../../../testing/sim/disk/corruption.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import { isServingRequests } from '../faults.ts';
import { awaitedVoter, removeLostVoter, removeMember } from '../operator-tasks.ts';
import type { ReplicaOperator } from './operator.ts';
import type { Host, Manifest } from './service.ts';
import { CALL_TIMEOUT_MS, reset } from './subcommands.ts';

/** Server IDs; a cluster of size N uses the first N. */
export const IDS = ['a', 'b', 'c', 'd', 'e'];
/** The number of initial voters when bootstrapping through gossip. */
export const BOOTSTRAP_EXPECT = 3;
/** How long a platform's health check gives a new machine to become ready. */
const HEALTH_CHECK_GRACE_MS = 15_000;

/** An operational procedure, run on a cluster whose replicas are all ready. */
export interface Procedure {
  readonly name: string;
  /** Whether the procedure applies to a cluster of this size and discovery mode. */
  readonly appliesTo: (size: number, usesGossip: boolean) => boolean;
  readonly run: (operator: ReplicaOperator) => Promise<void>;
}

/** Returns the manifest of the initial replica with zero-based `index`. */
export function initialManifest({ site }: ReplicaOperator, index: number, size: number): Manifest {
  if (!site.usesGossip) return { peers: IDS.slice(0, size) };
  return { expect: index < BOOTSTRAP_EXPECT ? BOOTSTRAP_EXPECT : 0 };
}

/** Starts `size` replicas on new machines, at staggered times, and runs `init` on the first. */
export async function startAll(
  operator: ReplicaOperator,
  size: number,
  manifest?: Manifest,
): Promise<void> {
  for (const [index, id] of IDS.slice(0, size).entries()) {
    const host = operator.add(id, manifest ?? initialManifest(operator, index, size));
    if (index === 0) operator.init(host);
    await operator.pause(500);
  }
}

/** Performs a rolling restart, optionally with a new manifest. */
async function rollingRestart(operator: ReplicaOperator, manifest?: Manifest): Promise<void> {
  for (const host of operator.shuffled(operator.hosts)) {
    await operator.stop(host);
    await operator.pause(500);
    operator.reassignAddresses([host]);
    operator.start(host, manifest);
    await operator.untilReady([host]);
  }
}

/** Picks the ID of a lost machine's replacement. With gossip, it is usually a new ID. */
export function successorID(operator: ReplicaOperator, lost: Host): ServerID {
  return operator.site.usesGossip && operator.chance(0.8) ? operator.newID() : lost.id;
}

/**
 * Returns the manifest for a replica that has lost its data. If its `peers` still dates from a
 * single-server cluster, it could not find the others, so the runbook says to list them.
 */
function manifestToRejoin({ site, hosts }: ReplicaOperator, lost: Host): Manifest {
  const manifest = site.service.manifestOf(lost);
  if (!('peers' in manifest) || manifest.peers.length > 1) return manifest;
  return { peers: [...new Set([lost, ...hosts].map(({ id }) => id))].sort() };
}

/** Starts a new machine in place of one whose data is permanently lost. */
function addSuccessor(operator: ReplicaOperator, lost: Host, id: ServerID): Host {
  const host = operator.add(id, manifestToRejoin(operator, lost));
  removeLostVoter(operator.site.service.cluster, host);
  return host;
}

async function startSuccessor(
  operator: ReplicaOperator,
  lost: Host,
  callers = operator.hosts,
): Promise<void> {
  const id = successorID(operator, lost);
  if (id !== lost.id && operator.site.service.minVoters === null)
    await removeStopped(operator, lost, callers);
  await operator.untilReady([addSuccessor(operator, lost, id)]);
}

/** Starts a replacement, and destroys it unless it becomes ready in time. Writes must continue. */
async function passesHealthCheck(operator: ReplicaOperator, lost: Host): Promise<boolean> {
  const { monitor, until, count } = operator.site;
  const host = addSuccessor(operator, lost, operator.newID());
  if (await until(() => isServingRequests(host), HEALTH_CHECK_GRACE_MS)) return true;
  operator.powerOff(host);
  count('unready machines stopped');
  const { writes } = monitor;
  await operator.waitFor('two more writes', () => monitor.writes > writes + 1);
  return false;
}

/** Starts a replacement with a new ID, and removes the lost voter only if the replacement asks. */
async function rollOutSuccessor(operator: ReplicaOperator, lost: Host): Promise<void> {
  if (operator.chance(0.5) && (await passesHealthCheck(operator, lost))) return;
  const host = addSuccessor(operator, lost, operator.newID());
  const asksForRemoval = (): boolean => awaitedVoter(host) === lost.id;
  await operator.retry(async () => {
    await operator.waitFor(`${host.id} to join`, () => isServingRequests(host) || asksForRemoval());
    if (isServingRequests(host)) return true;
    // Remove it by ID, because the replacement may have its address.
    const leader = operator.site.service.cluster.newestLeader();
    if (leader !== undefined) await operator.waitForExit(removeMember(leader, lost));
    return new Error(`${host.id} is still waiting for the removal of ${lost.id}`);
  });
}

/** True if the operator removes voters, and every replica's `expect` is the size of the cluster. */
function hasManualRollouts({ hosts, site: { service } }: ReplicaOperator): boolean {
  const manifests = hosts.map((host) => service.manifestOf(host));
  return (
    service.minVoters === null &&
    manifests.every((manifest) => 'expect' in manifest && manifest.expect === hosts.length)
  );
}

async function replaceAll(operator: ReplicaOperator): Promise<void> {
  const isRollout = hasManualRollouts(operator) && operator.chance(0.7);
  for (const host of operator.shuffled(operator.hosts)) {
    if (operator.chance(0.85)) await operator.stop(host);
    operator.powerOff(host);
    await operator.pause(1000);
    await (isRollout ? rollOutSuccessor : startSuccessor)(operator, host);
  }
}

/** Cuts power to all machines and restarts them, at new addresses if they use gossip. */
export async function restartAll(operator: ReplicaOperator): Promise<void> {
  const hosts = operator.shuffled(operator.hosts);
  for (const host of hosts) host.crash('power-loss');
  await operator.pause(1000);
  operator.reassignAddresses(hosts);
  for (const host of hosts) operator.start(host);
}

/** Restarts a replica immediately with an empty disk. */
async function loseDisk(
  operator: ReplicaOperator,
  host = operator.pickHost(operator.hosts),
): Promise<void> {
  operator.powerOff(host);
  addSuccessor(operator, host, host.id);
}

async function corruptDisk(operator: ReplicaOperator): Promise<void> {
  const host = operator.pickHost(operator.hosts);
  host.crash('kill');
  oneOf(operator.random, [corruptEntry, corruptSnapshot, truncateSegment])?.(host.disk);
  operator.start(host);
  await operator.site.until(() => host.hasStopped || isServingRequests(host), CALL_TIMEOUT_MS);
  // Reset it even if it started: the corruption could surface later, after another disk is lost.
  if (!host.isCorrupt) return;
  operator.powerOff(host);
  await operator.retry(() => reset(operator, host, false));
  operator.powerOn(host, manifestToRejoin(operator, host));
}

/** Adds two replicas. */
async function grow(operator: ReplicaOperator): Promise<void> {
  const { hosts, site } = operator;
  if (site.usesGossip) {
    for (const _ of [1, 2]) operator.add(operator.newID(), { expect: 0 });
    return;
  }
  const peers = IDS.slice(0, hosts.length + 2);
  const fresh = peers.slice(hosts.length);
  const mayJoin = site.neighbor?.hasSameName !== true && operator.chance(0.3);
  if (mayJoin && (await growByJoin(operator, fresh))) return;
  await rollingRestart(operator, { peers });
  for (const id of fresh) await operator.untilReady([operator.add(id, { peers })]);
}

/** Adds replicas with `join`, leaving existing manifests unchanged. Rolls back on failure. */
async function growByJoin(operator: ReplicaOperator, ids: readonly ServerID[]): Promise<boolean> {
  const { hosts } = operator;
  const fresh = ids.map((id) => operator.add(id, { join: hosts.map(({ address }) => address) }));
  if (await operator.site.until(() => fresh.every(isServingRequests), 2 * CALL_TIMEOUT_MS))
    return true;
  for (const host of fresh) await decommission(operator, host, hosts);
  return false;
}

/** Decommissions a replica's machine and removes it from the cluster. */
async function decommission(
  operator: ReplicaOperator,
  host: Host,
  staying: readonly Host[],
): Promise<void> {
  const { monitor } = operator.site;
  operator.decommissioned.add(host.id);
  monitor.mayLoseVote(host);
  // The platform would restart a replica that stops, and it would join again.
  await operator.stop(host);
  operator.powerOff(host);
  await removeStopped(operator, host, staying);
}

/** Removes a stopped replica from the cluster, unless it has already been removed. */
async function removeStopped(
  operator: ReplicaOperator,
  host: Host,
  staying: readonly Host[],
): Promise<void> {
  await operator.retryCall(staying, async (replica) => {
    await replica.sync(CALL_TIMEOUT_MS);
    return replica.leave(host.address, CALL_TIMEOUT_MS).then(
      () => true,
      (error: unknown) => codeOf(Object(error).cause) === 'ERR_NOT_MEMBER' || Promise.reject(error),
    );
  });
}

/** Removes two replicas: the last two in `peers`, or the join-only ones. */
async function shrink(operator: ReplicaOperator): Promise<void> {
  const { service, usesGossip } = operator.site;
  const peers = IDS.slice(0, operator.hosts.length - 2);
  const stays = (host: Host): boolean => {
    const manifest = service.manifestOf(host);
    return 'expect' in manifest ? manifest.expect > 0 : peers.includes(host.id);
  };
  const staying = operator.hosts.filter(stays);
  for (const host of operator.hosts.filter((one) => !stays(one))) {
    if (operator.hosts.length > 2) await decommission(operator, host, staying);
    else await leaveGracefully(operator, host, staying);
  }
  if (!usesGossip) await rollingRestart(operator, { peers });
}

/**
 * With two voters, a quorum needs both, so the leaving voter must keep running until it is removed.
 */
async function leaveGracefully(
  operator: ReplicaOperator,
  host: Host,
  staying: Host[],
): Promise<void> {
  const isRemoved = (): boolean => staying.every((one) => hasRemoved(one, host));
  operator.decommissioned.add(host.id);
  while (!isRemoved()) {
    await operator.untilReady([host]);
    operator.site.monitor.mayLoseVote(host);
    await operator.call(host, (replica) => replica.leave(undefined, CALL_TIMEOUT_MS));
  }
  operator.powerOff(host);
}

/** True if the replica's latest configuration is committed and excludes `other`. */
function hasRemoved({ raft }: Host, other: Host): boolean {
  const members = raft?.getConfiguration();
  if (raft === null || members === undefined || members.index() > raft.commitIndex()) return false;
  return members.configuration().servers.every(({ id }) => id !== other.id);
}

/** A machine dies, and the operator removes it or, by mistake, a running one. */
async function leave(operator: ReplicaOperator): Promise<void> {
  const { monitor } = operator.site;
  const dead = operator.pickHost(operator.hosts);
  operator.powerOff(dead);
  await operator.pause(2000);
  const caller = operator.pickHost(operator.hosts);
  const others = operator.hosts.filter((host) => host !== caller);
  const target = operator.chance(0.6) ? operator.pickHost(others) : dead;
  await operator.untilReady([caller]);
  operator.decommissioned.add(target.id);
  monitor.mayLoseVote(target);
  await operator.call(caller, (replica) => replica.leave(target.address, CALL_TIMEOUT_MS));
  const { writes } = monitor;
  await operator.waitFor('two more writes', () => monitor.writes > writes + 1);
  // A replica that was removed by mistake may not regain its vote until the dead one is removed.
  const remaining = operator.hosts.filter((host) => host !== target);
  await startSuccessor(operator, dead, remaining);
}

const always = (): boolean => true;
const toleratesOneFailure = (size: number): boolean => size >= 3;

/** The routine procedures. */
export const PROCEDURES: readonly Procedure[] = [
  { name: 'update', appliesTo: always, run: (operator) => rollingRestart(operator) },
  { name: 'replace all', appliesTo: toleratesOneFailure, run: replaceAll },
  { name: 'restart all', appliesTo: always, run: restartAll },
  { name: 'lose a disk', appliesTo: toleratesOneFailure, run: loseDisk },
  { name: 'corrupt a disk', appliesTo: toleratesOneFailure, run: corruptDisk },
  { name: 'grow', appliesTo: (size) => size < 4, run: grow },
  {
    name: 'shrink',
    appliesTo: (size, usesGossip) => size > (usesGossip ? BOOTSTRAP_EXPECT : 2),
    run: shrink,
  },
  { name: 'leave', appliesTo: toleratesOneFailure, run: leave },
];
