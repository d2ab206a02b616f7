import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { TestCA } from '../dev/fixtures/certificates.ts';
import { needs } from '../dev/fixtures/needs.ts';
import { GENEROUS_MS } from '../dev/fixtures/real-world.ts';
import { silentLogger } from '../internal/log/logger.ts';
import { supportsClose } from '../raft/ports/transport.ts';
import {
  type TransportFactory,
  type TransportPair,
  transportConformance,
} from '../testing/conformance/transport.ts';
import { newInmemTransportWithTimeout } from './inmem-transport.ts';
import { newMessageStreamLayer } from './message/index.ts';
import { newNetworkTransport } from './network/new-network-transport.ts';
import type { StreamLayer } from './stream/stream-layer.ts';
import { newTCPTransport, newTCPTransportWithConfig } from './stream/tcp-stream-layer.ts';
import { newTLSTransport, type TLSCredentials } from './stream/tls-stream-layer.ts';

async function close({ caller, server }: TransportPair): Promise<void> {
  for (const end of [caller, server]) if (supportsClose(end)) await end.close();
}

function runConformanceSuite(factory: TransportFactory): void {
  const cases = transportConformance(factory);
  it.each(cases.map((c) => [c.name, c] as const))('%s', (_name, { run }) => run());
}

describe('InmemTransport', () => {
  runConformanceSuite({
    open() {
      const [, caller] = newInmemTransportWithTimeout('', GENEROUS_MS);
      const [address, server] = newInmemTransportWithTimeout('', GENEROUS_MS);
      caller.connect(address, server);
      return { caller, server };
    },
    close,
  });
});

describe.each(['127.0.0.1:0', '[::1]:0'])('NetworkTransport over TCP on %s', (address) => {
  if (address.startsWith('[')) beforeEach((context) => needs(context, 'IPv6'));
  runConformanceSuite({
    async open() {
      const caller = await newTCPTransport(address, null, 3, GENEROUS_MS, silentLogger);
      const server = await newTCPTransport(address, null, 3, GENEROUS_MS, silentLogger);
      return { caller, server };
    },
    close,
  });
});

describe('NetworkTransport with an address provider, deep pipelining and the new time format', () => {
  let lookups = 0;
  runConformanceSuite({
    async open() {
      const config = { maxPool: 3, timeout: GENEROUS_MS, logger: silentLogger };
      const server = await newTCPTransportWithConfig('127.0.0.1:0', null, config);
      const caller = await newTCPTransportWithConfig('127.0.0.1:0', null, {
        ...config,
        maxRPCsInFlight: 130,
        msgpackUseNewTimeFormat: true,
        serverAddressProvider: {
          serverAddr: async () => {
            lookups += 1;
            return server.localAddr();
          },
        },
      });
      return { caller, server };
    },
    close,
  });
  it('resolves addresses through the provider', () => expect(lookups).toBeGreaterThan(20));
});

describe('NetworkTransport over TLS', () => {
  let credentials: TLSCredentials;
  beforeAll(async () => {
    credentials = await (await TestCA.create('cluster')).member();
  });
  runConformanceSuite({
    async open() {
      const open = () =>
        newTLSTransport('127.0.0.1:0', null, credentials, {
          maxPool: 3,
          timeout: GENEROUS_MS,
          logger: silentLogger,
        });
      return { caller: await open(), server: await open() };
    },
    close,
  });
});

describe.each([256, 65_536])(
  'NetworkTransport over a message channel with %d-byte messages',
  (maxPayloadBytes) => {
    runConformanceSuite({
      async open() {
        const { port1, port2 } = new MessageChannel();
        const calling = newMessageStreamLayer({ address: 'caller' });
        const serving = newMessageStreamLayer({ address: 'server' });
        serving.connect(port1);
        await calling.connect(port2, { maxPayloadBytes }).opened;
        const transportOver = (layer: StreamLayer) =>
          newNetworkTransport(layer, 3, GENEROUS_MS, silentLogger);
        return { caller: transportOver(calling), server: transportOver(serving) };
      },
      close,
    });
  },
);
