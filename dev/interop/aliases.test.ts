import { afterEach, expect, it } from 'vitest';
import { TestCA } from '../fixtures/certificates.ts';
import { closeClusters, makeCluster } from '../processes/cluster/steady-cluster.ts';
import { waitFor } from '../processes/cluster/wait.ts';

afterEach(closeClusters);

const KINDS = { n1: 'go', n2: 'ts', n3: 'ts' } as const;

it.each(['TCP', 'TLS'])(
  'replicates over %s to nodes that list names and advertise IP addresses',
  async (layer) => {
    const ca = await TestCA.create('cluster');
    const specs = await Promise.all(
      Object.entries(KINDS).map(async ([id, kind]) => {
        const tls = layer === 'TLS' && { tls: await ca.member({ names: ['localhost'] }) };
        // With more requests in flight, Go may stop sending to a killed follower.
        return { id, kind, config: { trailingLogs: 0 }, transport: { maxRPCsInFlight: 1, ...tls } };
      }),
    );
    const cluster = await makeCluster(specs);
    await Promise.all(specs.map(({ id }) => cluster.start(id)));
    const nameOf = (id: string) => cluster.node(id).address.replace('127.0.0.1', 'localhost');
    const servers = specs.map(({ id }) => ({ id, address: nameOf(id) }));
    await cluster.request('n1', 'bootstrap', { servers });
    const write = async () => {
      await cluster.requestLeader('apply', { cmd: { op: 'append', key: 'k', value: 'v' } });
      await cluster.waitForConvergence();
    };

    for (const id of ['n1', 'n2']) {
      await waitFor(`${id} to lead`, async () => {
        const leader = await cluster.leader();
        if (leader === id) return true;
        await cluster.request(leader, 'transfer', { server: id, address: nameOf(id) });
        return false;
      });
      await write();
      // The leader now has no entry that n3 could compare.
      await cluster.request(id, 'snapshot');
      await cluster.stop('n3');
      await cluster.start('n3');
      await write();
    }

    expect(await cluster.request('n3', 'state')).toMatchObject({ lastSnapshotIndex: 0 });
    const logs = cluster.processes.map(({ log }) => log).join('');
    expect(logs).not.toMatch(/lost acknowledged|rejecting messages/);
  },
);
