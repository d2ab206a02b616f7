import { Readable } from 'node:stream';
import Fastify from 'fastify';
import { newRaft } from 'quorate';
import { serveCluster } from 'quorate/cluster';
import { newLogger } from 'quorate/observer';
import { newInmemSnapshotStore } from 'quorate/snapshot';
import { newInmemStore } from 'quorate/store';
import { inmemConfig } from 'quorate/testing';
import { newTCPTransport } from 'quorate/transport';
import { expect, it, onTestFinished } from 'vitest';
import { needs } from '../../dev/fixtures/needs.ts';
import { freeAddress } from '../../dev/processes/cluster/ports.ts';
import { createApp } from './app.ts';
import { encodeCommand, KeyValueFSM } from './fsm.ts';
import { bindAddress, httpListenOptions } from './options.ts';
import { findSeeds } from './peers.ts';
import { statusOf } from './service.ts';

const TOKEN = 'secret';

/** Starts an empty server. */
async function startServer(httpAddress: string, peers: string[], adminToken = TOKEN) {
  const [fsm, store, logger] = [new KeyValueFSM(), newInmemStore(), newLogger({ level: 'OFF' })];
  const transport = await newTCPTransport('127.0.0.1:0', null, 3, 10_000, logger);
  const raftAddress = transport.localAddr();
  const config = { ...inmemConfig(), localID: httpAddress, logger };
  const raft = await newRaft(config, fsm, store, store, newInmemSnapshotStore(), transport);
  const self = { id: config.localID, httpAddress };
  const service = { raft, cluster: serveCluster(raft), fsm, self };
  const app = createApp(service, { adminToken, allowedHosts: ['kv'], peers }, () => false);
  onTestFinished(() => app.close().then(() => raft.shutdown()));
  const { hostname, port } = new URL(`http://${httpAddress}`);
  await app.listen({ host: hostname, port: Number(port) });
  return {
    app,
    raft,
    raftAddress,
    service,
    bootstrap: () =>
      raft.bootstrapCluster({ servers: [{ id: config.localID, address: raftAddress }] }),
    init: async (headers: Record<string, string> = { authorization: `Bearer ${adminToken}` }) => {
      // Unlike a real request, this keeps the space after "Bearer" if the token is empty.
      const { statusCode, body } = await app.inject({ method: 'POST', url: '/init', headers });
      return `${statusCode} ${body}`;
    },
  };
}

const twoAddresses = async () => [await freeAddress(), await freeAddress()] as const;

it.each([
  ['no token', TOKEN, {}],
  ['a wrong token', TOKEN, { authorization: 'Bearer secre' }],
  ['an empty token, if the server has none', '', { authorization: 'Bearer ' }],
])('refuses a local request to create the cluster with %s', async (_name, token, headers) => {
  const { raft, init } = await startServer(await freeAddress(), [], token);
  expect(await init(headers)).toMatch(/^403 /);
  expect(raft.lastIndex()).toBe(0);
});

it('creates one cluster if every server is asked at once, and no more afterward', async () => {
  const [a, b] = await twoAddresses();
  const [first, second] = [await startServer(a, [b]), await startServer(b, [a])];
  const replies = await Promise.all([first.init(), second.init()]);
  expect(replies.map((reply) => reply.slice(0, 3)).sort()).toEqual(['200', '409']);
  expect([first, second].filter(({ raft }) => raft.lastIndex() === 0)).toHaveLength(1);
  for (const { init } of [first, second]) expect(await init()).toMatch(/^409 /);
});

it('refuses to create the cluster while another server is down or has data', async () => {
  const [a, b] = await twoAddresses();
  const { raft, init } = await startServer(a, [b]);
  expect(await init()).toMatch(/^409 .*cannot confirm that no cluster exists/);
  await (await startServer(b, [a])).bootstrap();
  expect(await init()).toMatch(/^409 .*already belongs to a cluster/);
  expect(raft.lastIndex()).toBe(0);
});

it('finds the Raft addresses of the peers that respond, or says why none does', async () => {
  const [up, down] = await twoAddresses();
  const { raftAddress } = await startServer(up, []);
  expect(await findSeeds([down, up])).toEqual([raftAddress]);
  await expect(findSeeds([down])).rejects.toThrow(`${down}: connect ECONNREFUSED`);
});

it("ignores the leader's address in state that was copied from another cluster", async () => {
  const { raft, service, init } = await startServer(await freeAddress(), []);
  await init();
  await service.cluster.readIndex(0);
  for (const clusterID of ['original', raft.clusterID()]) {
    const leader = { ...service.self, clusterID };
    await service.fsm.restore(Readable.from([encodeCommand({ type: 'leader', leader })]));
    expect(statusOf(service).leader).toEqual(clusterID === 'original' ? null : leader);
  }
});

it('accepts only the host names that it is given', async () => {
  const { app } = await startServer(await freeAddress(), []);
  const get = async (host: string) =>
    (await app.inject({ url: '/status', headers: { host } })).statusCode;
  expect([await get('kv'), await get('kv-1')]).toEqual([200, 403]);
});

it('listens on the advertised port of the --bind address', () => {
  expect(bindAddress('kv-0:8400')).toBe('kv-0:8400');
  expect(bindAddress('[fd00::1]:8400', '[::]')).toBe('[::]:8400');
});

it.for([
  ['[::1]:0', '::'],
  ['kv-0:0', '::'],
  ['10.0.0.1:0', '0.0.0.0'],
] as const)(
  'serves HTTP for %s on %s with --bind 0.0.0.0',
  async ([advertised, address], context) => {
    needs(context, 'IPv6');
    const app = Fastify();
    onTestFinished(() => app.close());
    await app.listen(httpListenOptions(advertised, '0.0.0.0'));
    expect(app.addresses()).toMatchObject([{ address }]);
  },
);
