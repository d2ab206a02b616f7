import type { Replica } from '../../../../addons/replica/replica.ts';
import { type Random, randomInteger } from '../../../../internal/random.ts';
import type { ServerAddress, ServerID } from '../../../../raft/configuration.ts';
import { asError } from '../../../../raft/errors.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import { isServingRequests } from '../faults.ts';
import { initOnce } from '../operator-tasks.ts';
import { describeReplica } from '../run-result.ts';
import { type NetworkWithDNS, NOWHERE } from './dns.ts';
import type { Neighbor } from './neighbor.ts';
import { type Host, type Manifest, type Service, storedClusterID } from './service.ts';
import type { ServiceMonitor } from './service-monitor.ts';

/** The timeout for everything the operator waits for. */
const WAIT_TIMEOUT_MS = 90_000;
/** A process that was told to stop is killed after this time. */
const GRACE_MS = 5000;
const MAX_STALE_MS = 3000;

/** The deployment that a {@link ReplicaOperator} manages. */
export interface Site {
  readonly service: Service;
  readonly monitor: ServiceMonitor;
  readonly network: NetworkWithDNS;
  /** The other service, if there is one. */
  readonly neighbor: Neighbor | null;
  /** True if replicas find each other by gossip, and get an address at each start. */
  readonly usesGossip: boolean;
  /** Probability that DNS is temporarily stale after a start. */
  readonly staleDNSProbability: number;
  /** Increments a counter in the search summary. */
  readonly count: (what: string) => void;
  /** Advances time until `isDone` (returning true), for at most `ms`. Throws on a violation. */
  readonly until: (isDone: () => boolean, ms: number) => Promise<boolean>;
}

/** The basic actions that make up procedures. The operator can observe only replica readiness. */
export class ReplicaOperator {
  /** The IDs of the clusters that the operator created with `restore` or `recover`. */
  readonly createdClusterIDs = new Set<string>();
  readonly site: Site;
  readonly random: Random;
  /** Replicas that were told to leave, and so are allowed to stop. */
  readonly decommissioned = new Set<ServerID>();
  /** False once a restore or recovery has created a new cluster. */
  hasOriginalCluster = true;
  /** All past and present machines of the service. */
  readonly machines: Host[] = [];
  /** Virtual time at which a server ID last moved to a different address. */
  lastAddressChangeMs = Number.NEGATIVE_INFINITY;
  readonly #addressByID = new Map<ServerID, ServerAddress>();
  #addressCount = 0;
  #idCount = 0;
  #cancelInit: (() => void) | null = null;
  /** Released addresses, available for reuse. */
  readonly #freeAddresses: ServerAddress[] = [];

  constructor(site: Site) {
    this.site = site;
    this.random = site.service.cluster.world.randomFor('operator');
  }

  get hosts(): readonly Host[] {
    return this.site.service.hosts;
  }

  /** Returns true with the given probability. */
  chance(probability: number): boolean {
    return this.random.next() < probability;
  }

  pickHost(hosts: readonly Host[]): Host {
    const host = oneOf(this.random, hosts);
    if (host === undefined) throw new Error('cannot pick a host: the list is empty');
    return host;
  }

  /** Returns a shuffled copy. */
  shuffled<T>(items: readonly T[]): T[] {
    const ranked = items.map((item) => ({ item, rank: this.random.next() }));
    return ranked.sort((a, b) => a.rank - b.rank).map(({ item }) => item);
  }

  /** Returns an unused server ID. */
  newID(): ServerID {
    this.#idCount += 1;
    return `r${this.#idCount}`;
  }

  /** Creates a machine with an empty disk. It stays off until {@link powerOn}. */
  provision(id: ServerID, manifest: Manifest): Host {
    const { service } = this.site;
    const host = service.cluster.add(id);
    service.setManifest(host, manifest);
    service.cluster.lose(host);
    this.machines.push(host);
    // Makes the Raft invariants forget the votes and entries of an earlier machine with this ID.
    host.emptyDisks();
    return host;
  }

  /** Starts a replica on a new machine. */
  add(id: ServerID, manifest: Manifest): Host {
    const host = this.provision(id, manifest);
    this.powerOn(host);
    return host;
  }

  /** Starts running `init` on a host without data, and gives up on any earlier one. */
  init(host: Host): void {
    this.giveUpOnInit();
    this.#cancelInit = initOnce(host);
  }

  /** Stops retrying an `init` that has not succeeded. */
  giveUpOnInit(): void {
    this.#cancelInit?.();
  }

  /** Declares every cluster so far permanently lost. */
  abandonAllClusters(): void {
    this.hasOriginalCluster = false;
    for (const host of this.machines) this.site.monitor.ledger.abandon(storedClusterID(host));
  }

  /** Starts a new process, first killing any that the platform restarted automatically. */
  start(host: Host, manifest = this.site.service.manifestOf(host)): void {
    host.crash('kill');
    if (this.chance(this.site.staleDNSProbability)) this.#injectStaleDNS(host);
    this.site.service.start(host, manifest);
  }

  /** Kills these hosts' processes and reassigns their addresses, often swapping them. */
  reassignAddresses(hosts: readonly Host[]): void {
    if (!this.site.usesGossip) return;
    for (const host of hosts) {
      host.crash('kill');
      this.#freeAddresses.push(host.address);
    }
    for (const host of hosts) {
      host.address = this.#takeAddress();
      this.#recordAddress(host);
    }
  }

