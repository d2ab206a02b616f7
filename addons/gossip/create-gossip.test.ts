import { afterEach, describe, expect, it, vi } from 'vitest';
import { needs } from '../../dev/fixtures/needs.ts';
import { transfer } from '../../dev/fixtures/ownership.ts';
import { GENEROUS_MS } from '../../dev/fixtures/real-world.ts';
import { starvingCalls } from '../../dev/fixtures/retry-loop.ts';
import { silentLogger } from '../../internal/log/logger.ts';
import { systemClock } from '../../internal/time/clock.ts';
import { parseAddress } from './core/address.ts';
import { createGossip } from './create-gossip.ts';
import type { Gossip } from './gossip.ts';
import { type GossipOptions, resolveProfile, splitAddress } from './options.ts';
import { StreamClient } from './stream-client.ts';

const KEY = 'cg8StVXbQJ0gPvMd9o7yrg==';
const OTHER_KEY = 'l4ZkaypGLT8AsB0LBldthw==';
const open: Gossip[] = [];

async function start(options: Partial<GossipOptions> & { name: string }): Promise<Gossip> {
  const gossip = await createGossip({
    bind: '127.0.0.1:0',
    profile: 'local',
    logger: silentLogger,
    ...options,
    // Short intervals but a long suspicion timeout, so that a busy machine is not declared dead.
    config: {
      probeInterval: 200,
      probeTimeout: 100,
      gossipInterval: 20,
      suspicionMult: 1000,
      ...options.config,
    },
  });
  open.push(gossip);
  return gossip;
}

afterEach(async () => {
  await Promise.all(open.splice(0).map((gossip) => gossip.close()));
});

/** Resolves with the peer's name on the next event of this type. */
function nextPeerEvent(gossip: Gossip, type: 'new_peer' | 'update' | 'peer_failed' | 'peer_left') {
  return new Promise<string>((resolve) => {
    const off = gossip.on(type, ({ peer }) => {
      off();
      resolve(peer.name);
    });
  });
}

