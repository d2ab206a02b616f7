import { expect, it, onTestFinished } from 'vitest';
import { quorate, replicaCluster } from '../../dev/fixtures/admin/admin-cluster.ts';
import { TestCA } from '../../dev/fixtures/certificates.ts';
import { GENEROUS_MS, temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { freeAddress } from '../../dev/processes/cluster/ports.ts';
import { waitFor } from '../../dev/processes/cluster/wait.ts';
import { silentLogger } from '../../index.ts';
import { durableMap, replicatedMap, startReplica } from './index.ts';

async function startWorker(join: readonly string[]) {
  const map = replicatedMap<string, unknown>();
  const place = { cluster: 'test', join, voter: false } as const;
  const worker = await startReplica({ ...place, machine: map, logger: silentLogger });
  onTestFinished(() => worker.close());
  await worker.sync(GENEROUS_MS);
  return { worker, map };
}

it('assigns diskless workers an ID and port, and shows only their count in the CLI', async () => {
  const cluster = await replicaCluster();
  const [leader, follower, other] = await cluster.roles();
  const address = cluster.addresses[leader];
  const one = await startWorker([address]);
  const two = await startWorker([address]);
  await one.worker.apply({ set: ['limit', 10] }, GENEROUS_MS);
  await two.worker.sync(GENEROUS_MS);
  expect(two.map.get('limit')).toBe(10);
  // Simulate a kill: the node stops before the diskless worker can leave.
  await one.worker.raft?.shutdown();
  const own = two.worker.status().members.find(({ id }) => id === two.worker.id)?.address ?? '';
  for (const asked of [address, own]) {
    const { out } = await waitFor('health', async () => {
      const outcome = await quorate('status', asked);
      return outcome.code === 0 && outcome;
    });
    expect(out).toMatch(/^diskless workers: [12]$/m);
    expect(out).not.toContain('quorate/worker');
  }
  const compared = await quorate('compare', address);
  expect(compared.code, compared.out + compared.err).toBe(0);
  await cluster.stop(leader, follower, other);
  const { out, code } = await quorate('recover', cluster.directories[leader], '--yes');
  expect([code, out.includes('quorate/worker')]).toEqual([0, false]);
  await cluster.start(leader);
  expect(await two.worker.stopped).toMatchObject({ code: 'ERR_CLUSTER_MISMATCH' });
});

it('suggests the tls option when a diskless worker without it joins a TLS cluster', async () => {
  const address = await freeAddress();
  const common = { cluster: 'test', logger: silentLogger };
  const replica = await startReplica({
    ...common,
    id: 'a',
    peers: { a: address },
    data: await temporaryDirectory(onTestFinished),
    tls: await (await TestCA.create('test')).member(),
    machine: replicatedMap(),
  });
  onTestFinished(() => replica.close());
  await replica.init(GENEROUS_MS);
  const worker = await startReplica({
    ...common,
    join: [address],
    voter: false,
    machine: replicatedMap(),
  });
  onTestFinished(() => worker.close());
  await expect
    .poll(() => worker.status().waitingFor, { timeout: GENEROUS_MS })
    .toContain('set the tls option');
});

it('rejects invalid diskless worker options and use of the reserved ID prefix', async () => {
  const data = await temporaryDirectory(onTestFinished);
  const worker = { cluster: 'test', join: ['127.0.0.1:1'], voter: false } as const;
  const start = (changes: object) =>
    startReplica({ ...worker, machine: replicatedMap(), ...changes });
  await expect(start({ id: 'w' })).rejects.toThrow('do not set id');
  await expect(start({ voter: undefined })).rejects.toThrow('set voter: false');
  await expect(start({ join: [] })).rejects.toThrow('join must list the address of a replica');
  await expect(start({ machine: durableMap(data) })).rejects.toThrow('not durable');
  await expect(start({ join: ['localhost'] })).rejects.toMatchObject({
    code: 'ERR_INVALID_ADDRESS',
  });
  await expect(start({ id: 'quorate/worker/1', data })).rejects.toThrow('the reserved prefix');
});
