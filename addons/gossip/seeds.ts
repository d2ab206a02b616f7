import { isIP } from 'node:net';
import { invalidArgument } from '../../internal/checks.ts';
import type { Clock } from '../../internal/time/clock.ts';
import { sleep } from '../../internal/time/wait.ts';
import { hostLookup } from '../../transport/internal.ts';
import { type Endpoint, formatEndpoint, parseAddress } from './core/address.ts';
import { splitAddress } from './options.ts';

/** The initial retry delay while no peer is known. It doubles up to `intervalMs`. */
const INITIAL_RETRY_MS = 1000;
/** Maximum number of addresses to try per DNS name. */
const MAX_ADDRESSES = 32;

/** Finds the IP addresses of a host. */
export type FindAddresses = (host: string, signal: AbortSignal) => Promise<readonly string[]>;

/** Looks up a host with the system resolver. */
export const lookupHost: FindAddresses = async (host, signal) =>
  (await hostLookup.find(host, signal)).map(({ address }) => address);

/** Resolves an address such as `db.example:7946` to endpoints. Rejects if the lookup fails. */
export async function resolveAddress(
  address: string,
  signal: AbortSignal,
  lookup: FindAddresses = lookupHost,
): Promise<Endpoint[]> {
  const { host, port } = splitAddress(address);
  if (host === '') throw invalidArgument('the address has no host');
  const found = isIP(host) === 0 ? await lookup(host, signal) : [host];
  return found.slice(0, MAX_ADDRESSES).map((ip) => ({ addr: parseAddress(ip), port }));
}

/** Options for {@link runSeedJoinLoop}. */
export interface SeedOptions {
  readonly seeds: readonly string[];
  /** Milliseconds between rounds once a peer is known. */
  readonly intervalMs: number;
  readonly signal: AbortSignal;
  readonly clock: Clock;
  readonly lookup?: FindAddresses;
  /** Whether the endpoint belongs to this node or to a live member. */
  isKnown(endpoint: Endpoint): boolean;
  /** Whether this node has found another member. */
  hasPeers(): boolean;
  /** Attempts a join. Resolves with the failure reason, or `null` on success. */
  join(endpoint: Endpoint): Promise<string | null>;
  /** Called after each round with one message per failed attempt. */
  report(failures: readonly string[]): void;
}

/**
 * Keeps joining the seeds for as long as the node runs, which also heals long network partitions.
 * Names are re-resolved every round, because their addresses may change.
 */
export async function runSeedJoinLoop(options: SeedOptions): Promise<void> {
  const { seeds, intervalMs, signal, clock, hasPeers } = options;
  let pauseMs = Math.min(INITIAL_RETRY_MS, intervalMs);
  while (seeds.length > 0 && !signal.aborted) {
    const tried = new Set<string>();
    const failures = await Promise.all(seeds.map((seed) => joinSeed(seed, tried, options)));
    options.report(failures.flat());
    if (hasPeers()) pauseMs = intervalMs;
    await sleep(clock, pauseMs, signal);
    pauseMs = Math.min(2 * pauseMs, intervalMs);
  }
}

/**
 * Joins a seed's endpoints and returns the failure messages.
 *
 * @param tried the endpoints already tried in this round
 */
async function joinSeed(
  seed: string,
  tried: Set<string>,
  { signal, lookup, isKnown, join }: SeedOptions,
): Promise<string[]> {
  // A failed lookup is retried in the next round: DNS records often lag behind new members.
  const endpoints = await resolveAddress(seed, signal, lookup).catch((error: unknown) =>
    String(error),
  );
  if (typeof endpoints === 'string') return [`${seed}: ${endpoints}`];
  const missing = endpoints.filter((endpoint) => {
    const key = formatEndpoint(endpoint);
    if (signal.aborted || tried.has(key) || isKnown(endpoint)) return false;
    tried.add(key);
    return true;
  });
  const results = await Promise.all(missing.map(join));
  return results.flatMap((failure) => (failure === null ? [] : [`${seed}: ${failure}`]));
}
