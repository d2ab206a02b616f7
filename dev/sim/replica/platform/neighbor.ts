import { REPLICA_LIMITS } from '../../../../addons/replica/replica-limits.ts';
import { type Random, randomInteger } from '../../../../internal/random.ts';
import type { ServerID } from '../../../../raft/configuration.ts';
import { InvariantChecker } from '../../../../testing/sim/checker/invariant-checker.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import { initOnce } from '../operator-tasks.ts';
import type { NetworkWithDNS } from './dns.ts';
import { type Host, Service } from './service.ts';
import { ServiceMonitor } from './service-monitor.ts';

const MAX_ADDRESS_REUSE_MS = 6000;

/** A second service with its own client, and either a different name or different server IDs. */
export class Neighbor {
  readonly service: Service;
  readonly #mainService: Service;
  readonly #network: NetworkWithDNS;
  readonly #random: Random;
  readonly #peers: readonly ServerID[];

  constructor(own: Service, network: NetworkWithDNS, ownIDs: readonly ServerID[]) {
    const { scheduler, randomFor, checker: mainChecker, write } = own.cluster.world;
    const checker = new InvariantChecker([], {}, () => scheduler.nowMs);
    network.watchers.set('far', checker);
    const world = {
      ...own.cluster.world,
      site: 'far',
      checker,
      write: write && ((id: string, text: string) => write(`far:${id}`, text)),
      randomFor: (what: string) => randomFor(`far ${what}`),
    };
    this.#mainService = own;
    this.#network = network;
    this.#random = randomFor('neighbor');
    const name = oneOf(this.#random, [own.name, 'billing']);
    const ids = name === own.name ? ['x', 'y', 'z'] : ownIDs;
    this.#peers = ids.slice(0, oneOf(this.#random, [1, 2, 3, 3]));
    this.service = new Service(name, world, REPLICA_LIMITS);
    new ServiceMonitor(this.service, (rule, message) => mainChecker.violated(rule, message));
  }

  /**
   * With `join` or gossip, a replica knows no server IDs and identifies its cluster only by name.
   */
  get hasSameName(): boolean {
    return this.service.name === this.#mainService.name;
  }

  /** Starts all stopped replicas, creating them on first use. */
  start(): void {
    const { service } = this;
    if (service.hosts.length === 0) {
      const [first] = this.#peers.map((id) => service.cluster.add(id));
      if (first !== undefined) initOnce(first);
    }
    for (const host of service.hosts) service.start(host, { peers: this.#peers });
  }

  /** Temporarily assigns a stopped host's address to one of this service's replicas. */
  takeAddressOf({ address }: Host): void {
    this.start();
    const taker = oneOf(this.#random, this.service.hosts);
    const forMs = randomInteger(this.#random, 0, MAX_ADDRESS_REUSE_MS);
    for (const from of this.#mainService.hosts) {
      this.#network.addStaleRecord(from.address, address, taker?.address ?? '', forMs);
    }
  }

  /** Temporarily stops one of this service's replicas and assigns its address to the given host. */
  giveAddressTo({ address }: Host): void {
    const { cluster, hosts } = this.service;
    const giver = oneOf(this.#random, hosts);
    if (giver === undefined) return;
    const forMs = randomInteger(this.#random, 0, MAX_ADDRESS_REUSE_MS);
    cluster.crash(giver, 'kill', forMs);
    for (const from of hosts)
      this.#network.addStaleRecord(from.address, giver.address, address, forMs);
  }
}
