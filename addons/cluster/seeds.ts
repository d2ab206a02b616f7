import type { MaybePromise, ServerAddress } from '../../index.ts';
import { assertString, listOf } from '../../internal/validators.ts';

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

/** Validates and copies seeds. Throws `ERR_INVALID_ARGUMENT`, as the returned function may. */
export function readSeeds(seeds: Seeds): () => Promise<ServerAddress[]> {
  if (typeof seeds === 'function') return async () => readAddresses(await seeds());
  const addresses = readAddresses(seeds);
  return async () => addresses;
}
