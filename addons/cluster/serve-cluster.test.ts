/** What needs real sockets: certificates, tokens and address checks. */

import { expect, it, onTestFinished, vi } from 'vitest';
import { TestCA } from '../../dev/fixtures/certificates.ts';
import {
  Configuration,
  defaultConfig,
  newRaft,
  ServerSuffrage,
  silentLogger,
  type Transport,
} from '../../index.ts';
import { systemClock } from '../../internal/time/clock.ts';
import { ZERO_TIME } from '../../internal/time/timestamp.ts';
import { configurationProposal } from '../../raft/core/log/configuration-entries.ts';
import { IDENTITY, KEY_CURRENT_TERM, writeRecord } from '../../raft/ports/stable.ts';
import { newInmemSnapshotStore } from '../../snapshot/index.ts';
import { newInmemStore } from '../../store/index.ts';
import {
  newInmemTransport,
  newNetworkTransportWithConfig,
  newTCPStreamLayer,
  newTLSStreamLayer,
  type StreamLayer,
  type TLSOptions,
} from '../../transport/index.ts';
import { typed, typedFSM } from '../../typed.ts';
import { serveAdmin } from '../admin/index.ts';
import { RequestClient } from '../admin/protocol/request-client.ts';
import { dialerOver } from '../admin/requests/admin-client.ts';
import { encodeBody } from '../admin/requests/bodies.ts';
import { encodeBatch } from './forwarding/batch-format.ts';
import { serveCluster } from './index.ts';
import { APPLY, HELLO, IDENTIFY, READ_INDEX } from './requests.ts';

const LOOPBACK = '127.0.0.1:0';

async function startNode(localID: string, transport: Transport, store = newInmemStore()) {
  const applied: string[] = [];
  const fsm = typedFSM({
    apply: (command: string) => ({ count: applied.push(command) }),
    snapshot: () => [],
    restore() {},
  });
  const config = { ...defaultConfig(), localID, eagerCommit: true, logger: silentLogger };
  const raft = await newRaft(config, fsm, store, store, newInmemSnapshotStore(), transport);
  onTestFinished(() => raft.shutdown({ transferLeadership: false }));
  return { raft, fsm, applied, address: transport.localAddr() };
}

async function transportOver(layer: Promise<StreamLayer> = newTCPStreamLayer(LOOPBACK, null)) {
  return newNetworkTransportWithConfig({ stream: await layer, maxPool: 3, timeout: 10_000 });
}

async function start(id: string, layer?: Promise<StreamLayer>) {
  const node = await startNode(id, await transportOver(layer));
  const cluster = serveCluster(node.raft);
  return { ...node, cluster, commands: typed(cluster, node.fsm) };
}

/** Starts an empty node whose store has recorded its ID, which may therefore be any text. */
async function startStored(serverID: string, address = LOOPBACK) {
  const store = newInmemStore();
  await writeRecord(store, IDENTITY, { clusterID: '', serverID });
  return startNode(serverID, await transportOver(newTCPStreamLayer(address, null)), store);
}

/** A leader, and a non-voter that cannot depose it on a slow machine. */
async function pair(newLayer?: () => Promise<StreamLayer>) {
  const [a, b] = [await start('a', newLayer?.()), await start('b', newLayer?.())];
  await a.cluster.init([a.address, b.address], 0);
  await b.cluster.join([a.address], { nonvoter: true });
  return { a, b };
}

function clientOver(layer: StreamLayer) {
  const multipart = { kind: APPLY.kind, maxParts: 1 };
  const dial = dialerOver(layer).requests;
  const client = new RequestClient({ layer: { dial }, clock: systemClock, multipart });
  onTestFinished(() => client.close().then(() => layer.close()));
  return client;
}

it('applies typed commands from a follower', async () => {
  const { b } = await pair();
  const { count } = await b.commands.apply('x', 0);
  await b.commands.raft.readIndex(0);
  expect([count, b.applied]).toEqual([1, ['x']]);
});

it('names the mistakes in its setup', async () => {
  const inMemory = await startNode('a', newInmemTransport('')[1]);
  expect(() => serveCluster(inMemory.raft)).toThrow('needs a node with a NetworkTransport');
  expect(() => serveCluster(Promise.resolve(inMemory.raft) as never)).toThrow('newRaft()');
  const { raft } = await startNode('b', await transportOver());
  serveAdmin(raft);
  expect(() => serveCluster(raft)).toThrow('takes the place of serveAdmin()');
  const { cluster } = await start('c');
  for (const call of [cluster.join(['localhost']), cluster.init(['localhost'])]) {
    await expect(call).rejects.toMatchObject({ code: 'ERR_INVALID_ADDRESS' });
  }
});

it.each(['https://localhost:1', 'localhost', '127.0.0.1:0'])(
  'rejects the seed %s, whatever the other seeds answer',
  async (seed) => {
    const [a, b] = [await start('a'), await start('b')];
    await a.cluster.init([a.address], 0);
    await a.raft.leaderCh().receive();
    const invalid = { code: 'ERR_INVALID_ADDRESS' };
    await expect(b.cluster.init([a.address, seed], 0)).rejects.toMatchObject(invalid);
    await expect(b.cluster.join(() => [a.address, seed])).rejects.toMatchObject(invalid);
  },
);

