import { afterEach, expect, it } from 'vitest';
import { seededRandom } from '../../../internal/random.ts';
import { closeClusters, startCluster } from '../../processes/cluster/steady-cluster.ts';
import { PeerClients } from '../../processes/faults/clients.ts';
import { settle } from '../../processes/faults/under-load.ts';
import { migrate, transport } from './migrate.ts';

afterEach(closeClusters);

it('migrates three Go servers one at a time under load without membership changes', async () => {
  const cluster = await startCluster(
    Object.entries({ n1: 'boltdb', n2: 'wal', n3: 'boltdb' }).map(([id, store]) => {
      return { id, kind: 'go', transport, args: ['--store', store] };
    }),
  );
  await cluster.makeLeader('n1');
  const clients = new PeerClients(cluster, seededRandom(1));
  await clients.waitForProgress(100);
  await cluster.waitForProgress();
  await cluster.request('n3', 'snapshot');
  for (const id of ['n3', 'n2', 'n1']) {
    await migrate(cluster, id);
    await clients.waitForProgress(50);
    await cluster.waitForProgress();
  }
  await settle(cluster, clients);
});

it.each(['boltdb', 'wal'])(
  'preserves every write when migrating a single-node cluster from %s',
  async (store) => {
    const cluster = await startCluster([{ id: 'n1', kind: 'go', args: ['--store', store] }]);
    await cluster.leader();
    const append = (value: string) =>
      cluster.request('n1', 'apply', { cmd: { op: 'append', key: 'k', value } });
    await append('A');
    await cluster.request('n1', 'snapshot');
    await append('B');
    await migrate(cluster, 'n1');
    await cluster.leader();
    await append('C');
    expect((await cluster.request('n1', 'get', { key: 'k', mode: 'linear' })).value).toBe('ABC');
  },
);
