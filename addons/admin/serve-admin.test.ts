import { once } from 'node:events';
import net from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { CapturingLogger } from '../../dev/fixtures/observer/capturing-logger.ts';
import { GENEROUS_MS } from '../../dev/fixtures/real-world.ts';
import { ListFSM } from '../../dev/fixtures/runtime.ts';
import { freeAddress } from '../../dev/processes/cluster/ports.ts';
import { AppendEntriesRequest, defaultConfig, newRaft, systemClock } from '../../index.ts';
import type { Transport } from '../../raft/ports/transport.ts';
import { newInmemSnapshotStore } from '../../snapshot/index.ts';
import { newInmemStore } from '../../store/index.ts';
import {
  newInmemTransport,
  newTCPStreamLayer,
  newTCPTransport,
  newTCPTransportWithConfig,
} from '../../transport/index.ts';
import { PROTOCOL_HEADER } from './protocol/frames.ts';
import { AdminClient, dialerOver } from './requests/admin-client.ts';
import { decodeBody, encodeBody } from './requests/bodies.ts';
import { STATUS } from './requests/status.ts';
import { serveAdmin } from './serve-admin.ts';

const tcp = (address = '127.0.0.1:0') => newTCPTransport(address, null, 1, GENEROUS_MS);

async function start(transport: Transport) {
  const store = newInmemStore();
  const logger = new CapturingLogger();
  const config = { ...defaultConfig(), localID: 'a', logger };
  const raft = await newRaft(
    config,
    new ListFSM(),
    store,
    store,
    newInmemSnapshotStore(),
    transport,
  );
  onTestFinished(() => raft.shutdown());
  return { raft, logger, address: transport.localAddr() };
}

async function newClient() {
  const layer = await newTCPStreamLayer('127.0.0.1:0', null);
  const client = new AdminClient(dialerOver(layer), systemClock, '');
  onTestFinished(() => client.close().then(() => layer.close()));
  const request = { kind: STATUS.kind, body: encodeBody(null), timeoutMs: GENEROUS_MS };
  return async (address: string) =>
    decodeBody('status', await client.call(address, request), STATUS.readResult);
}

it('rejects admin requests as Go does until serveAdmin is called', async () => {
  const { raft, logger, address } = await start(await tcp());
  const statusOf = await newClient();
  await expect(statusOf(address)).rejects.toMatchObject({ code: 'ERR_CONNECTION_LOST' });
  const rejection = logger.lines.find(({ level }) => level === 'error');
  expect(String(rejection?.fields['error'])).toContain('unknown rpc type 113');
  serveAdmin(raft);
  expect(await statusOf(address)).toMatchObject({ id: 'a', address });
});

it('reads environment settings in serveAdmin but not in newRaft', async () => {
  const transport = await tcp();
  const read = new Set<string | symbol>();
  const get = (target: NodeJS.ProcessEnv, name: string) => read.add(name) && target[name];
  const { env } = process;
  process.env = new Proxy(env, { get });
  onTestFinished(() => void Object.assign(process, { env }));
  const { raft } = await start(transport);
  expect([...read].filter((name) => name !== 'UV_THREADPOOL_SIZE')).toEqual([]);
  serveAdmin(raft);
  expect(read).toContain('QUORATE_ADMIN_TOKEN');
});

it('frees the port on shutdown even if an admin client is connected', async () => {
  const { raft, address } = await start(await tcp());
  const statusOf = await newClient();
  serveAdmin(raft);
  await statusOf(address);
  await raft.shutdown();
  await (await tcp(address)).close();
});

it.each([{}, { header: 7 }])(
  'closes every connection on closeStreams() with options %o',
  async (more) => {
    const settings = { maxPool: 1, timeout: GENEROUS_MS, ...more };
    const transport = await newTCPTransportWithConfig('127.0.0.1:0', null, settings);
    const { raft, address } = await start(transport);
    serveAdmin(raft);
    const header = Object.values(more);
    const closed: Promise<unknown>[] = [];
    for (const bytes of [[], header, [...header, PROTOCOL_HEADER]]) {
      const socket = net.connect(Number(address.split(':')[1]), '127.0.0.1').on('error', () => {});
      await once(socket, 'connect');
      await new Promise((written) => socket.write(Uint8Array.from(bytes), written));
      closed.push(new Promise((resolve) => socket.resume().on('close', resolve)));
    }
    // A round trip on a later connection ensures that the server has read the earlier ones.
    await transport.appendEntries('a', address, new AppendEntriesRequest({})).catch(() => {});
    transport.closeStreams();
    await Promise.all(closed);
  },
);

it('throws for an argument that is not a Raft node, and on a second call', async () => {
  const { raft } = await start(await tcp());
  const code = 'ERR_INVALID_ARGUMENT';
  expect(() => serveAdmin(Object(Promise.resolve(raft)))).toThrow(
    expect.objectContaining({ code }),
  );
  expect(() => serveAdmin(new Proxy(raft, {}))).toThrow(expect.objectContaining({ code }));
  serveAdmin(raft);
  expect(() => serveAdmin(raft)).toThrow(expect.objectContaining({ code }));
});

it('warns if the transport cannot serve the admin API', async () => {
  const { raft, logger } = await start(newInmemTransport('a')[1]);
  serveAdmin(raft);
  expect(logger.lines.at(-1)?.message).toContain('it has no NetworkTransport');
});

/** Listens on every interface, as a server in a container does. */
async function startExposed() {
  const address = await freeAddress();
  return start(await newTCPTransport(address.replace(/.*:/, '0.0.0.0:'), address, 1, GENEROUS_MS));
}

it('warns once about a port without TLS, unless it is bound to loopback', async () => {
  const counts: number[] = [];
  for (const { raft, logger } of [await startExposed(), await start(await tcp())]) {
    serveAdmin(raft);
    const warnings = logger.lines.filter(({ level }) => level === 'warn');
    counts.push(warnings.filter(({ message }) => message.includes('without TLS')).length);
  }
  expect(counts).toEqual([1, 0]);
});
