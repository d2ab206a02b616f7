import { expect, it } from 'vitest';
import { randomName } from '../../../../addons/replica/random-name.ts';
import { REPLICA_LIMITS } from '../../../../addons/replica/replica-limits.ts';
import { RECOVERY, writeRecord } from '../../../../raft/ports/stable.ts';
import { SimProcess } from '../../../../testing/sim/world/scheduler.ts';
import { newWorld } from '../../../../testing/sim/world/world.ts';
import { isServingRequests } from '../faults.ts';
import { initOnce } from '../operator-tasks.ts';
import { SCRIPTED_PROFILE } from '../profiles.ts';
import { Service, storedClusterID } from './service.ts';

it('keeps three empty initial voters waiting while a fourth, which has the data, is down', async () => {
  const world = newWorld({ seed: 1, profile: SCRIPTED_PROFILE, rules: [], traceLines: 0 });
  const service = new Service('orders', world, REPLICA_LIMITS);
  const { cluster } = service;
  const survivor = cluster.add('a');
  const lost = [cluster.add('b'), cluster.add('c')];
  for (const host of service.hosts) service.start(host, { expect: 3 });
  initOnce(survivor);
  expect(await cluster.until(() => service.hosts.every(isServingRequests), 20_000)).toBe(true);

  survivor.crash('kill');
  for (const host of lost) cluster.lose(host);
  await cluster.until(() => false, 1000);
  for (const id of ['d', 'e', 'f']) service.start(cluster.add(id), { expect: 3 });
  await cluster.until(() => false, 20_000);
  const clusterIDs = new Set(service.hosts.map(storedClusterID).filter((id) => id !== ''));
  expect(clusterIDs.size).toBe(1);
});

it('rejects a recovery on a join-only replica but accepts it on an initial voter', async () => {
  const world = newWorld({ seed: 1, profile: SCRIPTED_PROFILE, rules: [], traceLines: 0 });
  const service = new Service('orders', world, REPLICA_LIMITS);
  const { cluster, sockets } = service;
  const run = (ms: number) => cluster.until(() => false, ms);
  const allServe = () => cluster.until(() => service.hosts.every(isServingRequests), 60_000);
  const survivor = cluster.add('d');
  service.start(survivor, { expect: 0 });
  const first = cluster.add('a');
  for (const host of [first, cluster.add('b'), cluster.add('c')])
    service.start(host, { expect: 3 });
  initOnce(first);
  expect(await allServe()).toBe(true);
  const oldID = survivor.raft?.clusterID();

  for (const host of service.hosts) if (host !== survivor) cluster.lose(host);
  survivor.crash('kill');
  const command = new SimProcess(world.scheduler, 'recover');
  command.deliver(0, async () => {
    const request = { clusterID: randomName(service.random), hasBegun: false };
    await writeRecord(await survivor.openStore(command), RECOVERY, request);
  });
  await run(1000);
  command.kill();
  for (const manifest of [{ expect: 0 }, { join: [] }]) {
    survivor.crash('kill');
    service.start(survivor, manifest);
    await cluster.until(() => survivor.hasStopped, 1000);
    const message = expect.stringMatching(/^a restored or recovered replica must be an initial/);
    expect(survivor.stopCause).toMatchObject({ code: 'ERR_INVALID_CONFIG', message });
  }

  // The empty replicas wait until they discover the survivor.
  survivor.crash('kill');
  sockets.blocked.add(survivor.address);
  service.start(survivor, { expect: 3 });
  for (const id of ['a', 'b']) service.start(cluster.add(id), { expect: 3 });
  service.start(cluster.add('c'), { expect: 0 });
  await run(5000);
  expect(service.hosts.filter(isServingRequests).map(({ id }) => id)).toEqual(['d']);
  sockets.blocked.clear();
  expect(await allServe()).toBe(true);
  const ids = new Set(service.hosts.map(({ raft }) => raft?.clusterID()));
  expect(ids.size).toBe(1);
  expect(ids).not.toContain(oldID);
});
