import { mkdir, writeFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import { voters } from '../../../dev/fixtures/core.ts';
import { CapturingLogger } from '../../../dev/fixtures/observer/capturing-logger.ts';
import { temporaryDirectory } from '../../../dev/fixtures/real-world.ts';
import { systemClock } from '../../../internal/time/clock.ts';
import { newFileSnapshotStoreWithLogger } from '../../../snapshot/file/new-file-snapshot-store.ts';
import { newInmemTransport } from '../../../transport/inmem-transport.ts';
import { newNetworkTransportWithConfig } from '../../../transport/network/new-network-transport.ts';
import { newTCPTransportWithConfig } from '../../../transport/stream/tcp-stream-layer.ts';
import { AppendEntriesRequest, AppendEntriesResponse } from '../../ports/messages.ts';

let directory: string;
let log: CapturingLogger;

beforeEach(async () => {
  log = new CapturingLogger();
  directory = await temporaryDirectory(onTestFinished);
});

/** Waits until `message` is logged, and returns its levels and field names. */
async function waitForLog(message: string): Promise<string[]> {
  await expect.poll(() => log.of(message)).not.toEqual([]);
  return log.shapesOf(message);
}

it('logs snapshot creation, reaping and read failures in the snapshot store', async () => {
  const store = await newFileSnapshotStoreWithLogger(directory, 1, log);
  const [, trans] = newInmemTransport('a');
  const snapshot = async (index: number): Promise<string> => {
    const sink = await store.create(1, index, 1, voters('a'), 1, trans);
    await sink.write(new TextEncoder().encode('state'));
    await sink.close();
    return sink.id();
  };
  await snapshot(1);
  const id = await snapshot(2);
  const snapshots = join(directory, 'snapshots');
  const add = async (name: string, meta: string): Promise<void> => {
    await mkdir(join(snapshots, name));
    await writeFile(join(snapshots, name, 'meta.json'), meta);
  };
  await add('1-9-9.tmp', '');
  await add('1-8-8', '{');
  await add('1-7-7', JSON.stringify({ Version: 9, ID: '1-7-7', Index: 7, Term: 1 }));
  const reopened = await newFileSnapshotStoreWithLogger(directory, 1, log);
  await (await reopened.create(1, 3, 1, voters('a'), 1, trans)).cancel();
  await store.list();
  await writeFile(join(snapshots, id, 'state.bin'), 'stale');
  await expect(store.open(id)).rejects.toThrow();
  expect(log.shapesOf('creating new snapshot')).toEqual(['info path']);
  expect(log.shapesOf('reaping snapshot')).toEqual(['info path']);
  expect(log.shapesOf('found temporary snapshot')).toEqual(['warn name']);
  expect(log.shapesOf('failed to read metadata')).toEqual(['warn name error']);
  expect(log.shapesOf('snapshot version not supported')).toEqual(['warn name version']);
  expect(log.shapesOf('CRC checksum failed')).toEqual(['error stored computed']);
});

it('logs accepted connections, codec failures and closing in the transport', async () => {
  const config = { maxPool: 1, timeout: 10_000, logger: log };
  const server = await newTCPTransportWithConfig('127.0.0.1:0', null, config);
  const serverAddr = (): never => {
    throw new Error('unknown');
  };
  const client = await newTCPTransportWithConfig('127.0.0.1:0', null, {
    ...config,
    serverAddressProvider: { serverAddr },
  });
  const call = (): Promise<unknown> =>
    client.appendEntries('b', server.localAddr(), new AppendEntriesRequest({ term: 1 }));
  const respond = async (reply: AppendEntriesResponse): Promise<void> => {
    const { value } = await server.consumer().receive();
    value?.respond(reply, null);
  };
  const succeeded = call();
  await respond(new AppendEntriesResponse({ success: true }));
  await succeeded;
  expect(await waitForLog('accepted connection')).toEqual(['debug local-address remote-address']);
  const fallback = 'unable to get address for server, using fallback address';
  expect(log.shapesOf(fallback)).toEqual(['warn id fallback error']);

  const failed = call();
  failed.catch(() => {});
  await respond(new AppendEntriesResponse({ term: -1 }));
  expect(await waitForLog('failed to flush response')).toEqual(['error error']);
  await expect(failed).rejects.toThrow();

  const [, port] = server.localAddr().split(':');
  const socket = connect(Number(port), '127.0.0.1');
  socket.on('error', () => {});
  socket.end(new Uint8Array([99]));
  expect(await waitForLog('failed to decode incoming command')).toEqual(['error error']);
  socket.destroy();

  const last = call();
  await respond(new AppendEntriesResponse({ success: true }));
  await last;
  server.closeStreams();
  expect(await waitForLog('stream layer is closed')).toEqual(['debug']);
  await client.close();
  await server.close();
});

it('logs accept failures in the transport', async () => {
  let attempts = 0;
  const stream = {
    accept: async () => {
      attempts += 1;
      if (attempts === 1) throw new Error('too many open files');
      return new Promise<never>(() => {});
    },
    addr: () => 'a:1',
    close: async () => {},
    dial: async () => Promise.reject(new Error('not here')),
  };
  const transport = newNetworkTransportWithConfig({
    stream,
    maxPool: 0,
    timeout: 1000,
    logger: log,
    clock: systemClock,
  });
  expect(await waitForLog('failed to accept connection')).toEqual(['error error']);
  await transport.close();
});
