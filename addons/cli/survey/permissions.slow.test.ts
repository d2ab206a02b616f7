import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { raftCluster, replicaCluster } from '../../../dev/fixtures/admin/admin-cluster.ts';
import { TestCA } from '../../../dev/fixtures/certificates.ts';
import { GENEROUS_MS, temporaryDirectory } from '../../../dev/fixtures/real-world.ts';
import { silentLogger } from '../../../internal/log/logger.ts';
import { systemClock } from '../../../internal/time/clock.ts';
import { RequestVoteRequest } from '../../../raft/ports/messages.ts';
import type { Raft } from '../../../raft/raft.ts';
import { newNetworkTransport } from '../../../transport/network/new-network-transport.ts';
import { newMux } from '../../../transport/stream/mux.ts';
import { isLoopback } from '../../../transport/stream/socket-address.ts';
import type { StreamLayer } from '../../../transport/stream/stream-layer.ts';
import { newTCPStreamLayer } from '../../../transport/stream/tcp-stream-layer.ts';
import { newTLSStreamLayer, type TLSOptions } from '../../../transport/stream/tls-stream-layer.ts';
import { EMPTY_STATUS } from '../../admin/empty-status.ts';
import { AdminClient, dialerOver } from '../../admin/requests/admin-client.ts';
import { encodeBody } from '../../admin/requests/bodies.ts';
import { HEALTH_CHECK, PROBE_LINK } from '../../admin/requests/health-check.ts';
import { RELAY_KIND, RELAYED_KIND } from '../../admin/requests/relay.ts';
import { STATUS } from '../../admin/requests/status.ts';
import { adminProtocol } from '../../admin/serve-admin.ts';
import { RAFT_HEADER } from '../../replica/peers/replica-protocol.ts';
import { Connection } from '../connection.ts';
import { survey } from '../survey.ts';

vi.mock('../../../transport/stream/socket-address.ts', { spy: true });
afterEach(() => vi.mocked(isLoopback).mockReset());

const ANY_PORT = '127.0.0.1:0';
const raftCA = await TestCA.create('raft');
const readerCA = await TestCA.create('read');
const member = { ...(await raftCA.member()), readerCA: readerCA.pem, logger: silentLogger };
const reader = { ...(await readerCA.member()), ca: raftCA.pem, logger: silentLogger };

async function tlsLayer(options: TLSOptions, role: 'member' | 'client' = 'member') {
  const layer = await newTLSStreamLayer(ANY_PORT, null, options, role);
  onTestFinished(() => layer.close());
  return layer;
}

/** Returns the request kinds that are permitted directly, through a relay, or by posing as one. */
async function permittedKinds(layer: StreamLayer, address: string): Promise<number[]> {
  const client = new AdminClient(dialerOver(layer), systemClock, 'a guess');
  onTestFinished(() => client.close());
  const isRejected = (kind: number, params: unknown) =>
    client.call(address, { kind, body: encodeBody(params), timeoutMs: GENEROUS_MS }).then(
      () => false,
      ({ code, message }) =>
        code === 'ERR_PERMISSION_DENIED' || message.includes('unknown request kind'),
    );
  const permitted = [];
  for (let kind = 1; kind < 128; kind += 1) {
    const inner = { kind, body: encodeBody(null) };
    const rejections = [
      // These three kinds have their own parameters, and kind 37 only requests a Raft response.
      [34, RELAY_KIND, RELAYED_KIND].includes(kind) || (await isRejected(kind, null)),
      kind === 37 || (await isRejected(RELAY_KIND, { ...inner, id: 'b', timeoutMs: GENEROUS_MS })),
      await isRejected(RELAYED_KIND, { ...inner, id: 'a', caller: 'root', permission: 'admin' }),
    ];
    if (rejections.includes(false)) permitted.push(kind);
  }
  return permitted;
}

const membersOf = (raft: Raft | null) => [
  raft?.status().members,
  raft?.status().configurationIndex,
];

it.each([
  ['127.0.0.1', true],
  ['::1', true],
  ['0.0.0.0', false],
  ['::', false],
  ['10.127.0.1', false],
])('classifies a port bound to %s as loopback: %s', (address, expected) => {
  expect(isLoopback({ address, family: '', port: 1 })).toBe(expected);
});

it('limits an untrusted client on a non-TLS port to status and health check requests', async () => {
  vi.mocked(isLoopback).mockReturnValue(false);
  const cluster = await raftCluster();
  const before = membersOf(cluster.server('a').raft);
  const layer = await newTCPStreamLayer(ANY_PORT, null);
  onTestFinished(() => layer.close());
  expect(await permittedKinds(layer, cluster.addresses.a)).toEqual([
    STATUS.kind,
    HEALTH_CHECK.kind,
    PROBE_LINK.kind,
  ]);
  expect(membersOf(cluster.server('a').raft)).toEqual(before);
});

