/** The manual's procedures, under the titles of their sections. Each returns true if it changed something. */
import { ResetRejectedError } from '../../../../addons/admin/reset/allow-reset.ts';
import {
  Configuration,
  type ServerAddress,
  type ServerID,
  ServerSuffrage,
} from '../../../../raft/configuration.ts';
import { endOf, isUpToDate } from '../../../../testing/sim/checker/reference-rules.ts';
import { resolveAlias } from '../aliases.ts';
import type { Host } from '../machines.ts';
import { type Deployment, isEmpty } from './deployment.ts';
import type { Ledger } from './ledger.ts';
import { gone, members, NOT_LOST, recover, reset } from './subcommands.ts';

/** How long the operator waits for a server to start, or for a leader. */
const START_MS = 10_000;

function listedBy(host: Host | undefined, id: ServerID) {
  return host?.raft?.status().members.find((member) => member.id === id);
}

/** "Writes fail or hang": starts the servers that have their data, and checks every link. */
export function restartAndReconnect(deployment: Deployment): boolean {
  const intact = deployment.hosts.filter(({ id }) => !deployment.hasLostData(id));
  const started = intact.filter((host) => deployment.start(host));
  return deployment.repairLinks(deployment.hosts) || started.length > 0;
}

/** "Remove a node". */
export async function removeNode(deployment: Deployment, id: ServerID): Promise<boolean> {
  const { leader } = deployment;
  if (leader === undefined || listedBy(leader, id) === undefined) return false;
  const isRemoved = (await members(deployment, leader.address, { action: 'remove', id })) === null;
  if (isRemoved) deployment.removed.add(id);
  return isRemoved;
}

/** "Add a node" and "Change IP address", unless `join` does that. */
export async function addNode(deployment: Deployment, host: Host): Promise<boolean> {
  await deployment.until(() => !host.isUp || host.hasStopped || host.raft !== null, START_MS);
  const { leader } = deployment;
  const { id, running } = host;
  const address = deployment.addressOf(host);
  if (leader === undefined || running === null) return false;
  const listed = listedBy(leader, id);
  const joins = running.isServing && leader.running?.isServing && !deployment.refused.has(running);
  if (joins || listed?.address === address) return false;
  const isNonvoter = listed
    ? listed.suffrage !== ServerSuffrage.Voter
    : deployment.site.machines.nonvoters.has(id);
  const action = isNonvoter ? 'addNonvoter' : 'add';
  const refusal = await members(deployment, leader.address, { action, id, address });
  if (refusal === null) return true;
  if (refusal.message.includes('remove its ID first')) {
    const isRemoved = await removeNode(deployment, id);
    if (isRemoved) await startEmpty(deployment, [host]);
    return isRemoved;
  }
  if (listed === undefined && refusal.message.includes('start it empty under a new ID')) {
    await startEmpty(deployment, [host]);
    return true;
  }
  // A lost member at that address has a finding of its own.
  const holder = leader.raft?.status().members.find((member) => member.address === address);
  if (holder === undefined || holder.id === id || deployment.hasLostData(holder.id)) return false;
  deployment.move(host);
  return addNode(deployment, host);
}

/** Makes the address at which the others list a server lead to it again, unless `join` does that. */
export async function correctAddress(deployment: Deployment, host: Host): Promise<boolean> {
  const { leader, running, plan } = deployment;
  const observers = leader === undefined ? running : [leader];
  const listed = observers.map((one) =>
    resolveAlias(listedBy(one, host.id)?.address ?? host.address),
  );
  const former = listed.find((address) => address !== host.address);
  if (former === undefined || plan.hasProvider || !running.includes(host)) return false;
  if (await addNode(deployment, host)) return true;
  return !host.running?.isServing && moveBack(deployment, host, former);
}

/** Starts a server at its former address. Whichever server is there has to make way. */
export function moveBack(deployment: Deployment, host: Host, former: ServerAddress): boolean {
  const holder = deployment.machineAt(former);
  if (holder === host) return false;
  if (holder !== undefined) deployment.move(holder);
  deployment.move(host, resolveAlias(former));
  deployment.start(host);
  return true;
}

