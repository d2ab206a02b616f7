import type { ServerAddress } from '../../../raft/configuration.ts';

/**
 * Proxies in front of servers, like Docker's port mapping or a sidecar. A proxy accepts every
 * connection, and closes it if it cannot pass it on.
 */
export class SimProxies {
  readonly #addresses = new Set<ServerAddress>();
  readonly #restarting = new Set<ServerAddress>();

  /** From now on a proxy accepts the connections to an address, also when no server runs there. */
  add(address: ServerAddress): void {
    this.#addresses.add(address);
  }

  /** True if a proxy accepts the connections to an address. */
  has(address: ServerAddress): boolean {
    return this.#addresses.has(address);
  }

  /** The proxy of a server passes on no new connection, in either direction, until {@link heal}. */
  restart(address: ServerAddress): void {
    this.add(address);
    this.#restarting.add(address);
  }

  /** True if a proxy closes a new connection although its server may run. */
  blocks(from: ServerAddress, to: ServerAddress): boolean {
    return this.#restarting.has(from) || this.#restarting.has(to);
  }

  /** Ends all restarts. */
  heal(): void {
    this.#restarting.clear();
  }
}
