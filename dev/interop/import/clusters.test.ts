import { afterEach, expect, it } from 'vitest';
import { importDirectory } from '../../../addons/cli/import/import.ts';
import { seededRandom } from '../../../internal/random.ts';
import type { ProcessCluster } from '../../processes/cluster/process-cluster.ts';
import { closeClusters, startCluster } from '../../processes/cluster/steady-cluster.ts';
import { PeerClients } from '../../processes/faults/clients.ts';
import { settle } from '../../processes/faults/under-load.ts';

afterEach(closeClusters);

/** With more requests in flight, Go may stop sending to a killed follower (hashicorp/raft#611). */
const transport = { maxRPCsInFlight: 1 };

/** Kills a Go server, imports its data and restarts it as a quorate server. */
async function migrate(cluster: ProcessCluster, id: string): Promise<void> {
  await cluster.stop(id, 'kill');
  const node = cluster.node(id);
  const from = node.directory;
  cluster.replace(id, 'ts');
  const store = node.spec.args?.includes('wal') ? 'wal' : 'lmdb';
  node.spec = { ...node.spec, args: ['--store', store] };
  await importDirectory(from, node.directory, () => {}, { store });
  await cluster.start(id);
}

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