/** "Start an empty server", in the place of one whose data is given up. */
async function startEmpty(deployment: Deployment, old: readonly Host[]): Promise<void> {
  const { plan, site } = deployment;
  for (const host of old) deployment.lose(host);
  for (const { id, address } of old) {
    const host = deployment.provision(plan.hasGoServer ? undefined : address);
    if (site.machines.nonvoters.has(id)) site.machines.nonvoters.add(host.id);
    await addNode(deployment, host);
  }
}

/** "Reset a server", with "If the reset is refused". */
export async function resetServer(deployment: Deployment, ledger: Ledger, host: Host) {
  deployment.stop(host);
  let error = await reset(deployment, host);
  const { leader } = deployment;
  if (error instanceof ResetRejectedError && leader !== undefined) {
    const mayAccept = deployment.hasAdmin(leader)
      ? !host.knowsCluster && (await ledger.canWrite(START_MS))
      : await removeNode(deployment, host.id);
    if (mayAccept) error = await reset(deployment, host, error.acceptDataLoss);
  }
  if (error !== null) return !deployment.start(host);
  await removeNode(deployment, host.id);
  await startEmpty(deployment, [host]);
  return true;
}

/** Resets a member that refuses the leader. Its removal takes the place of the leader's consent. */
export async function removeAndReset(deployment: Deployment, host: Host, clusterID: string) {
  if (!(await removeNode(deployment, host.id))) return false;
  deployment.stop(host);
  const error = await reset(deployment, host, clusterID);
  if (error !== null) throw error;
  await startEmpty(deployment, [host]);
  return true;
}

/** "A disk is lost". Without a majority, it stops the empty servers, and the next `status` names a survivor. */
export async function replaceDisk(
  deployment: Deployment,
  ledger: Ledger,
  id: ServerID,
  voters: readonly ServerID[],
) {
  if (!deployment.hasLostData(id)) return false;
  if (!(await ledger.canWrite(START_MS))) {
    if (restartAndReconnect(deployment)) return true;
    const lost = voters.filter((voter) => deployment.hasLostData(voter));
    const { running } = deployment;
    // One that shows as WRONG ID may have received data at the address of a lost member.
    const isNew = (host: Host) => isEmpty(host) || !running.some((one) => listedBy(one, host.id));
    const empty = 2 * lost.length >= voters.length ? running.filter(isNew) : [];
    for (const host of empty) {
      deployment.stop(host);
      deployment.keptStopped.add(host);
    }
    return empty.length > 0;
  }
  const host = deployment.machineAt(listedBy(deployment.leader, id)?.address ?? '');
  if (host?.id === id) return deployment.start(host);
  if (!(await removeNode(deployment, id))) return false;
  if (host === undefined || listedBy(deployment.leader, host.id) !== undefined) return true;
  if (deployment.plan.hasGoServer) deployment.move(host);
  if (isEmpty(host)) await addNode(deployment, host);
  else await resetServer(deployment, ledger, host);
  return true;
}

/** Starts a survivor whose recovery is pending, and then replaces all other servers. */
async function rebuildAround(deployment: Deployment, survivor: Host): Promise<boolean> {
  deployment.start(survivor);
  if (!(await deployment.until(() => survivor.isLeader, START_MS))) {
    throw new Error(`${survivor.id} does not lead after its recovery: ${survivor.stopCause}`);
  }
  deployment.site.machines.nonvoters.delete(survivor.id);
  await startEmpty(
    deployment,
    deployment.hosts.filter((host) => host !== survivor),
  );
  return true;
}

/** `recover` says to restart a moved server at the address that it shows. */
function moveBackUnreached(deployment: Deployment, refusal: string): void {
  for (const [, id = '', address = ''] of refusal.matchAll(/(\S+) at ([^\s,]+)/g)) {
    const host = deployment.machineOf(id);
    if (host !== undefined) moveBack(deployment, host, address);
  }
}

