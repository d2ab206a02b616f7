import { promises as dns } from 'node:dns';
import { expect, it, onTestFinished, vi } from 'vitest';
import { TestCA } from '../../dev/fixtures/certificates.ts';
import { silentLogger } from '../../internal/log/logger.ts';
import { newMessageStreamLayer } from '../message/index.ts';
import { newMux } from '../stream/mux.ts';
import type { StreamLayer } from '../stream/stream-layer.ts';
import { newTCPStreamLayer } from '../stream/tcp-stream-layer.ts';
import { newTLSStreamLayer } from '../stream/tls-stream-layer.ts';
import { NetworkTransport } from './network-transport.ts';
import type { NetworkTransportConfig } from './network-transport-config.ts';

const tcp = () => newTCPStreamLayer('127.0.0.1:0', null);

async function tls(): Promise<StreamLayer> {
  const credentials = await (await TestCA.create('test')).member();
  return newTLSStreamLayer('127.0.0.1:0', null, credentials);
}

/** Returns the names that a prefetch of `b.test` looks up. */
async function prefetch(stream: StreamLayer, config: Partial<NetworkTransportConfig> = {}) {
  const lookup = vi.spyOn(dns, 'lookup').mockRejectedValue(new Error('no DNS'));
  onTestFinished(() => lookup.mockRestore());
  const transport = new NetworkTransport({ stream, maxPool: 1, timeout: 0, ...config });
  onTestFinished(() => transport.close());
  await transport.prefetchDNS({ id: 'b', address: 'b.test:1' }, new AbortController().signal);
  return lookup.mock.calls.map(([name]) => name);
}

it.each<[string, () => Promise<StreamLayer>]>([
  ['TCP', tcp],
  ['TLS', tls],
  ['a shared port', async () => newMux(await tcp()).layer(9)],
  ['a fallback layer', async () => newMessageStreamLayer({ fallback: await tcp() })],
])('looks up a name through %s', async (_, newLayer) => {
  expect(await prefetch(await newLayer(), { header: 1 })).toEqual(['b.test']);
});

it('looks up the address from the provider', async () => {
  const serverAddressProvider = { serverAddr: async (id: string) => `${id}.moved.test:1` };
  expect(await prefetch(await tcp(), { serverAddressProvider })).toEqual(['b.moved.test']);
});

it('logs nothing if the provider fails', async () => {
  const logger = { ...silentLogger, warn: vi.fn() };
  const serverAddressProvider = { serverAddr: () => Promise.reject(new Error('unknown')) };
  expect(await prefetch(await tcp(), { serverAddressProvider, logger })).toEqual(['b.test']);
  expect(logger.warn).not.toHaveBeenCalled();
});
