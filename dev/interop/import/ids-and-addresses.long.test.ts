import { afterEach, expect, it } from 'vitest';
import { freeAddress } from '../../processes/cluster/ports.ts';
import type { ProcessCluster } from '../../processes/cluster/process-cluster.ts';
import { closeClusters, startCluster } from '../../processes/cluster/steady-cluster.ts';
import { waitFor } from '../../processes/cluster/wait.ts';
import { migrate, transport } from './migrate.ts';

afterEach(closeClusters);

/** Retries a request on whichever server leads. */
function onLeader(cluster: ProcessCluster, op: string, fields: object) {
  return waitFor(op, async () => cluster.request(await cluster.leader(), op, fields));
}

it.each([
  ['addVoter', ['n3', 'n2', 'n1']],
  ['join', ['n3', 'n2', 'n1']],
  ['addVoter', ['n1']],
  ['join', ['n1']],
])('moves imported servers to new addresses with %s: %j', async (call, ids) => {
  const cluster = await startCluster(ids.map((id) => ({ id, kind: 'go', transport })));
  await cluster.makeLeader('n1');
  const append = async (value: string) =>
    cluster.request(await cluster.leader(), 'apply', { cmd: { op: 'append', key: 'k', value } });
  for (const id of ids) {
    await append(id);
    await cluster.waitForConvergence();
    await cluster.stop(id, 'kill');
    const address = await freeAddress();
    cluster.nodes.set(id, { ...cluster.node(id), address });
    await migrate(cluster, id, ...(call === 'join' ? ['--cluster'] : []));
    // `join` needs a quorate leader, which only the last server is sure to find.
    if (call === 'join' && id === 'n1') {
      const seeds = ids.map((one) => cluster.node(one).address).join();
      await cluster.request(id, 'join', { seeds });
    } else {
      await onLeader(cluster, 'addVoter', { server: id, address });
    }
  }
  await append('!');
  await cluster.waitForConvergence();
  const { value } = await onLeader(cluster, 'get', { key: 'k', mode: 'linear' });
  expect(value).toBe(`${ids.join('')}!`);
  expect(await onLeader(cluster, 'configuration', {})).toMatchObject({
    servers: ids.map((id) => ({ id, address: cluster.node(id).address })),
  });
});

it('recognizes a voter that lost its disk under its old ID once no Go server is left', async () => {
  const ids = ['n3', 'n2', 'n1'];
  const cluster = await startCluster(ids.map((id) => ({ id, kind: 'go', transport })));
  await cluster.makeLeader('n1');
  for (const id of ids) {
    await cluster.waitForConvergence();
    await migrate(cluster, id);
  }
  await cluster.makeLeader('n2');
  await onLeader(cluster, 'apply', { cmd: { op: 'set', key: 'k', value: 'A' } });
  await cluster.waitForConvergence();
  await cluster.stop('n3', 'kill');
  cluster.replace('n3', 'ts');
  await cluster.start('n3');
  await waitFor('the report', async () => cluster.peer('n2').log.includes('has lost its data'));
  await cluster.waitForConvergence();
  expect(await cluster.request('n3', 'get', { key: 'k' })).toMatchObject({ value: 'A' });
});
