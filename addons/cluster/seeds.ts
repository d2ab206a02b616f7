import type { MaybePromise, ServerAddress } from '../../index.ts';
import { assertString, listOf } from '../../internal/validators.ts';
import type { LocalServer } from './local-server.ts';

/**
 * The Raft addresses of other servers. The list may include this server, so that every server can
 * use the same one. Surrounding spaces and empty items are ignored. A function is called for each
 * attempt, and may throw while it has no answer.
 */
export type Seeds = readonly ServerAddress[] | (() => MaybePromise<readonly ServerAddress[]>);

function readAddresses(value: unknown): ServerAddress[] {
  const addresses = listOf(assertString)('seeds', value).map((address) => address.trim());
  return [...new Set(addresses)].filter((address) => address !== '');
}

/**
 * Validates and copies seeds. Throws `ERR_INVALID_ARGUMENT`, as the returned function may. That
 * function leaves out this server, and checks every address before any is dialed: otherwise, a
 * malformed seed would show only when the others are down.
 */
export function readSeeds(local: LocalServer, seeds: Seeds): () => Promise<ServerAddress[]> {
  const copy = typeof seeds === 'function' ? seeds : readAddresses(seeds);
  return async () => {
    const all = typeof copy === 'function' ? readAddresses(await copy()) : copy;
    const others = all.filter((seed) => seed !== local.address);
    for (const seed of others) local.raft.access.dependencies.trans.assertDialable?.(seed);
    return others;
  };
}