/** "Recovering from quorum loss", with "If the recovery is refused". */
export async function recoverFrom(deployment: Deployment, first: Host): Promise<boolean> {
  const { running, plan } = deployment;
  const stopped = new Set(running.filter(isEmpty));
  const isLost = (id: ServerID): boolean =>
    deployment.hasLostData(id) || [...stopped].some((host) => host.id === id);
  let survivor: Host | undefined = first;
  for (let attempt = 0; attempt < running.length && survivor !== undefined; attempt += 1) {
    for (const host of [...stopped, survivor]) deployment.stop(host);
    let refusal: string | undefined = (await recover(deployment, survivor, isLost))?.message;
    if (refusal?.includes('retry in ten seconds')) {
      await deployment.wait(START_MS);
      refusal = (await recover(deployment, survivor, isLost))?.message;
    }
    if (refusal === undefined) {
      if (plan.hasGoServer || !survivor.knowsCluster) deployment.move(survivor);
      return rebuildAround(deployment, survivor);
    }
    const isRaftOnly = (host: Host) => !deployment.hasAdmin(host) && !stopped.has(host);
    if (refusal.includes('#recover-with-go-servers') && running.some(isRaftOnly)) {
      if (deployment.hosts.every((host) => running.includes(host) || isEmpty(host)))
        return recoverInCode(deployment);
    }
    const isNonvoter = deployment.site.machines.nonvoters.has(survivor.id);
    if (isNonvoter && refusal.includes('stop the other survivors')) {
      for (const host of running) stopped.add(host);
      continue;
    }
    deployment.start(survivor);
    if (refusal.startsWith(NOT_LOST)) {
      for (const host of running) deployment.start(host);
      const hasRepaired = restartAndReconnect(deployment);
      for (const host of running) await correctAddress(deployment, host);
      if (!hasRepaired) moveBackUnreached(deployment, refusal);
    }
    const [, newer, named] = /^(\S+) has a newer log|and recover (\w+)/.exec(refusal) ?? [];
    survivor = deployment.machineOf(newer ?? named ?? '');
    if (survivor !== undefined) await deployment.wait(START_MS);
  }
  for (const host of running) deployment.start(host);
  return false;
}

function newestOf(hosts: readonly Host[]): Host {
  return hosts.reduce((newest, host) =>
    isUpToDate(endOf(newest.disk.visible), endOf(host.disk.visible)) ? newest : host,
  );
}

/** Steps 1 and 3 of that runbook: every survivor's `status` counts, and the newest log in any. */
export async function recoverAmongSurvivors(deployment: Deployment): Promise<boolean> {
  const survivors = deployment.hosts.filter((host) => !isEmpty(host));
  const isAsked = (host: Host) => deployment.running.includes(host) && deployment.hasAdmin(host);
  if (survivors.length < 2 || !survivors.every(isAsked) || deployment.leader) return false;
  const newest = newestOf(survivors);
  const members = newest.raft?.status().members ?? [];
  const voters = members.filter(({ suffrage }) => suffrage === ServerSuffrage.Voter);
  const lost = voters.filter(({ id }) => deployment.hasLostData(id));
  return lost.length > 0 && 2 * lost.length >= voters.length && recoverFrom(deployment, newest);
}

/** "Recover with Go servers or a custom store". */
export function recoverInCode(deployment: Deployment): Promise<boolean> {
  for (const host of deployment.hosts) deployment.stop(host);
  const survivor = newestOf(deployment.hosts);
  deployment.move(survivor);
  const { id, address } = survivor;
  deployment.settingsOf(survivor).once = { recovers: new Configuration([{ id, address }]) };
  deployment.count('recoverCluster');
  return rebuildAround(deployment, survivor);
}

/** "A voter is missing after a move", for a Go voter that blocks the election. */
export async function electWithout(deployment: Deployment, blocker: Host): Promise<boolean> {
  const moved = deployment.running.find(({ running }) => running?.isServing && !running.hasJoined);
  if (moved === undefined) return false;
  deployment.stop(blocker);
  await deployment.wait(START_MS);
  const error = await gone(deployment, moved.address, [blocker.id]);
  deployment.start(blocker);
  return error === null;
}
