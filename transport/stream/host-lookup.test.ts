import type { LookupAddress } from 'node:dns';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { newVirtualClock, type VirtualClock } from '../../testing/kit/virtual-clock.ts';
import { HostLookup } from './host-lookup.ts';

/** How long a system lookup blocks when DNS is unresponsive. */
const DNS_TIMEOUT_MS = 10_000;

function addressesOf(address: string): LookupAddress[] {
  return [{ address, family: 4 }];
}

/** A fake DNS resolver that runs on virtual time. */
class FakeResolver {
  readonly clock: VirtualClock;
  /** Addresses by name. Any other name fails with ENOTFOUND. */
  readonly addresses = new Map<string, string>();
  /** Names whose lookups time out. */
  readonly unresponsive = new Set<string>();
  readonly queries: string[] = [];
  threads = 0;
  peakThreads = 0;

  constructor(clock: VirtualClock) {
    this.clock = clock;
  }

  async system(name: string): Promise<LookupAddress[]> {
    this.queries.push(name);
    this.threads += 1;
    this.peakThreads = Math.max(this.peakThreads, this.threads);
    await this.clock.sleep(this.unresponsive.has(name) ? DNS_TIMEOUT_MS : 1);
    this.threads -= 1;
    const address = this.addresses.get(name);
    if (address !== undefined && !this.unresponsive.has(name)) return addressesOf(address);
    const code = this.unresponsive.has(name) ? 'EAI_AGAIN' : 'ENOTFOUND';
    throw Object.assign(new Error(`getaddrinfo ${code} ${name}`), { code });
  }
}

let clock: VirtualClock;
let resolver: FakeResolver;
let lookup: HostLookup;
let maxThreads: number;
const neverAborted = (): AbortSignal => new AbortController().signal;

beforeEach(() => {
  clock = newVirtualClock();
  maxThreads = 1;
  resolver = new FakeResolver(clock);
  lookup = new HostLookup(resolver.system.bind(resolver), clock);
  for (const name of ['a', 'b', 'c']) resolver.addresses.set(name, `10.0.0.${name}`);
});
afterEach(() => {
  expect(resolver.peakThreads).toBeLessThanOrEqual(maxThreads);
});

/** Resolves `name` and returns the elapsed milliseconds. */
async function timeLookup(name: string): Promise<number> {
  const startMs = clock.monotonicMs();
  expect(await lookup.find(name, neverAborted())).toEqual(addressesOf(`10.0.0.${name}`));
  return clock.monotonicMs() - startMs;
}

describe('HostLookup with unresponsive DNS', () => {
  it('uses at most one thread and still resolves cached names promptly', async () => {
    for (const name of ['a', 'b', 'c']) await timeLookup(name);
    for (const name of ['dead1', 'dead2', 'dead3']) resolver.unresponsive.add(name);
    const dead = [...resolver.unresponsive].map((name) => lookup.find(name, neverAborted()));
    const failures = Promise.allSettled(dead);
    for (const name of ['a', 'b', 'c', 'a']) expect(await timeLookup(name)).toBeLessThan(250);
    for (const { status } of await failures) expect(status).toBe('rejected');
  });

  it('drops queued refreshes once their connections close', async () => {
    for (const name of ['a', 'b', 'c']) await timeLookup(name);
    for (const name of ['a', 'b', 'c']) resolver.unresponsive.add(name);
    const closing = new AbortController();
    for (const name of ['a', 'b', 'c']) await lookup.find(name, closing.signal);
    closing.abort();
    await clock.sleep(3 * DNS_TIMEOUT_MS);
    expect(resolver.queries.slice(3)).toEqual(['a']);
  });

  it('coalesces concurrent lookups of the same name', async () => {
    resolver.unresponsive.add('dead');
    const dials = Array.from({ length: 50 }, () => lookup.find('dead', neverAborted()));
    for (const { status } of await Promise.allSettled(dials)) expect(status).toBe('rejected');
    expect(resolver.queries).toEqual(['dead']);
  });

  it('falls back to the last known address', async () => {
    await timeLookup('a');
    resolver.unresponsive.add('a');
    expect(await timeLookup('a')).toBeLessThan(250);
    await clock.sleep(DNS_TIMEOUT_MS);
    expect(await timeLookup('a')).toBeLessThan(250);
  });

  it('skips a queued lookup after all its callers abort', async () => {
    for (const name of ['dead1', 'dead2']) resolver.unresponsive.add(name);
    const dials = [...resolver.unresponsive].map((name) => {
      const abort = new AbortController();
      clock.setTimer(1000, () => abort.abort());
      return lookup.find(name, abort.signal);
    });
    await Promise.all(dials.map((dial) => expect(dial).rejects.toThrow('operation was canceled')));
    await clock.sleep(2 * DNS_TIMEOUT_MS);
    expect(resolver.queries).toEqual(['dead1']);
  });
});

