import type { LeaderInfo, ServerAddress } from '../../../index.ts';
import { assertString, listOf } from '../../../internal/validators.ts';
import { withDeadline } from '../../forwarding/retry.ts';
import type { LocalServer, Seeds } from '../local-server.ts';

/** How many of a name's addresses are dialed at once. */
export const MAX_ADDRESSES = 128;
const FUNCTION_TIMEOUT_MS = 5000;
/** Longer than the wait for cached addresses, but short, because it delays the other seeds. */
const LOOKUP_TIMEOUT_MS = 300;
/** Outlasts the 5 seconds after which a resolver tries its second name server. */
const FRESH_LOOKUP_TIMEOUT_MS = 6000;

/** Returns the seeds for one attempt. `signal` ends its waits. */
export type SeedReader = (signal?: AbortSignal) => Promise<ServerAddress[]>;

function readAddresses(value: unknown): ServerAddress[] {
  const addresses = listOf(assertString)('seeds', value).map((address) => address.trim());
  return [...new Set(addresses)].filter((address) => address !== '');
}

/** Limits each wait for `ask`. A late answer serves the next wait, so a slow function works too. */
function withoutHanging({ clock, closing }: LocalServer, ask: () => unknown): SeedReader {
  let unread: Promise<ServerAddress[]> | null = null;
  let wake = (): void => {};
  const call = () =>
    new Promise<void>((resolve) => {
      wake = resolve;
      const answer = (async () => readAddresses(await ask()))();
      void Promise.allSettled([answer]).then(() => {
        unread = answer;
        wake();
      });
    });
  return async (signal) => {
    const timeout = { timeout: FUNCTION_TIMEOUT_MS, signal };
    const limit = { clock, closing, timeout, failure: 'the seeds function did not return' };
    while (unread === null) await withDeadline(limit, call);
    const answer = unread;
    unread = null;
    return answer;
  };
}

/**
 * Validates and copies seeds. Throws `ERR_INVALID_ARGUMENT`, as the returned function may. That
 * function leaves out this server, and checks every address before any is dialed: otherwise, a
 * malformed seed would show only when the others are down.
 *
 * @param check may throw for the list as it was given, which can include this server
 */
export function readSeedNames(
  local: LocalServer,
  seeds: Seeds,
  check?: (all: readonly ServerAddress[]) => void,
): SeedReader {
  const copy = typeof seeds === 'function' ? withoutHanging(local, seeds) : readAddresses(seeds);
  return async (signal) => {
    const all = typeof copy === 'function' ? await copy(signal) : copy;
    check?.(all);
    const others = all.filter((seed) => seed !== local.address);
    for (const seed of others) local.raft.access.dependencies.trans.assertDialable?.(seed);
    return others;
  };
}

/** Returns the addresses of a server, or of a seed if the ID is empty, from the transport's lookup. */
export function resolve(
  { raft, clock, closing }: LocalServer,
  peer: LeaderInfo,
  { isFresh, signal }: { readonly isFresh: boolean; readonly signal: AbortSignal | undefined },
) {
  const { trans } = raft.access.dependencies;
  const timeout = { timeout: isFresh ? FRESH_LOOKUP_TIMEOUT_MS : LOOKUP_TIMEOUT_MS, signal };
  const ended = new AbortController();
  return withDeadline(
    { clock, closing, timeout, failure: `${peer.address} was not resolved` },
    async () => trans.resolveAll?.(peer, { isFresh, signal: ended.signal }) ?? [],
  ).finally(() => ended.abort());
}

/**
 * Does what {@link readSeedNames} does, and replaces a name that has several addresses with all of
 * them. The results are only for dialing. Two may lead to one server, which may be this one.
 */
export function readSeeds(local: LocalServer, seeds: Seeds): SeedReader {
  const names = readSeedNames(local, seeds);
  let turn = 0;
  const expand = async (address: ServerAddress, signal: AbortSignal | undefined) => {
    // If the lookup fails or is slow, the dial waits for it and reports why.
    const all = await resolve(local, { id: '', address }, { isFresh: false, signal }).catch(
      () => [],
    );
    if (all.length < 2) return [address];
    const targets = all.filter((one) => one.address !== local.address).map((one) => one.target);
    if (targets.length <= MAX_ADDRESSES) return targets;
    // The addresses of a huge answer take turns.
    const start = (turn * MAX_ADDRESSES) % targets.length;
    return [...targets.sort(), ...targets].slice(start, start + MAX_ADDRESSES);
  };
  return async (signal) => {
    const expanded = await Promise.all((await names(signal)).map((name) => expand(name, signal)));
    turn += 1;
    return [...new Set(expanded.flat())];
  };
}