describe('createGossip', () => {
  it('lets the event loop turn while its methods are called in a loop', async () => {
    const gossip = await start({ name: 'a' });
    const calls = [
      () => gossip.join([]),
      () => gossip.join(['']),
      () => gossip.close(),
      () => gossip.join([]),
      () => gossip.leave(),
    ];
    expect(await starvingCalls(systemClock, calls)).toEqual([]);
  });

  it('refuses to join an address without a host', async () => {
    const gossip = await start({ name: 'a' });
    await expect(gossip.join([''])).rejects.toMatchObject({
      code: 'ERR_GOSSIP_JOIN',
      message: 'failed to join any member: (empty): the address has no host',
    });
    await expect(gossip.join([':7946'])).rejects.toThrow(':7946: the address has no host');
  });

  it.for([
    { title: 'IPv4', bind: '127.0.0.1:0', options: {} },
    { title: 'IPv6', bind: '[::1]:0', options: {} },
    {
      title: 'encrypted, with a label',
      bind: '127.0.0.1:0',
      options: { secretKeys: [KEY], label: 'x' },
    },
    {
      title: 'memberlist protocol',
      bind: '127.0.0.1:0',
      options: { protocol: 'memberlist' } as const,
    },
  ])(
    'discovers members and their tags and state through a seed: $title',
    async ({ bind, options }, context) => {
      if (bind.startsWith('[')) needs(context, 'IPv6');
      const a = await start({ name: 'a', bind, tags: { role: 'db' }, ...options });
      a.setLocalState('load', 0.5);
      const b = await start({ name: 'b', bind, seeds: [a.address], ...options });
      const hasState = nextPeerEvent(b, 'update');
      expect(await nextPeerEvent(a, 'new_peer')).toBe('b');
      expect(await hasState).toBe('a');
      const [seen] = b.members();
      expect(seen).toMatchObject({ name: 'a', status: 'alive', tags: { role: 'db' } });
      expect(b.peerState('a')).toEqual({ load: 0.5 });
      expect(b.peerKeys('a')).toEqual(['load']);
      a.setLocalState('load', undefined);
      await nextPeerEvent(b, 'update');
      expect(b.peerValue('a', 'load')).toBeUndefined();
    },
  );

  it('distinguishes a graceful leave from a failure', async () => {
    const a = await start({ name: 'a' });
    const b = await start({ name: 'b', seeds: [a.address] });
    await Promise.all([nextPeerEvent(a, 'new_peer'), nextPeerEvent(b, 'new_peer')]);
    const left = nextPeerEvent(a, 'peer_left');
    await b.leave();
    await b.close();
    expect(await left).toBe('b');
    expect(a.members().map(({ status }) => status)).toEqual(['alive', 'left']);

    const c = await start({ name: 'c', config: { suspicionMult: 1 } });
    const failed = nextPeerEvent(c, 'peer_failed');
    const d = await start({ name: 'd', seeds: [c.address] });
    await nextPeerEvent(c, 'new_peer');
    await d.close();
    expect(await failed).toBe('d');
    await expect.poll(() => c.members().map(({ status }) => status)).toEqual(['alive', 'failed']);
  });

  it('rotates the encryption key without a restart', async () => {
    const a = await start({ name: 'a', secretKeys: [KEY] });
    const b = await start({ name: 'b', secretKeys: [KEY], seeds: [a.address] });
    await nextPeerEvent(a, 'new_peer');
    for (const { keys } of [a, b]) keys?.add(OTHER_KEY);
    for (const { keys } of [a, b]) keys?.use(OTHER_KEY);
    for (const { keys } of [a, b]) keys?.remove(KEY);
    b.setLocalState('key', 'new');
    await nextPeerEvent(a, 'update');
    expect(a.peerValue('b', 'key')).toBe('new');
    const outsider = await start({ name: 'outsider', secretKeys: [KEY] });
    await expect(outsider.join([a.address])).rejects.toMatchObject({ code: 'ERR_GOSSIP_JOIN' });
  });

  it('delivers each event once to async iterators and listeners', async () => {
    const a = await start({ name: 'a' });
    const b = await start({ name: 'b' });
    expect(await b.join([a.address])).toBe(1);
    const names: string[] = [];
    a.on('user_event', ({ name }) => names.push(name));
    const events = b[Symbol.asyncIterator]();
    a.sendEvent('deploy', Uint8Array.of(1));
    const { value } = await events.next();
    expect(value).toMatchObject({ type: 'user_event', name: 'deploy', payload: Uint8Array.of(1) });
    expect(names).toEqual(['deploy']);
    await b.close();
    expect(await events.next()).toEqual({ done: true, value: undefined });
  });

  it('returns keys that the caller can transfer', async () => {
    const { keys } = await start({ name: 'a', secretKeys: [new Uint8Array(32).fill(1)] });
    for (const key of keys?.keys ?? []) transfer(key);
    expect(keys?.keys).toEqual([new Uint8Array(32).fill(1)]);
  });

  it('starts with a higher incarnation than earlier processes with the same name', async () => {
    const startedS = Math.floor(Date.now() / 1000);
    const { address } = await start({ name: 'a' });
    const { host, port } = splitAddress(address);
    const wire = { keyring: null, label: '', compress: false, checksum: false, maxPacketBytes: 0 };
    const response = await new StreamClient(wire).request(
      { addr: parseAddress(host), port },
      { kind: 'pushPull', join: false, nodes: [], userState: new Uint8Array(0) },
      GENEROUS_MS,
    );
    const [self] = response.kind === 'pushPull' ? response.nodes : [];
    expect(self?.incarnation).toBeGreaterThanOrEqual(startedS);
  });

  it('rate-limits warnings caused by an untrusted client', async () => {
    const warn = vi.fn();
    const { address } = await start({ name: 'a', logger: { ...silentLogger, warn } });
    const { host, port } = splitAddress(address);
    const wire = { keyring: null, label: '', compress: false, checksum: false, maxPacketBytes: 0 };
    const source = { sourceAddr: null, sourcePort: 0, sourceNode: '' };
    const ping = { kind: 'ping', seqNo: 1, node: 'other', ...source } as const;
    const to = { addr: parseAddress(host), port };
    const send = () => new StreamClient(wire).request(to, ping, GENEROUS_MS);
    await Promise.allSettled([send(), send(), send()]);
    expect(warn.mock.calls.map(([, message]) => message)).toEqual(['Got ping for unexpected node']);
  });

  it('rejects an interval of 0', () => {
    for (const name of ['gossipInterval', 'pushPullInterval', 'reconnectInterval']) {
      expect(() => resolveProfile({ name: 'a', config: { [name]: 0 } })).toThrow(`config.${name}`);
    }
  });

  it.each([
    [{ name: '' }, 'ERR_GOSSIP_CONFIG'],
    [{ name: 'a', bind: 'localhost:1' }, 'ERR_GOSSIP_CONFIG'],
    [{ name: 'a', secretKeys: ['short'] }, 'ERR_GOSSIP_KEY'],
    [{ name: 'a', tags: { long: 'x'.repeat(600) } }, 'ERR_GOSSIP_TOO_LARGE'],
    [{ name: 'a', config: { probeTimeout: 5000 } }, 'ERR_GOSSIP_CONFIG'],
  ])('rejects %j', async (options, code) => {
    await expect(start(options)).rejects.toMatchObject({ code });
  });
});
