import { expect, it } from 'vitest';
import { Register } from '../../../dev/sim/replica/register.ts';
import { SimulatedReplicas } from '../../../dev/sim/replica/simulated-replicas.ts';
import { isDisklessWorker } from '../../admin/diskless-workers.ts';
import { REPLICA_LIMITS } from '../replica-limits.ts';

const IDS = ['a', 'b', 'c'];

/** Starts three replicas and `count` diskless workers, and waits until all are ready. */
async function startCluster(count: number, workers = REPLICA_LIMITS.workers) {
  const limits = { ...REPLICA_LIMITS, workers };
  const all = new SimulatedReplicas({ seed: 1, ids: IDS, machine: () => new Register(), limits });
  const [first = all.addDisklessWorker(''), ...others] = Array.from({ length: count }, (_, at) =>
    all.addDisklessWorker(`w${at}`),
  );
  all.start();
  await all.allReady();
  const status = () => all.get('a').node?.raft?.status();
  const workerIDs = () =>
    (status()?.members.filter(isDisklessWorker) ?? []).map(({ id }) => id).sort();
  return { all, first, others, status, workerIDs };
}

it('removes a diskless worker on close(), after applying its last command', async () => {
  const { all, first, others, workerIDs } = await startCluster(2);
  await all.call(first, (node) => Promise.all([node.apply('', 'last', 10_000), node.close()]));
  await all.call(all.get('a'), (node) => node.sync(10_000));
  expect(all.get('a').machine?.commands).toEqual(['last']);
  expect(workerIDs()).toEqual(others.map(({ id }) => id));
});

it('closes a diskless worker when there is no leader', async () => {
  const { all, first } = await startCluster(1);
  for (const id of IDS) all.crash(all.get(id));
  await all.call(first, (node) => node.close());
});

it('evicts a killed diskless worker within seconds', async () => {
  const { all, first, workerIDs } = await startCluster(1);
  all.crash(first);
  await all.until('its removal', () => workerIDs().length === 0, 13_000);
});

it('readmits a diskless worker that was evicted during a partition', async () => {
  const { all, first, workerIDs } = await startCluster(1);
  all.isolate(first);
  await all.until('its removal', () => workerIDs().length === 0);
  await all.call(all.get('a'), (node) => node.apply('', 'missed', 10_000));
  all.network.heal();
  await all.call(first, (node) => node.sync(20_000));
  await all.call(first, (node) => node.apply('', 'back', 10_000));
  expect(first.machine?.commands).toEqual(['missed', 'back']);
});

it.each(['new', 'running'])(
  'reports the address of an unreachable %s diskless worker',
  async (kind) => {
    const { all, first } = await startCluster(1);
    const worker = kind === 'new' ? all.addDisklessWorker('new') : first;
    for (const id of IDS) all.network.redirect(all.addressOf(id), worker.address, 'sim:nowhere');
    all.network.reset(worker.address);
    all.start();
    const isReported = () => worker.node?.waitingFor?.includes(`at ${worker.address}:`) === true;
    await all.until('the report', isReported, 10_000);
    await all.call(all.get('a'), (node) => node.apply('', 'missed', 10_000));
    // Long enough for the leader to evict the diskless worker.
    await all.run(12_000);
    expect(worker.isReady).toBe(false);
    await expect(all.call(worker, (node) => node.sync(100))).rejects.toThrow(worker.address);
    all.network.heal();
    await all.allReady();
    expect(worker.machine?.commands).toEqual(['missed']);
    expect(worker.node?.waitingFor).toBeNull();
  },
);

it('keeps a diskless worker ready while the cluster has no leader', async () => {
  const { all, first } = await startCluster(1);
  for (const id of ['a', 'b']) all.crash(all.get(id));
  await all.run(8000);
  expect(first.isReady).toBe(true);
});

it("snapshots a diskless worker's log when it outgrows both the byte limit and the state", async () => {
  const all = new SimulatedReplicas({
    seed: 1,
    ids: ['a'],
    machine: () => new Register(),
    limits: { ...REPLICA_LIMITS, workerLogBytes: 20_000 },
    config: { snapshotThreshold: 8192 },
  });
  const worker = all.addDisklessWorker('w');
  all.start();
  await all.allReady();
  const snapshotsAfter = async (bytes: number) => {
    const snapshotIndex = () => worker.node?.raft?.stats()['last_snapshot_index'];
    const before = snapshotIndex();
    await all.call(worker, (node) => node.apply('', 'x'.repeat(bytes), 10_000));
    await all.run(500);
    return snapshotIndex() !== before;
  };
  expect(await snapshotsAfter(1000)).toBe(false);
  expect(await snapshotsAfter(40_000)).toBe(true);
  expect(await snapshotsAfter(30_000)).toBe(false);
  expect(await snapshotsAfter(30_000)).toBe(true);
});

