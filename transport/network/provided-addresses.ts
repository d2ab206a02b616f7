import { isPromiseLike } from '../../internal/deferred.ts';
import type { Logger } from '../../internal/log/logger.ts';
import type { ServerAddress, ServerID } from '../../raft/configuration.ts';
import type { ServerAddressProvider } from '../../raft/ports/transport.ts';

/** Asks the provider of a transport, if it has one, where the servers are. */
export class ProvidedAddresses {
  readonly #provider: ServerAddressProvider | undefined;
  readonly #logger: Logger;
  /** The provider's last answers, for synchronous callers. */
  readonly #provided = new Map<ServerID, ServerAddress>();

  constructor(provider: ServerAddressProvider | undefined, logger: Logger) {
    this.#provider = provider;
    this.#logger = logger;
  }

  /** The address that the provider gives, or else `fallback`. Never throws or rejects. */
  lookUp(id: ServerID, fallback: ServerAddress): ServerAddress | Promise<ServerAddress> {
    if (this.#provider === undefined) return fallback;
    const failed = (error: unknown): ServerAddress => {
      this.#logger.warn(
        { id, fallback, error },
        'unable to get address for server, using fallback address',
      );
      return fallback;
    };
    try {
      const found = this.#provider.serverAddr(id);
      if (!isPromiseLike(found)) return found;
      return found.then((address) => {
        this.#provided.set(id, address);
        return address;
      }, failed);
    } catch (error) {
      return failed(error);
    }
  }

  /** The same at once: of a provider that answers later, its last answer. */
  lookUpNow(id: ServerID, fallback: ServerAddress): ServerAddress {
    const found = this.lookUp(id, fallback);
    return isPromiseLike(found) ? (this.#provided.get(id) ?? fallback) : found;
  }
}