  /** Stops a replica gracefully. */
  async stop(host: Host): Promise<void> {
    const { running } = host;
    if (running !== null) {
      let isClosed = false;
      running.process.deliver(0, () => void running.close().then(() => (isClosed = true)));
      await this.site.until(() => isClosed || !running.process.isAlive, GRACE_MS);
    }
    host.crash('kill');
  }

  /** Takes a machine out of the service, with its disk. */
  powerOff(host: Host): void {
    const { cluster } = this.site.service;
    cluster.world.write?.(host.id, 'is switched off');
    cluster.lose(host);
    if (this.site.usesGossip) this.#freeAddresses.push(host.address);
  }

  /** Powers a machine on with its disk, and with its old address if that is free. */
  powerOn(host: Host, manifest?: Manifest): void {
    const { cluster } = this.site.service;
    const at = this.#freeAddresses.indexOf(host.address);
    if (at >= 0) this.#freeAddresses.splice(at, 1);
    else if (this.site.usesGossip) host.address = this.#takeAddress();
    this.#recordAddress(host);
    cluster.regain(host);
    this.start(host, manifest);
  }

  /** Sleeps for a random time of up to `maxMs`. */
  async pause(maxMs: number): Promise<void> {
    await this.site.until(() => false, randomInteger(this.random, 0, maxMs));
  }

  /** Waits until `isDone` returns true. Throws on timeout. */
  async waitFor(what: string, isDone: () => boolean): Promise<void> {
    if (await this.site.until(isDone, WAIT_TIMEOUT_MS)) return;
    throw new Error(
      [`timed out waiting for ${what}`, ...this.hosts.map(describeReplica)].join('\n  '),
    );
  }

  /** Advances time until a subcommand has exited, and returns its result. */
  async waitForExit<T>(command: Promise<T>): Promise<T> {
    let hasExited = false;
    const result = command.finally(() => (hasExited = true));
    await this.waitFor('the CLI to exit', () => hasExited);
    return result;
  }

  untilReady(hosts = this.hosts): Promise<void> {
    return this.waitFor(`${hosts.map(({ id }) => id)} to be ready`, () =>
      hosts.every(isServingRequests),
    );
  }

  /** Calls a replica. Returns an error if the call fails or the process exits. */
  async call<T>(host: Host, act: (replica: Replica) => Promise<T>): Promise<T | Error> {
    const { running } = host;
    const results: (T | Error)[] = [];
    running?.process.deliver(0, () => {
      const result = act(running.replica).catch(asError);
      void result.then((value) => results.push(value));
    });
    await this.waitFor('a response', () => results.length > 0 || !running?.process.isAlive);
    const [result = new Error(`process ${host.id} exited`)] = results;
    return result;
  }

  /** Retries a call on random replicas until it succeeds. */
  retryCall<T>(hosts: readonly Host[], act: (replica: Replica) => Promise<T>): Promise<T> {
    return this.retry(async () => {
      const host = this.pickHost(hosts);
      await this.untilReady([host]);
      return this.call(host, act);
    });
  }

  /** Retries `attempt` until it returns something other than an error. */
  async retry<T>(attempt: () => Promise<T | Error>): Promise<T> {
    const { scheduler } = this.site.network;
    const untilMs = scheduler.nowMs + WAIT_TIMEOUT_MS;
    for (;;) {
      const result = await attempt();
      if (!(result instanceof Error)) return result;
      if (scheduler.nowMs > untilMs) throw result;
      await this.pause(1000);
    }
  }

  #recordAddress({ id, address }: Host): void {
    const previous = this.#addressByID.get(id) ?? address;
    if (previous !== address) this.lastAddressChangeMs = this.site.network.scheduler.nowMs;
    this.#addressByID.set(id, address);
  }

  #takeAddress(): ServerAddress {
    const at = randomInteger(this.random, 0, this.#freeAddresses.length);
    this.#addressCount += 1;
    return (
      this.#freeAddresses.splice(at, 1)[0] ?? this.site.service.nameOf(`ip${this.#addressCount}`)
    );
  }

  /**
   * Temporarily makes DNS stale in both directions between a starting host and its peers: names
   * resolve to nothing or to the wrong replica. The neighboring service may mistake the host for a
   * lost member.
   */
  #injectStaleDNS(host: Host): void {
    const { network, service, usesGossip } = this.site;
    const neighbor = this.site.neighbor?.service;
    const foreignAddresses = neighbor?.hosts.map(({ address }) => address) ?? [];
    const forMs = (): number => randomInteger(this.random, 0, MAX_STALE_MS);
    if (this.chance(0.3)) this.site.neighbor?.giveAddressTo(host);
    if (usesGossip) service.sockets.registerAfterDelay(host.address, MAX_STALE_MS);
    const others = this.hosts.filter((other) => other !== host);
    const own = others.map(({ address }) => address);
    const wrong = (intended: Host): ServerAddress => {
      const twin = neighbor?.hosts.find(({ id }) => id === intended.id)?.address;
      if (twin !== undefined && this.chance(0.6)) return twin;
      return oneOf(this.random, [NOWHERE, NOWHERE, ...own, ...foreignAddresses]) ?? NOWHERE;
    };
    for (const other of others) {
      if (this.chance(0.7))
        network.addStaleRecord(other.address, host.address, wrong(host), forMs());
      if (this.chance(0.7))
        network.addStaleRecord(host.address, other.address, wrong(other), forMs());
    }
  }
}