it('stops a diskless worker that exceeds the cluster limit, without affecting the others', async () => {
  const { all, first, workerIDs } = await startCluster(2, 2);
  const before = workerIDs();
  const late = all.addDisklessWorker('late');
  all.start([late]);
  await all.until('the diskless worker to stop', () => late.failure !== null);
  expect(late.failure).toMatchObject({ code: 'ERR_TOO_MANY_WORKERS' });
  expect(late.failure?.message).toContain('at most 2 diskless workers');
  await all.call(first, (node) => node.apply('', 'on', 10_000));
  expect(workerIDs()).toEqual(before);
});

it('keeps a diskless worker across a full restart, but stops it if the cluster is replaced', async () => {
  const { all, first } = await startCluster(2);
  const initialVoters = IDS.map((id) => all.get(id));
  for (const one of initialVoters) all.crash(one);
  await all.run(5000);
  all.start(initialVoters);
  await all.call(first, (node) => node.apply('', 'on', 20_000));
  for (const one of initialVoters) all.wipe(one);
  all.start(initialVoters);
  await all.init(all.get('a'));
  await all.until('the diskless worker to stop', () => first.failure !== null);
  expect(first.failure).toMatchObject({ code: 'ERR_CLUSTER_MISMATCH' });
});

it('triggers no election while diskless workers join, share a lock and are replaced', async () => {
  const { all, first, others, status, workerIDs } = await startCluster(10);
  const term = status()?.term;
  const old = [first, ...others];
  const fresh = old.map((_, at) => all.addDisklessWorker(`new${at}`));
  for (const [at, worker] of old.entries()) {
    all.start(fresh.slice(at, at + 1));
    await all.call(worker, async (node) => {
      await worker.replica?.locks.request('one', () => node.apply('', worker.id, 10_000));
      await node.close();
    });
  }
  await all.until('ready workers', () => fresh.every(({ isReady }) => isReady));
  expect(fresh.at(-1)?.machine?.commands).toEqual(old.map(({ id }) => id));
  expect([status()?.term, workerIDs()]).toEqual([term, fresh.map(({ id }) => id).sort()]);
});

it('records a once job whose diskless worker was evicted while it held the lock', async () => {
  const { all, first, workerIDs } = await startCluster(1);
  const blockingJob = async (): Promise<string> => {
    first.process?.pause();
    await first.process?.sleep(1);
    return 'finished';
  };
  let outcome: unknown;
  await all.call(first, async () => {
    const call = first.replica?.once('report', blockingJob, { ttl: 120_000 });
    void call?.catch(String).then((result) => {
      outcome = result;
    });
  });
  await all.until('its eviction', () => workerIDs().length === 0);
  await all.run(1000);
  first.process?.resume();
  await all.until('an outcome', () => outcome !== undefined);
  expect(outcome).toBe('finished');
  const voter = all.get('a');
  const repeat = async () => voter.replica?.once('report', () => 'ran again');
  expect(await all.call(voter, repeat)).toBeUndefined();
});

it('expires `retention` for a diskless worker that started after the job was recorded', async () => {
  const { all, first } = await startCluster(1);
  const once = (worker: typeof first) =>
    all.call(worker, async () => worker.replica?.once('report', () => 'ran', { retention: 2000 }));
  await once(first);
  await all.run(2000);
  const late = all.addDisklessWorker('late');
  all.start([late]);
  await all.allReady();
  expect(await once(late)).toBe('ran');
});

it('expires jobs although no diskless worker lives for their `retention`', async () => {
  const { all, first } = await startCluster(1);
  const once = (worker: typeof first, name: string) =>
    all.call(worker, async () => worker.replica?.once(name, () => 'ran', { retention: 5000 }));
  await once(first, 'old');
  await all.run(5000);
  const late = all.addDisklessWorker('late');
  all.start([late]);
  await all.allReady();
  await once(late, 'new');
  expect([await once(late, 'old'), await once(late, 'new')]).toEqual(['ran', undefined]);
});
