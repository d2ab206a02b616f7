import { type Random, randomInteger } from '../../../../internal/random.ts';
import type { ServerAddress } from '../../../../raft/configuration.ts';
import { SimNetwork } from '../../../../testing/sim/network/network.ts';
import { SimSockets } from '../../gossip/sim-sockets.ts';

/** The target of an unresolvable name. Nothing listens there. */
export const NOWHERE = 'nowhere:0';

/** A stale DNS record. */
interface StaleRecord {
  readonly target: ServerAddress;
  readonly expiresAtMs: number;
}

/** A network with stale DNS records, which `heal()` does not clear. */
export class NetworkWithDNS extends SimNetwork {
  readonly #stale = new Map<string, StaleRecord>();
  readonly #confined = new Map<string, (from: ServerAddress, to: ServerAddress) => void>();

  /** Calls `escaped` whenever a machine at `site` dials an address at another site. */
  confine(site: string, escaped: (from: ServerAddress, to: ServerAddress) => void): void {
    this.#confined.set(site, escaped);
  }

  /** Makes `name` resolve to `target` for `durationMs`, for connections opened by `from`. */
  addStaleRecord(
    from: ServerAddress,
    name: ServerAddress,
    target: ServerAddress,
    durationMs: number,
  ): void {
    this.#stale.set(`${from}>${name}`, { target, expiresAtMs: this.scheduler.nowMs + durationMs });
  }

  override destinationOf(from: ServerAddress, to: ServerAddress): ServerAddress {
    const [site = ''] = from.split(':');
    if (!to.startsWith(`${site}:`)) this.#confined.get(site)?.(from, to);
    const record = this.#stale.get(`${from}>${to}`);
    if (record !== undefined && this.scheduler.nowMs < record.expiresAtMs) return record.target;
    return super.destinationOf(from, to);
  }
}

/** One service's gossip sockets. New machines appear in its DNS record after a delay. */
export class SocketsWithDelayedDNS extends SimSockets {
  readonly #network: SimNetwork;
  readonly #random: Random;
  readonly #listedAtMs = new Map<string, number>();

  constructor(network: SimNetwork, random: Random) {
    super(network, random);
    this.#network = network;
    this.#random = random;
  }

  /** Adds the machine to the DNS record within `maxMs`. */
  registerAfterDelay(address: ServerAddress, maxMs: number): void {
    const atMs = this.#network.scheduler.nowMs + randomInteger(this.#random, 0, maxMs);
    this.#listedAtMs.set(this.endpointOf(address).addr.join('.'), atMs);
  }

  override listening(): string[] {
    const { nowMs } = this.#network.scheduler;
    return super.listening().filter((ip) => (this.#listedAtMs.get(ip) ?? 0) <= nowMs);
  }
}
