import type { Logger } from '../../internal/log/logger.ts';
import { setBounded } from '../../internal/set-bounded.ts';
import { isPromiseLike } from '../../internal/type-guards.ts';
import { MAX_SERVERS, type ServerAddress, type ServerID } from '../../raft/configuration.ts';
import type { ServerAddressProvider } from '../../raft/ports/transport.ts';

/** Enough for the current members and as many former ones. */
const MAX_CACHED_ADDRESSES = 2 * MAX_SERVERS;

/** Resolves server addresses through an optional `ServerAddressProvider`. */
export class AddressResolver {
  readonly #provider: ServerAddressProvider | undefined;
  readonly #logger: Logger;
  /** The latest results from an async provider, cached for synchronous callers. */
  readonly #cache = new Map<ServerID, ServerAddress>();

  constructor(provider: ServerAddressProvider | undefined, logger: Logger) {
    this.#provider = provider;
    this.#logger = logger;
  }

  get hasProvider(): boolean {
    return this.#provider !== undefined;
  }

  /** Returns the provider's address for `id`, or else `fallback`. Never throws or rejects. */
  resolve(
    id: ServerID,
    fallback: ServerAddress,
    logger = this.#logger,
  ): ServerAddress | Promise<ServerAddress> {
    if (this.#provider === undefined) return fallback;
    const failed = (error: unknown): ServerAddress => {
      logger.warn(
        { id, fallback, error },
        'unable to get address for server, using fallback address',
      );
      return fallback;
    };
    try {
      const found = this.#provider.serverAddr(id);
      if (!isPromiseLike(found)) return found;
      return found.then((address) => {
        setBounded(this.#cache, id, address, MAX_CACHED_ADDRESSES);
        return address;
      }, failed);
    } catch (error) {
      return failed(error);
    }
  }

  /** Resolves an address synchronously, using the cached result if the provider is async. */
  resolveSync(id: ServerID, fallback: ServerAddress): ServerAddress {
    const found = this.resolve(id, fallback);
    return isPromiseLike(found) ? (this.#cache.get(id) ?? fallback) : found;
  }
}
