import { afterEach, expect, it } from 'vitest';
import type { ProcessCluster } from '../cluster/process-cluster.ts';
import { closeClusters, STEADY, startCluster } from '../cluster/steady-cluster.ts';
import { addMember, removeMember } from '../faults/fault-context.ts';

afterEach(closeClusters);

const spec = (id: string) => {
  return {
    id,
    kind: 'ts',
    config: { ...STEADY, snapshotThreshold: 100, trailingLogs: 10 },
  } as const;
};

/** Applies 100 commands and checks that every server has applied `total`. */
async function apply100(cluster: ProcessCluster, sizeBytes: number, total: number): Promise<void> {
  const value = 'x'.repeat(sizeBytes);
  const cmds = Array.from({ length: 100 }, (_, at) => ({ op: 'append', key: `${at}`, value }));
  const { results } = await cluster.request(await cluster.leader(), 'applyMany', { cmds });
  expect(JSON.stringify(results)).not.toContain('"ok":false');
  expect(await cluster.waitForConvergence()).toMatchObject({ count: total });
}

async function join(cluster: ProcessCluster, ids: readonly string[]): Promise<void> {
  for (const id of ids) {
    await cluster.add(spec(id));
    await cluster.start(id);
    await addMember(cluster, id);
  }
}

// Go: TestRaft_Integ
it('loses no commands while a TCP cluster gains and loses servers', async () => {
  const cluster = await startCluster([spec('n0')]);
  await apply100(cluster, 10, 100);
  await cluster.request('n0', 'snapshot');
  await join(cluster, ['n1', 'n2', 'n3', 'n4']);
  await apply100(cluster, 10, 200);

  await cluster.stop('n1');
  await apply100(cluster, 10_000, 300);
  await cluster.request(await cluster.leader(), 'snapshot');
  await cluster.start('n1');
  await cluster.waitForConvergence();

  for (const id of ['n3', 'n4']) await cluster.stop(id);
  await apply100(cluster, 10, 400);
  await join(cluster, ['n5', 'n6']);
  for (const id of ['n3', 'n4']) await removeMember(cluster, id);

  const old = await cluster.leader();
  await cluster.stop(old);
  await apply100(cluster, 10, 500);
  const leader = await cluster.leader();
  expect(leader).not.toBe(old);
  const { servers } = await cluster.request(leader, 'configuration');
  expect(servers).toHaveLength(5);
});