describe('HostLookup', () => {
  it('returns the new address after a DNS record changes', async () => {
    await timeLookup('a');
    resolver.addresses.set('a', '10.0.0.9');
    expect(await lookup.find('a', neverAborted())).toEqual(addressesOf('10.0.0.9'));
  });

  it('picks up a changed address once a delayed refresh has run', async () => {
    await timeLookup('a');
    resolver.addresses.set('a', '10.0.0.9');
    resolver.unresponsive.add('dead').add('dead2');
    void lookup.find('dead', neverAborted()).catch(() => {});
    await timeLookup('a');
    void lookup.find('dead2', neverAborted()).catch(() => {});
    await clock.sleep(DNS_TIMEOUT_MS);
    expect(await lookup.find('a', neverAborted())).toEqual(addressesOf('10.0.0.9'));
  });

  it('discards the cached address on ENOTFOUND', async () => {
    await timeLookup('a');
    resolver.addresses.delete('a');
    for (let i = 0; i < 2; i += 1) {
      await expect(lookup.find('a', neverAborted())).rejects.toMatchObject({ code: 'ENOTFOUND' });
    }
  });

  it('runs the next queued lookup after ENOTFOUND', async () => {
    const gone = expect(lookup.find('gone', neverAborted())).rejects.toMatchObject({
      code: 'ENOTFOUND',
    });
    void lookup.find('a', neverAborted());
    await gone;
    await clock.sleep(10);
    expect(resolver.queries).toEqual(['gone', 'a']);
  });

  it('queues an uncached name behind the running lookup', async () => {
    resolver.unresponsive.add('dead');
    void lookup.find('dead', neverAborted()).catch(() => {});
    expect(await timeLookup('a')).toBeLessThan(DNS_TIMEOUT_MS + 10);
  });
});

describe('HostLookup.prefetch', () => {
  const prefetch = (name: string, signal = neverAborted()) => lookup.prefetch(`${name}:1`, signal);

  it('caches a name for a dial during a DNS outage, and keeps it if a refresh fails', async () => {
    await prefetch('a');
    resolver.unresponsive.add('a');
    await prefetch('a');
    expect(await timeLookup('a')).toBeLessThan(250);
  });

  it('does not delay a dial behind dead names, even if its own name is queued', async () => {
    maxThreads = 2;
    for (const name of ['dead1', 'dead2']) resolver.unresponsive.add(name);
    for (const name of ['dead1', 'dead2', 'a']) void prefetch(name);
    await clock.sleep(5);
    expect(await timeLookup('a')).toBe(1);
  });

  it('shares one thread with the dials of the same name', async () => {
    resolver.unresponsive.add('dead');
    const dial = () => lookup.find('dead', neverAborted()).catch(() => {});
    await Promise.all([dial(), prefetch('dead')]);
    await Promise.all([prefetch('dead'), clock.sleep(5).then(dial)]);
    expect(resolver.queries).toEqual(['dead', 'dead']);
  });

  it('skips queued names once it is aborted', async () => {
    const stop = new AbortController();
    resolver.unresponsive.add('dead');
    clock.setTimer(5, () => stop.abort());
    await Promise.all(['dead', 'a'].map((name) => prefetch(name, stop.signal)));
    expect(resolver.queries).toEqual(['dead']);
  });

  it('does nothing for IP addresses', async () => {
    await Promise.all([prefetch('10.0.0.1'), prefetch('[::1]')]);
    expect(resolver.queries).toEqual([]);
  });

  it('does nothing if the thread pool is small', async () => {
    vi.stubEnv('UV_THREADPOOL_SIZE', '2');
    onTestFinished(() => void vi.unstubAllEnvs());
    await prefetch('a');
    expect(resolver.queries).toEqual([]);
  });
});
