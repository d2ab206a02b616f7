import { promises as dns, type LookupAddress } from 'node:dns';
import { isIP } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { TestCA } from '../../dev/fixtures/certificates.ts';
import { silentLogger as logger } from '../../internal/log/logger.ts';
import { newVirtualClock } from '../../testing/kit/virtual-clock.ts';
import { newNetworkTransportWithConfig } from '../network/new-network-transport.ts';
import { HostLookup } from './host-lookup.ts';
import { splitHostPort } from './socket-address.ts';
import type { StreamLayer } from './stream-layer.ts';
import { newTCPStreamLayer } from './tcp-stream-layer.ts';
import { newTLSStreamLayer } from './tls-stream-layer.ts';

const { signal } = new AbortController();
const FRESH = { signal, isFresh: true };

function records(...ips: string[]): LookupAddress[] {
  return ips.map((address) => ({ address, family: isIP(address) }));
}

function publish(...ips: string[]) {
  // The mock's type is that of the last overload, which returns a single address.
  const found = Object.assign(records(...ips), { address: '', family: 4 });
  const lookup = vi.spyOn(dns, 'lookup').mockResolvedValue(found);
  onTestFinished(() => lookup.mockRestore());
  return lookup;
}

it('lists each usable address once, in one spelling', async () => {
  const names = new HostLookup(async () => records('127.0.0.1', '::1', '127.0.0.1', 'fe80::1'));
  expect(await names.findAll('a.test:1', FRESH, signal)).toEqual(['127.0.0.1:1', '[::1]:1']);
  expect(await names.findAll('[0:0:0:0:0:0:0:1]:01', FRESH, signal)).toEqual(['[::1]:1']);
});

it('falls back to cached addresses only if they need not be fresh', async () => {
  const clock = newVirtualClock();
  const system = vi.fn(async () => records('127.0.0.1'));
  const names = new HostLookup(system, clock);
  const find = (isFresh: boolean) => names.findAll('a.test:1', { signal, isFresh }, signal);
  await find(true);
  system.mockImplementation(() => clock.sleep(1000).then(() => records('127.0.0.2')));
  expect(await Promise.all([find(false), find(true)])).toEqual([['127.0.0.1:1'], ['127.0.0.2:1']]);
  system.mockRejectedValue(new Error('EAI_AGAIN'));
  expect(await find(false)).toEqual(['127.0.0.2:1']);
  await expect(find(true)).rejects.toThrow('EAI_AGAIN');
});

it('verifies the certificate at each address against the name', async () => {
  const credentials = await (await TestCA.create('test')).member({ names: ['all.test'] });
  const layer = await newTLSStreamLayer('127.0.0.1:0', null, { ...credentials, logger });
  onTestFinished(() => layer.close());
  const lookup = publish('127.0.0.1');
  const dial = async (host: string): Promise<void> => {
    const [found] = await layer.resolveAll(`${host}:${splitHostPort(layer.addr()).port}`, FRESH);
    lookup.mockClear();
    (await layer.dial(found?.target ?? '', 0)).destroy();
    expect(lookup).not.toHaveBeenCalled();
  };
  await dial('all.test');
  await expect(dial('other.test')).rejects.toThrow('Host: other.test');
});

it('resolves through a header and a provider, but not for a custom layer', async () => {
  const lookup = publish('127.0.0.1', '127.0.0.2');
  const resolveOver = async (stream: StreamLayer, id: string) => {
    const serverAddressProvider = { serverAddr: async () => 'b.test:2' };
    const config = { stream, header: 9, serverAddressProvider, maxPool: 1, timeout: 0, logger };
    const transport = newNetworkTransportWithConfig(config);
    onTestFinished(() => transport.close());
    const all = await transport.resolveAll({ id, address: 'all.test:1' }, FRESH);
    return all.map(({ target }) => target);
  };
  const open = () => newTCPStreamLayer('127.0.0.1:0', null);
  const inner = await open();
  const custom: StreamLayer = {
    accept: () => inner.accept(),
    addr: () => inner.addr(),
    close: () => inner.close(),
    dial: (...target) => inner.dial(...target),
  };
  expect(await resolveOver(custom, '')).toEqual(['all.test:1']);
  expect(lookup).not.toHaveBeenCalled();
  expect(await resolveOver(await open(), '')).toEqual(['127.0.0.1:1', '127.0.0.2:1']);
  expect(await resolveOver(await open(), 'b')).toEqual(['127.0.0.1:2', '127.0.0.2:2']);
});
