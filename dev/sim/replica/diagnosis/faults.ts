import type { Random } from '../../../../internal/random.ts';
import type { ServerID } from '../../../../raft/configuration.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import { isServingRequests } from '../faults.ts';
import { NOWHERE } from '../platform/dns.ts';
import type { ReplicaOperator } from '../platform/operator.ts';
import { type Host, type Manifest, storedClusterID } from '../platform/service.ts';
import { CALL_TIMEOUT_MS } from '../platform/subcommands.ts';

/** The version of the code that the service runs. */
const RELEASE = 2;
/** An address that silently drops all traffic. */
const FIREWALL = 'firewall:0';
const OPERATOR = 'operator';

/** A one-way link failure between two machines. */
interface BrokenLink {
  readonly from: ServerID;
  readonly to: ServerID;
  readonly repair: () => void;
}

/** A service's servers, with faults that persist until the operator fixes them. */
export class Deployment {
  readonly operator: ReplicaOperator;
  readonly ids: readonly ServerID[];
  /** The cluster that holds the writes: the original, or the one created by the latest recovery. */
  clusterID = '';
  readonly #manifest: Manifest;
  /** The machines that are off, and still have their disks. */
  readonly #off = new Map<ServerID, Host>();
  #links: BrokenLink[] = [];

  constructor(operator: ReplicaOperator, ids: readonly ServerID[], manifest: Manifest) {
    this.#manifest = manifest;
    this.operator = operator;
    this.ids = ids;
    operator.site.network.crashed(FIREWALL, false);
    for (const id of ids) operator.site.service.releases.set(id, RELEASE);
  }

