import Fastify from 'fastify';
import { newRaft } from 'quorate';
import { newLogger } from 'quorate/observer';
import { newInmemSnapshotStore } from 'quorate/snapshot';
import { newInmemStore } from 'quorate/store';
import { inmemConfig } from 'quorate/testing';
import { newInmemTransport } from 'quorate/transport';
import { expect, it, onTestFinished } from 'vitest';
import { needs } from '../../dev/fixtures/needs.ts';
import { freeAddress } from '../../dev/processes/cluster/ports.ts';
import { createApp } from './app.ts';
import { KeyValueFSM } from './fsm.ts';
import { bindAddress, httpListenOptions } from './options.ts';
import type { Service } from './service.ts';

const TOKEN = 'secret';

/** Starts an empty server. */
async function startServer(httpAddress: string, peers: string[], adminToken = TOKEN) {
  const [fsm, store, logger] = [new KeyValueFSM(), newInmemStore(), newLogger({ level: 'OFF' })];
  const [raftAddress, transport] = newInmemTransport('');
  const config = { ...inmemConfig(), localID: httpAddress, logger };
  const raft = await newRaft(config, fsm, store, store, newInmemSnapshotStore(), transport);
  const service: Service = {
    raft,
    fsm,
    logger,
    self: { id: config.localID, httpAddress },
    raftAddress,
    peerSockets: new Set(),
    isStopping: false,
  };
  const app = createApp(service, { adminToken, allowedHosts: ['kv'], peers }, () => false);
  onTestFinished(() => app.close().then(() => raft.shutdown()));
  const { hostname, port } = new URL(`http://${httpAddress}`);
  await app.listen({ host: hostname, port: Number(port) });
  return {
    app,
    raft,
    bootstrap: () =>
      raft.bootstrapCluster({ servers: [{ id: config.localID, address: raftAddress }] }),
    init: async (headers: Record<string, string> = { authorization: `Bearer ${adminToken}` }) => {
      // Unlike a real request, this keeps the space after "Bearer" if the token is empty.
      const { statusCode, body } = await app.inject({ method: 'POST', url: '/init', headers });
      return `${statusCode} ${body}`;
    },
  };
}

async function twoAddresses(): Promise<[string, string]> {
  const [one, other] = [await freeAddress(), await freeAddress()];
  return one < other ? [one, other] : [other, one];
}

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
  expect(replies).toEqual([expect.stringMatching(/^200 /), expect.stringContaining(`only ${a}`)]);
  expect(second.raft.lastIndex()).toBe(0);
  expect(await first.init()).toMatch(/^409 /);
});

it('refuses to create the cluster while another server is down or has data', async () => {
  const [a, b] = await twoAddresses();
  const { raft, init } = await startServer(a, [b]);
  expect(await init()).toMatch(/^409 .*cannot confirm that no cluster exists/);
  await (await startServer(b, [a])).bootstrap();
  expect(await init()).toMatch(/^409 .*already belongs to a cluster/);
  expect(raft.lastIndex()).toBe(0);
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
