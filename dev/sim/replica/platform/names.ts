import { type Random, randomInteger } from '../../../../internal/random.ts';
import type { ServerAddress } from '../../../../raft/configuration.ts';
import { SimNetwork } from '../../../../testing/sim/network/network.ts';
import { SimSockets } from '../../gossip/sim-sockets.ts';

/** Where a name leads that does not resolve: nobody listens there. */
export const NOWHERE = 'nowhere:0';

/** An answer of DNS that is out of date. */
interface StaleRecord {
  readonly leadsTo: ServerAddress;
  readonly untilMs: number;
}

/** A network whose names may be out of date. Healing it does not correct them. */
export class NetworkWithNames extends SimNetwork {
  readonly #stale = new Map<string, StaleRecord>();

  /** For so long, the connections that `from` opens to `name` reach another address. */
  mislead(from: ServerAddress, name: ServerAddress, leadsTo: ServerAddress, forMs: number): void {
    this.#stale.set(`${from}>${name}`, { leadsTo, untilMs: this.scheduler.nowMs + forMs });
  }

  override destinationOf(from: ServerAddress, to: ServerAddress): ServerAddress {
    const record = this.#stale.get(`${from}>${to}`);
    if (record !== undefined && this.scheduler.nowMs < record.untilMs) return record.leadsTo;
    return super.destinationOf(from, to);
  }
}

/** The gossip of one service, whose name in DNS has a new machine only after a while. */
export class SocketsWithLateName extends SimSockets {
  readonly #network: SimNetwork;
  readonly #random: Random;
  readonly #listedAtMs = new Map<string, number>();

  constructor(network: SimNetwork, random: Random) {
    super(network, random);
    this.#network = network;
    this.#random = random;
  }

  /** The name gets this machine within `maxMs`. */
  listLate(address: ServerAddress, maxMs: number): void {
    const atMs = this.#network.scheduler.nowMs + randomInteger(this.#random, 0, maxMs);
    this.#listedAtMs.set(this.endpointOf(address).addr.join('.'), atMs);
  }

  override listening(): string[] {
    const { nowMs } = this.#network.scheduler;
    return super.listening().filter((ip) => (this.#listedAtMs.get(ip) ?? 0) <= nowMs);
  }
}
