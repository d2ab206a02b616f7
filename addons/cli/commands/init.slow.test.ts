import { rename } from 'node:fs/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import {
  INITIAL_VOTERS,
  quorate,
  raftCluster,
  replicaCluster,
  waitingReplicas,
} from '../../../dev/fixtures/admin/admin-cluster.ts';
import { GENEROUS_MS } from '../../../dev/fixtures/real-world.ts';
import { waitFor } from '../../../dev/processes/cluster/wait.ts';
import { isLoopback } from '../../../transport/stream/socket-address.ts';

vi.mock('../../../transport/stream/socket-address.ts', { spy: true });

it('creates a cluster once, with the command that status suggests', async () => {
  const cluster = await waitingReplicas();
  await waitFor('a wait reason', async () =>
    INITIAL_VOTERS.every((id) => cluster.server(id).replica.status().waitingFor !== null),
  );
  const { out } = await quorate('status', cluster.addresses.b);
  const [, address = ''] = /quorate\s+init\s+([\d.:]+)/.exec(out) ?? [];
  const { b, c } = cluster.addresses;
  expect(await quorate('init', address)).toMatchObject({
    code: 0,
    out: `checked: no data on a, b at ${b}, c at ${c}\nok: created the cluster`,
  });
  expect(await quorate('init', cluster.addresses.c)).toMatchObject({
    code: 1,
    err: expect.stringMatching(/^refused: .*cannot create a cluster: . already belongs to one$/),
  });
  await cluster.server('c').replica.apply({ set: ['key', 1] }, GENEROUS_MS);
});

it('requires the admin token on a port that is not bound to loopback', async () => {
  vi.mocked(isLoopback).mockReturnValue(false);
  onTestFinished(() => void vi.mocked(isLoopback).mockReset());
  onTestFinished(() => void vi.unstubAllEnvs());
  const token = 'secret';
  vi.stubEnv('QUORATE_ADMIN_TOKEN', token);
  const { addresses } = await waitingReplicas(() => ({ insecure: true }));
  vi.stubEnv('QUORATE_ADMIN_TOKEN', undefined);
  expect((await quorate('init', addresses.a)).err).toMatch('QUORATE_ADMIN_TOKEN');
  vi.stubEnv('QUORATE_ADMIN_TOKEN', token);
  expect((await quorate('init', addresses.a)).code).toBe(0);
});

it('refuses a Raft node', async () => {
  const { addresses } = await raftCluster();
  expect((await quorate('init', addresses.a)).err).toMatch('a is a Raft node');
});

it('creates one cluster when it runs on all replicas at once', async () => {
  const cluster = await waitingReplicas();
  const replicas = INITIAL_VOTERS.map((id) => cluster.server(id).replica);
  const results = await Promise.allSettled(replicas.map((one) => one.init(GENEROUS_MS)));
  expect(results.filter(({ status }) => status === 'fulfilled')).toHaveLength(1);
  await waitFor('ready replicas', async () => replicas.every(({ ready }) => ready));
});

it('names the missing replica, and leaves nothing pending after a timeout or an abort', async () => {
  const cluster = await waitingReplicas();
  const { replica } = cluster.server('a');
  await cluster.stop('c');
  await waitFor('a timeout after a full round', () =>
    replica.init(100).then(
      () => false,
      ({ code, message }) => code === 'ERR_TIMEOUT' && message.includes('init is waiting for c ('),
    ),
  );
  await cluster.start('c');
  const controller = new AbortController();
  const aborted = replica.init(controller.signal);
  controller.abort();
  await expect(aborted).rejects.toMatchObject({ code: 'ERR_ABORTED' });
  await cluster.server('b').replica.init(GENEROUS_MS);
});

it('stalls an update with a wrong data path, and loses no write when it is corrected', async () => {
  const cluster = await replicaCluster();
  const [leader, updated] = await cluster.roles();
  const directory = cluster.directories[updated];
  await cluster.stop(updated);
  await rename(directory, `${directory}-original`);
  const { replica } = await cluster.start(updated);
  const refusal = `${updated} is a voter, but has no data`;
  await waitFor(
    'a decision',
    async () => replica.ready || !!replica.status().waitingFor?.includes(refusal),
  );
  expect(replica.ready).toBe(false);
  expect((await quorate('status', cluster.addresses[leader])).out).toMatch(refusal);
  expect((await quorate('init', cluster.addresses[updated])).code).toBe(1);
  await cluster.server(leader).replica.apply({ set: ['key', 1] }, GENEROUS_MS);

  await cluster.stop(...INITIAL_VOTERS);
  await rename(directory, `${directory}-wrong`);
  await rename(`${directory}-original`, directory);
  await Promise.all(INITIAL_VOTERS.map((id) => cluster.start(id)));
  await cluster.server(updated).replica.sync(GENEROUS_MS);
  expect(cluster.server(updated).map.get('key')).toBe(1);
});