it.each([
  ['Raft nodes', raftCluster],
  ['replicas', () => replicaCluster(() => ({ insecure: true }))],
])('reads a large request to %s only once the caller has the token', async (_what, start) => {
  vi.mocked(isLoopback).mockReturnValue(false);
  vi.stubEnv('QUORATE_ADMIN_TOKEN', 'secret');
  onTestFinished(() => void vi.unstubAllEnvs());
  const cluster = await start();
  const layer = await newTCPStreamLayer(ANY_PORT, null);
  onTestFinished(() => layer.close());
  // A server that reads this body finds that it is not a relay request.
  const body = encodeBody(new Uint8Array(1_000_000));
  const errorWith = (token: string) => {
    const client = new AdminClient(dialerOver(layer), systemClock, token);
    onTestFinished(() => client.close());
    const request = { kind: RELAY_KIND, body, timeoutMs: GENEROUS_MS };
    return client.call(cluster.addresses.a, request).catch(({ code }) => code);
  };
  expect(await errorWith('')).toBe('ERR_UNAUTHENTICATED');
  expect(await errorWith('a guess')).toBe('ERR_PERMISSION_DENIED');
  expect(await errorWith('secret')).toBe('ERR_MALFORMED_MESSAGE');
});

describe('a read-only certificate', () => {
  it('allows only status and health check requests on replicas, and no Raft RPCs', async () => {
    const cluster = await replicaCluster(() => ({ tls: member }));
    const before = membersOf(cluster.server('a').raft);
    const layer = await tlsLayer(reader, 'client');
    expect(await permittedKinds(layer, cluster.addresses.a)).toEqual([
      STATUS.kind,
      HEALTH_CHECK.kind,
      PROBE_LINK.kind,
    ]);
    const stream = await layer.dial(cluster.addresses.a, GENEROUS_MS);
    const close = () => stream.destroy();
    stream.start({ received() {}, drained() {}, ended: close, failed: close });
    stream.write(Uint8Array.of(RAFT_HEADER));
    await stream.closed;
    expect(membersOf(cluster.server('a').raft)).toEqual(before);
  });

  it('cannot send RPCs to a Raft node, even with a member certificate in its chain', async () => {
    const server = newNetworkTransport(await tlsLayer(member), 1, GENEROUS_MS, silentLogger);
    onTestFinished(() => server.close());
    const target = { status: () => EMPTY_STATUS, clock: systemClock, logger: silentLogger };
    server.share(adminProtocol(Object(target)));
    for (const cert of [reader.cert, `${reader.cert}\n${member.cert}\n${raftCA.pem}`]) {
      const layer = await tlsLayer({ ...reader, cert }, 'client');
      const client = new AdminClient(dialerOver(layer), systemClock, '');
      const request = { kind: STATUS.kind, body: encodeBody(null), timeoutMs: GENEROUS_MS };
      await client.call(server.localAddr(), request).finally(() => client.close());
      const caller = newNetworkTransport(layer, 1, GENEROUS_MS, silentLogger);
      const vote = caller.requestVote('', server.localAddr(), new RequestVoteRequest({ term: 9 }));
      await expect(vote).rejects.toMatchObject({ code: 'ERR_CONNECTION_LOST' });
      await caller.close();
    }
  });

  it.each([null, 0x67])('cannot access application protocols (header %s)', async (header) => {
    const over = (port: StreamLayer) => (header === null ? port : newMux(port).layer(header));
    const server = over(await tlsLayer(member));
    const accepted = server.accept();
    const stream = await over(await tlsLayer(reader, 'client')).dial(server.addr(), GENEROUS_MS);
    const close = () => stream.destroy();
    stream.start({ received() {}, drained() {}, ended: close, failed: close });
    await stream.closed;
    const own = await over(await tlsLayer(member)).dial(server.addr(), GENEROUS_MS);
    expect((await accepted).origin).toEqual({ kind: 'member', name: 'member 2' });
    for (const open of [own, await accepted]) open.destroy();
  });

  it("cannot be issued by the members' CA", async () => {
    await expect(tlsLayer({ ...member, readerCA: raftCA.pem })).rejects.toThrow(
      'independent of ca',
    );
  });
});

it.each(['server', 'caller'])(
  'reports the validity dates of an expired %s certificate',
  async (whose) => {
    const expired = { ...(await raftCA.member({ validDays: -1 })), logger: silentLogger };
    const [theirs, own] = whose === 'server' ? [expired, member] : [member, expired];
    // A member refuses to start with an expired certificate.
    const server = await tlsLayer(theirs, 'client');
    const directory = await temporaryDirectory(onTestFinished);
    const file = async (name: 'ca' | 'cert' | 'key') => {
      await writeFile(join(directory, name), String(own[name]));
      return join(directory, name);
    };
    const flags = {
      tlsCa: await file('ca'),
      tlsCert: await file('cert'),
      tlsKey: await file('key'),
    };
    const { servers } = await Connection.use(flags, (open) => survey(open, server.addr()));
    const error = expect.stringMatching(/valid from .* to /);
    expect(servers[0]?.response).toEqual({ kind: 'rejected', error, isTLS: true });
  },
);
