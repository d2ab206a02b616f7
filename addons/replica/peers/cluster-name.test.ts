import { describe, expect, it, vi } from 'vitest';
import { Register } from '../../../dev/sim/replica/register.ts';
import { SimulatedReplicas } from '../../../dev/sim/replica/simulated-replicas.ts';
import { silentLogger } from '../../../internal/log/logger.ts';

async function startCluster(ids: readonly string[], name: string) {
  const replicas = new SimulatedReplicas({ seed: 1, ids, machine: () => new Register() });
  for (const replica of replicas.replicas) replica.clusterName = name;
  replicas.start();
  await replicas.allReady();
  return replicas;
}

describe('the cluster name', () => {
  it('is persisted, so starting under a different name fails', async () => {
    const replicas = await startCluster(['a'], 'orders');
    const a = replicas.get('a');
    replicas.crash(a);
    a.clusterName = 'pay';
    replicas.start();
    await replicas.until('the startup failure', () => a.failure !== null);
    expect(a.failure?.message).toContain("start it with cluster: 'orders'");
  });

  it('prevents an empty replica with a different name from joining', async () => {
    const replicas = await startCluster(['a'], 'orders');
    const other = replicas.add('x', ['sim:a']);
    other.clusterName = 'pay';
    replicas.start();
    await replicas.run(2000);
    expect(other.replica?.status().waitingFor).toContain('got a of cluster "orders"');
    expect(replicas.get('a').replica?.status().members).toHaveLength(1);
  });

  it("prevents an empty node from accepting a term or entries from another cluster's leader", async () => {
    const replicas = await startCluster(['a'], 'orders');
    const initialVoter = replicas.add('p', null);
    const empty = replicas.add('x', ['sim:p']);
    for (const replica of [initialVoter, empty]) replica.clusterName = 'pay';
    replicas.start();
    await replicas.init(initialVoter);
    await replicas.until('the node of x', () => Boolean(empty.node?.raft));
    replicas.crash(initialVoter);
    const term = empty.node?.raft?.currentTerm();
    for (let i = 0; i < 3; i += 1) {
      replicas.crash(replicas.get('a'));
      replicas.start([replicas.get('a')]);
      await replicas.until('a later term of a', () => replicas.get('a').isReady);
    }
    await replicas.call(replicas.get('a'), async ({ raft }) => {
      await raft?.addNonvoter('x', 'sim:x', 0, { timeout: 2000, unchecked: true }).error();
    });
    await replicas.run(1000);
    expect(replicas.get('a').replica?.status().members).toHaveLength(2);
    expect([empty.node?.raft?.currentTerm(), empty.node?.raft?.lastIndex()]).toEqual([term, 0]);
  });
});

it('rejects requests between two clusters with the same name, and logs the conflict once', async () => {
  const replicas = new SimulatedReplicas({ seed: 1, ids: ['a'], machine: () => new Register() });
  const error = vi.fn();
  vi.spyOn(replicas.get('a').host, 'newLogger').mockReturnValue({ ...silentLogger, error });
  const other = replicas.add('x', null);
  replicas.start();
  await replicas.init(other);
  await replicas.allReady();
  for (let round = 0; round < 3; round += 1) {
    const inviting = replicas.call(other, ({ membership }) => membership.join('sim:a', 1000));
    await expect(inviting).rejects.toThrow('a has data from another cluster');
  }
  expect(error.mock.calls).toEqual([
    [expect.anything(), 'detected two clusters with the same name'],
  ]);
});