it('evicts nobody for a joiner whose stored ID cannot be added', async () => {
  const { a, b } = await pair();
  await b.raft.shutdown();
  const { raft } = await startStored('c\n', b.address);
  const error = await serveCluster(raft).join([a.address], { replace: true }).error();
  expect(a.raft.status().members).toMatchObject([{ id: 'a' }, { id: 'b' }]);
  expect(error).toMatchObject({ code: 'ERR_INVALID_CONFIGURATION' });
});

it('detects the copy of a member that only speaks Raft, whatever its stored ID', async () => {
  const [original, copy] = [await startStored('b\n'), await startStored('b\n')];
  const [transport, store] = [await transportOver(), newInmemStore()];
  const members = new Configuration([
    { id: 'a', address: transport.localAddr() },
    { id: 'b\n', address: original.address, suffrage: ServerSuffrage.Nonvoter },
  ]);
  const entry = configurationProposal(members, transport, false);
  await store.setUint64(KEY_CURRENT_TERM, 1);
  await store.storeLog({ index: 1, term: 1, ...entry, appendedAt: ZERO_TIME });
  const a = await startNode('a', transport, store);
  serveCluster(a.raft);
  const joining = serveCluster(copy.raft).join([a.address], { nonvoter: true });
  await expect(joining).rejects.toMatchObject({ code: 'ERR_ID_IN_USE' });
});

it('fails the calls of a node that had already stopped', async () => {
  const { raft } = await startNode('a', await transportOver());
  await raft.shutdown();
  await expect(serveCluster(raft).apply(null, 0)).rejects.toThrow('already shutdown');
});

it('needs the token to change the membership, but not to confirm it or to forward', async () => {
  onTestFinished(() => void vi.unstubAllEnvs());
  /** Treats loopback callers as a port on a network does. */
  const exposed = async () => {
    const layer: StreamLayer = await newTCPStreamLayer(LOOPBACK, null);
    const accept = layer.accept.bind(layer);
    layer.accept = async () => Object.assign(await accept(), { origin: { kind: 'network' } });
    return layer;
  };
  vi.stubEnv('QUORATE_ADMIN_TOKEN', 'old');
  const { a } = await pair(exposed);
  for (const [token, code] of [
    ['new', 'ERR_PERMISSION_DENIED'],
    ['', 'ERR_UNAUTHENTICATED'],
  ]) {
    vi.stubEnv('QUORATE_ADMIN_TOKEN', token);
    const other = await start(`with ${token}.`, exposed());
    const join = () => other.cluster.join([a.address], { nonvoter: true });
    await expect(join()).rejects.toMatchObject({ code });
    await a.raft.addNonvoter(`with ${token}.`, other.address);
    await join();
    await other.commands.apply('x'.repeat(100_000), 0);
  }
  expect(a.applied).toHaveLength(2);
});

it("accepts a member's certificate, but not a reader's", async () => {
  const [ca, readers] = [await TestCA.create('members'), await TestCA.create('readers')];
  const [own, reader] = [await ca.member(), await readers.member()];
  const tls = { ...own, readerCA: reader.ca } as TLSOptions;
  const { a, b } = await pair(() => newTLSStreamLayer(LOOPBACK, null, tls));
  await b.commands.apply('x', 0);
  const client = clientOver(
    await newTLSStreamLayer(LOOPBACK, null, { ...reader, ca: own.ca }, 'client'),
  );
  const to = encodeBody({ id: 'a', clusterID: a.raft.clusterID() });
  for (const [{ kind }, body] of [
    [APPLY, encodeBatch(to, [a.fsm.encode('y')])],
    [APPLY, encodeBatch(to, [a.fsm.encode('y'.repeat(100_000))])],
    [HELLO, to],
    [READ_INDEX, to],
    [IDENTIFY, encodeBody(null)],
  ] as const) {
    await expect(client.call(a.address, kind, body, 60_000)).rejects.toThrow('read-only');
  }
  expect(a.applied).toEqual(['x']);
});

it('applies nothing from a malformed batch, and keeps serving', async () => {
  const { a, b } = await pair();
  const client = clientOver(await newTCPStreamLayer(LOOPBACK, null));
  const to = encodeBody({ id: 'a', clusterID: a.raft.clusterID() });
  const command = a.fsm.encode('y');
  const whole = Buffer.concat(encodeBatch(to, [command, command]).chunks);
  for (const body of [
    'text',
    new Uint8Array(),
    whole.subarray(0, -1),
    Buffer.concat([whole, Uint8Array.of(0)]),
    encodeBatch(command, [command]),
    encodeBatch(to, Array(1025).fill(command)),
  ]) {
    await expect(client.call(a.address, APPLY.kind, body, 60_000)).rejects.toThrow(/batch|message/);
  }
  await b.commands.apply('x', 0);
  expect(a.applied).toEqual(['x']);
});
