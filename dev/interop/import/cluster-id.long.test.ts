import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, expect, it } from 'vitest';
import type { NodeSpec, ProcessCluster } from '../../processes/cluster/process-cluster.ts';
import { closeClusters, startCluster } from '../../processes/cluster/steady-cluster.ts';
import { waitFor } from '../../processes/cluster/wait.ts';
import { migrate, transport } from './migrate.ts';

afterEach(closeClusters);

const IDS = ['n1', 'n2', 'n3'];

const goServer = (id: string): NodeSpec => {
  return { id, kind: 'go', transport, config: { trailingLogs: 1 }, args: ['--store', 'boltdb'] };
};

async function clusterIDs(cluster: ProcessCluster): Promise<unknown[]> {
  return (await cluster.states()).map(([, { stats }]) => Object(stats).cluster_id);
}

/** Waits until all running servers have one cluster ID, and returns it. */
function agreedID(cluster: ProcessCluster): Promise<unknown> {
  return waitFor('one cluster ID', async () => {
    const [first, ...others] = await clusterIDs(cluster);
    const hasAll = others.length === cluster.running().length - 1;
    return hasAll && first !== '' && others.every((id) => id === first) && first;
  });
}

/** Writes, and has every server compact its log. */
async function compact(cluster: ProcessCluster, key: string): Promise<void> {
  await cluster.requestLeader('apply', { cmd: { op: 'set', key, value: '' } });
  await cluster.waitForConvergence();
  for (const id of cluster.running()) await cluster.request(id, 'snapshot');
}

/** Starts three Go servers, and migrates them in place after they have compacted their logs. */
async function migratedCluster(key: string): Promise<ProcessCluster> {
  const cluster = await startCluster(IDS.map(goServer));
  await compact(cluster, key);
  for (const id of ['n3', 'n2']) await migrate(cluster, id, '--cluster');
  await cluster.makeLeader('n2');
  await cluster.waitForConvergence();
  expect(await clusterIDs(cluster)).toEqual([undefined, '', '']);
  await migrate(cluster, 'n1', '--cluster');
  return cluster;
}

/** Appends numbers to `key` through every server in turn, and keeps the acknowledged ones. */
function startWriter(cluster: ProcessCluster, key: string) {
  const acknowledged: string[] = [];
  let isStopped = false;
  const running = (async () => {
    for (let next = 0; !isStopped; next += 1) {
      const cmd = { op: 'append', key, value: `${next},` };
      try {
        const id = IDS[next % IDS.length] ?? '';
        const { outcome } = await cluster.request(id, 'clusterApply', { cmd, timeout: 2000 });
        if (outcome === 'applied') acknowledged.push(`${next}`);
      } catch {
        await sleep(10); // The server is down.
      }
    }
  })();
  return {
    acknowledged,
    progress() {
      const goal = acknowledged.length + 10;
      return waitFor('more writes', async () => acknowledged.length >= goal);
    },
    async [Symbol.asyncDispose]() {
      isStopped = true;
      await running;
    },
  };
}

/** Trades the addresses of n1, n2 and n3 under writes, and checks that the clusters stay apart. */
async function tradeAddresses(production: ProcessCluster, staging: ProcessCluster): Promise<void> {
  await using productionWriter = startWriter(production, 'production');
  await using stagingWriter = startWriter(staging, 'staging');
  const sides = [
    { cluster: production, writer: productionWriter, own: 'production', foreign: 'staging' },
    { cluster: staging, writer: stagingWriter, own: 'staging', foreign: 'production' },
  ];

  for (const id of IDS) {
    await Promise.all(sides.map(({ writer }) => writer.progress()));
    await Promise.all(sides.map(({ cluster }) => cluster.stop(id)));
    const [one, other] = [production.node(id), staging.node(id)];
    production.nodes.set(id, { ...one, address: other.address });
    staging.nodes.set(id, { ...other, address: one.address });
    await Promise.all(sides.map(({ cluster }) => cluster.start(id)));
    // Until they join, only the other cluster's leader dials them.
    await Promise.all(sides.map(({ writer }) => writer.progress()));
    for (const { cluster } of sides) {
      const seeds = IDS.map((seed) => cluster.node(seed).address).join(',');
      await cluster.request(id, 'join', { seeds });
    }
  }

  for (const { cluster, writer, own, foreign } of sides) {
    await writer.progress();
    await writer[Symbol.asyncDispose]();
    await cluster.waitForConvergence();
    for (const id of IDS) {
      const read = async (key: string) => (await cluster.request(id, 'clusterGet', { key })).value;
      expect(String(await read(own)).split(',')).toEqual(
        expect.arrayContaining(writer.acknowledged),
      );
      expect(await read(foreign)).toBeFalsy();
    }
  }
}

it('keeps two migrated clusters with the same server IDs apart when they trade addresses', async () => {
  const [production, staging] = [
    await migratedCluster('production'),
    await migratedCluster('staging'),
  ];
  expect(await agreedID(production)).not.toBe(await agreedID(staging));
  await tradeAddresses(production, staging);
});

it('keeps them apart while only the one that was migrated first has an ID', async () => {
  const staging = await migratedCluster('staging');
  const stagingID = await agreedID(staging);
  const production = await startCluster(IDS.map(goServer));
  // A member that runs Go keeps the cluster from getting an ID. This one never leads.
  const { address } = await production.add(goServer('n4'));
  await production.start('n4');
  await production.requestLeader('addNonvoter', { server: 'n4', address });
  await compact(production, 'production');
  for (const id of IDS) await migrate(production, id, '--cluster');
  await tradeAddresses(production, staging);
  expect(await clusterIDs(production)).toEqual(['', '', '', undefined]);
  await migrate(production, 'n4', '--cluster');
  expect(await agreedID(production)).not.toBe(stagingID);
});

it('keeps the ID through a return to Go that leaves one server with it', async () => {
  const cluster = await migratedCluster('before');
  const clusterID = await agreedID(cluster);
  await compact(cluster, 'migrated');
  await cluster.makeLeader('n3');
  for (const old of ['n1', 'n2']) {
    const { address } = await cluster.add(goServer(`go-${old}`));
    await cluster.start(`go-${old}`);
    await cluster.requestLeader('addVoter', { server: `go-${old}`, address });
    await cluster.requestLeader('removeServer', { server: old });
    await cluster.stop(old);
  }
  await cluster.makeLeader('go-n1');
  await compact(cluster, 'under Go');
  await cluster.stop('n3');

  for (const id of ['go-n2', 'go-n1']) await migrate(cluster, id, '--cluster');
  await cluster.requestLeader('apply', { cmd: { op: 'set', key: 'without n3', value: '' } });
  expect(await clusterIDs(cluster)).toEqual(['', '']);
  // n3 lists both at their addresses, so it follows a leader that has no ID.
  await cluster.start('n3');
  expect(await agreedID(cluster)).toBe(clusterID);
  await cluster.waitForConvergence();
});
