import { promises as dns } from 'node:dns';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { TestCA } from '../../dev/fixtures/certificates.ts';
import { silentLogger } from '../../internal/log/logger.ts';
import { hostLookup } from './host-lookup.ts';
import { splitHostPort } from './socket-address.ts';
import type { StreamLayer } from './stream-layer.ts';
import { newTCPStreamLayer } from './tcp-stream-layer.ts';
import { newTLSStreamLayer } from './tls-stream-layer.ts';

const SERVER_NAME = 'server.raft.internal';

async function newTLSLayer(): Promise<StreamLayer> {
  const credentials = await (await TestCA.create('test')).member({ names: [SERVER_NAME] });
  const options = { ...credentials, serverName: SERVER_NAME, logger: silentLogger };
  return newTLSStreamLayer('127.0.0.1:0', null, options);
}

let deadNames = 0;

/**
 * Runs `dial` while `moved.test` is cached and new dead names block both lookup threads. Returns
 * the names that are looked up afterward.
 */
async function lookupsAfter(dial: () => Promise<void>): Promise<string[]> {
  const outage = Promise.withResolvers<void>();
  const lookup = vi.spyOn(dns, 'lookup').mockImplementation(async (name) => {
    if (name.startsWith('dead')) await outage.promise;
    // The mock's type is that of the last overload, which returns a single address.
    return Object.assign([{ address: '127.0.0.1', family: 4 }], { address: '', family: 4 });
  });
  onTestFinished(() => {
    outage.resolve();
    lookup.mockRestore();
  });
  const find = (name: string) => hostLookup.find(name, new AbortController().signal);
  await find('moved.test');
  for (let i = 0; i < 2; i += 1) void find(`dead${deadNames++}.test`);
  await dial();
  // A socket emits `close` at the end of the event loop iteration in which it fails.
  await nextTurn().then(() => nextTurn());
  lookup.mockClear();
  outage.resolve();
  await nextTurn();
  return lookup.mock.calls.map(([name]) => name);
}

describe.each([
  ['TCP', () => newTCPStreamLayer('127.0.0.1:0', null)],
  ['TLS', newTLSLayer],
])('a %s dial whose lookup is queued behind a dead name', (_, newLayer) => {
  async function open(): Promise<StreamLayer> {
    const layer = await newLayer();
    onTestFinished(() => layer.close());
    return layer;
  }

  it('refreshes the name after the cached address refuses the connection', async () => {
    const layer = await open();
    const dial = () => expect(layer.dial('moved.test:1', 0)).rejects.toThrow('ECONNREFUSED');
    expect(await lookupsAfter(dial)).toEqual(['moved.test']);
  });

  it('refreshes the name after a timeout', async () => {
    const layer = await open();
    const dial = () => expect(layer.dial('moved.test:1', 1)).rejects.toThrow('i/o timeout');
    expect(await lookupsAfter(dial)).toEqual(['moved.test']);
  });

  it('refreshes the name after the cached address reaches the wrong server', async () => {
    const layer = await open();
    const { port } = splitHostPort(layer.addr());
    const dial = async (): Promise<void> => (await layer.dial(`moved.test:${port}`, 0)).destroy();
    expect(await lookupsAfter(dial)).toEqual(['moved.test']);
  });

  it('skips the refresh once the layer has closed, so that the process can exit', async () => {
    const layer = await open();
    const dial = async (): Promise<void> => {
      await expect(layer.dial('moved.test:1', 0)).rejects.toThrow('ECONNREFUSED');
      await layer.close();
    };
    expect(await lookupsAfter(dial)).toEqual([]);
  });

  it('skips the lookup of an unknown name after a timeout', async () => {
    const layer = await open();
    const dial = () => expect(layer.dial('unknown.test:1', 1)).rejects.toThrow('i/o timeout');
    expect(await lookupsAfter(dial)).toEqual([]);
  });
});