  /** All machines that still have a disk, running or not. */
  get machines(): Host[] {
    return [...this.operator.hosts, ...this.#off.values()];
  }

  /** The replicas that the operator can reach. */
  get reachable(): Host[] {
    const isHidden = ({ id }: Host): boolean =>
      this.#links.some(({ from, to }) => from === OPERATOR && to === id);
    return this.operator.hosts.filter((host) => host.running && !isHidden(host));
  }

  machineOf(id: ServerID): Host | undefined {
    return this.machines.find((host) => host.id === id);
  }

  /** True if no disk holds this server's data. */
  isGone(id: ServerID): boolean {
    const host = this.machineOf(id);
    return host === undefined || storedClusterID(host) === '';
  }

  /** Kills the process of a server, or cuts the power of its machine. */
  stop(id: ServerID, hasPower = true): void {
    const host = this.operator.hosts.find((one) => one.id === id);
    if (host === undefined) return;
    if (hasPower) host.crash('kill');
    this.operator.powerOff(host);
    if (hasPower) this.operator.site.network.powerOn(host.address);
    this.#off.set(id, host);
  }

  /**
   * Starts a stopped server, on a new machine if necessary. Returns false if it is already running.
   */
  start(id: ServerID): boolean {
    const host = this.machineOf(id);
    if (host === undefined) this.operator.add(id, this.#manifest);
    else if (this.#off.delete(id)) this.operator.powerOn(host);
    else return false;
    return true;
  }

  /** Destroys a server's machine and disk. */
  destroy(id: ServerID, hasPower: boolean): void {
    this.stop(id, hasPower);
    this.#off.get(id)?.emptyDisks();
    this.#off.delete(id);
  }

  /** Restarts a server on the given release. This also clears a hung disk. */
  restart(id: ServerID, release: number): void {
    this.operator.site.service.releases.set(id, release);
    this.stop(id);
    this.start(id);
  }

  /** Fixes a server's outdated code or hung disk. Returns false if it has neither. */
  repair(id: ServerID): boolean {
    const isOld = this.operator.site.service.releases.get(id) !== RELEASE;
    if (!isOld && !this.machineOf(id)?.disk.isHanging) return false;
    this.restart(id, RELEASE);
    return true;
  }

  /** Redirects connections from `from` to `to`, so that they reach `leadsTo`. */
  redirect(from: ServerID, to: ServerID, leadsTo: string): void {
    const { network, service } = this.operator.site;
    const redirectFor = (forMs: number): void => {
      network.addStaleRecord(service.nameOf(from), service.nameOf(to), leadsTo, forMs);
      network.reset(service.nameOf(from));
    };
    redirectFor(Number.POSITIVE_INFINITY);
    this.#links.push({ from, to, repair: () => redirectFor(0) });
  }

  /** Blocks large messages from one server to another. */
  blockLargeMessages(from: ServerID, to: ServerID): void {
    const { network, service } = this.operator.site;
    this.#links.push({
      from,
      to,
      repair: network.holdLarge(service.nameOf(from), service.nameOf(to)),
    });
  }

  /**
   * Repairs the links among these servers, or all links of a single server. Returns false if none
   * was broken.
   */
  repairLinks(ids: readonly ServerID[]): boolean {
    const matches = ({ from, to }: BrokenLink): boolean =>
      ids.filter((id) => id === from || id === to).length >= (ids.length > 1 ? 2 : 1);
    const matching = this.#links.filter(matches);
    this.#links = this.#links.filter((link) => !matches(link));
    for (const { repair } of matching) repair();
    return matching.length > 0;
  }
}

/** Injects a fault into server `id` or some of its links. */
type Fault = (deployment: Deployment, id: ServerID, random: Random) => unknown;

const coinFlip = (random: Random): boolean => random.next() < 0.5;

/** Picks a server's inbound or outbound links, to one peer or to all. */
function drawLinks({ ids }: Deployment, id: ServerID, random: Random): [ServerID, ServerID][] {
  const others = ids.filter((other) => other !== id);
  const one = coinFlip(random) ? oneOf(random, others) : undefined;
  const isInbound = coinFlip(random);
  return (one ? [one] : others).map((other) => (isInbound ? [other, id] : [id, other]));
}

function oneWay(deployment: Deployment, id: ServerID, random: Random): void {
  const leadsTo = coinFlip(random) ? FIREWALL : NOWHERE;
  for (const [from, to] of drawLinks(deployment, id, random))
    deployment.redirect(from, to, leadsTo);
}

function losesLarge(deployment: Deployment, id: ServerID, random: Random): void {
  const isMutual = coinFlip(random);
  for (const [from, to] of drawLinks(deployment, id, random)) {
    deployment.blockLargeMessages(from, to);
    if (isMutual) deployment.blockLargeMessages(to, from);
  }
}

function isolated(deployment: Deployment, id: ServerID): void {
  for (const other of [...deployment.ids.filter((one) => one !== id), OPERATOR]) {
    deployment.redirect(other, id, FIREWALL);
    deployment.redirect(id, other, FIREWALL);
  }
}

/** The operator can reach only this server, although the cluster itself is unaffected. */
function operatorFirewalled(deployment: Deployment, id: ServerID): void {
  for (const other of deployment.ids.filter((one) => one !== id))
    deployment.redirect(OPERATOR, other, FIREWALL);
}

/** The operator and this server are on the minority side of a partition. */
function minorityView(deployment: Deployment, id: ServerID, random: Random): void {
  const majority = deployment.ids.filter((one) => one !== id);
  const companions = majority.splice(0, deployment.ids.length >= 5 && coinFlip(random) ? 1 : 0);
  for (const near of [OPERATOR, id, ...companions]) {
    for (const far of majority) {
      deployment.redirect(near, far, FIREWALL);
      deployment.redirect(far, near, FIREWALL);
    }
  }
}

/** All other machines are destroyed. Connections time out, exactly as in a partition. */
function soleSurvivor(deployment: Deployment, id: ServerID): void {
  for (const other of deployment.ids.filter((one) => one !== id)) deployment.destroy(other, false);
}

function lostDisk(deployment: Deployment, id: ServerID, random: Random): void {
  deployment.destroy(id, coinFlip(random));
  deployment.start(id);
}

/** The server is off, and a replica of another service has its address. */
function addressReused(deployment: Deployment, id: ServerID, random: Random): void {
  const { neighbor } = deployment.operator.site;
  neighbor?.start();
  const taker = oneOf(random, neighbor?.service.hosts ?? []);
  deployment.stop(id);
  for (const from of [...deployment.ids, OPERATOR])
    deployment.redirect(from, id, taker?.address ?? NOWHERE);
}

/** The server is off, and the others have removed it if they could. */
async function droppedOut(deployment: Deployment, id: ServerID, random: Random): Promise<void> {
  const { operator } = deployment;
  deployment.stop(id);
  const caller = oneOf(random, operator.hosts.filter(isServingRequests));
  const address = operator.site.service.nameOf(id);
  if (caller) await operator.call(caller, (replica) => replica.leave(address, CALL_TIMEOUT_MS));
}

/** The server's code is too old for the log, so it crash-loops. It may also have lost its disk. */
function oldCode(deployment: Deployment, id: ServerID, random: Random): void {
  if (coinFlip(random)) deployment.destroy(id, true);
  deployment.restart(id, RELEASE - 1);
}

/** A hung disk shows only on a write, and `status` does not write, so the client is resumed. */
function hangingDisk(deployment: Deployment, id: ServerID): void {
  const host = deployment.machineOf(id);
  if (host) host.disk.nextFault = 'hang';
  deployment.operator.site.monitor.isPaused = false;
}

/** Faults that leave the server reachable by the operator. */
export const LINK_FAULTS: Readonly<Record<string, Fault>> = {
  'one way': oneWay,
  'loses large messages': losesLarge,
};

/** Faults that must spare one server, which keeps the data and stays reachable. */
export const SERVER_FAULTS: Readonly<Record<string, Fault>> = {
  dead: (deployment, id, random) => deployment.stop(id, coinFlip(random)),
  destroyed: (deployment, id, random) => deployment.destroy(id, coinFlip(random)),
  'lost disk': lostDisk,
  'hanging disk': hangingDisk,
  isolated,
  'address reused': addressReused,
  'dropped out': droppedOut,
  'old code': oldCode,
};

/** Faults that hide most servers from the operator. They take the server that stays visible. */
export const VIEW_FAULTS: Readonly<Record<string, Fault>> = {
  'operator firewalled': operatorFirewalled,
  'minority view': minorityView,
  'sole survivor': soleSurvivor,
};
