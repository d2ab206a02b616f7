import { afterEach, describe, expect, it } from 'vitest';
import { type Kind, numberField } from '../processes/cluster/peer-process.ts';
import type { ProcessCluster } from '../processes/cluster/process-cluster.ts';
import { closeClusters, makeCluster } from '../processes/cluster/steady-cluster.ts';
import { waitFor } from '../processes/cluster/wait.ts';

afterEach(closeClusters);

/** Its entry is compacted before any other server joins, so only the snapshot carries this key. */
const SNAPSHOT_KEY = 'only-in-the-snapshot';

const config = { trailingLogs: 0 };

function write(cluster: ProcessCluster, key: string) {
  return cluster.requestLeader('apply', { cmd: { op: 'set', key, value: '1' } });
}

function addVoter(cluster: ProcessCluster, leader: string, server: string) {
  return cluster.request(leader, 'addVoter', { server, address: cluster.node(server).address });
}

/**
 * Grows a cluster from the sole voter a to `others`, then removes and empties a. Afterward b leads,
 * and its newest snapshot has the configuration [a].
 */
async function startWithEmptiedServer(kind: Kind, others: readonly string[]) {
  const specs = others.map((id) => ({ id, kind, config }));
  const cluster = await makeCluster([{ id: 'a', kind: 'ts', config }, ...specs], true);
  await cluster.start('a');
  await cluster.bootstrap(['a']);
  await write(cluster, SNAPSHOT_KEY);
  await cluster.request('a', 'snapshot');
  for (const id of others) {
    await cluster.start(id);
    await addVoter(cluster, 'a', id);
  }
  await cluster.makeLeader('b');
  await cluster.requestLeader('removeServer', { server: 'a' });
  await cluster.stop('a');
  cluster.replace('a', 'ts');
  await write(cluster, 'after-removal');
  await cluster.makeLeader('b');
  return cluster;
}

/** Starts a, and ensures that the snapshot is the last request to reach it. */
async function startUntilSnapshot(cluster: ProcessCluster): Promise<void> {
  for (const link of cluster.linksOf('a')) link.set('cut');
  await cluster.start('a');
  cluster.link('b', 'a').cutAfterRequest(SNAPSHOT_KEY);
  cluster.link('b', 'a').set('open');
}

async function waitForOldConfiguration(cluster: ProcessCluster): Promise<void> {
  const state = await waitFor('a to install the snapshot', async () => {
    const line = await cluster.request('a', 'state');
    return numberField(line, 'lastIndex') > 0 && line;
  });
  expect(state).toMatchObject({ lastIndex: numberField(state, 'lastSnapshotIndex') });
  expect(await cluster.request('a', 'configuration')).toMatchObject({ servers: [{ id: 'a' }] });
}

/** Waits until the next heartbeat timeout gives a the chance to campaign, which it must not take. */
async function expectNoCampaign(cluster: ProcessCluster): Promise<void> {
  const state = await waitFor('a heartbeat timeout', async () => {
    const line = await cluster.request('a', 'state');
    const hasDeclined =
      line['leaderId'] === '' && cluster.peer('a').log.includes('aborting election');
    return (hasDeclined || line.state !== 'Follower') && cluster.request('a', 'state');
  });
  expect(state).toMatchObject({ state: 'Follower' });
}

async function expectNoCampaignEvenAfterRestart(cluster: ProcessCluster): Promise<void> {
  await waitForOldConfiguration(cluster);
  await expectNoCampaign(cluster);
  await cluster.stop('a');
  await cluster.start('a');
  await waitForOldConfiguration(cluster);
  await expectNoCampaign(cluster);
}

async function expectToLeadOnceCaughtUp(cluster: ProcessCluster): Promise<void> {
  for (const link of cluster.linksOf('a')) link.set('open');
  await cluster.requestLeader('addVoter', { server: 'a', address: cluster.node('a').address });
  await cluster.makeLeader('a');
  await cluster.request('a', 'apply', { cmd: { op: 'set', key: 'led-by-a', value: '1' } });
  expect(await cluster.waitForConvergence()).toMatchObject({ size: 3 });
}

describe('an emptied server that has only a snapshot in which it is the sole voter', () => {
  it.each(['ts', 'go'] as const)('does not elect itself after losing a %s leader', async (kind) => {
    const cluster = await startWithEmptiedServer(kind, ['b', 'c']);
    await startUntilSnapshot(cluster);
    // A quorate leader fails the call, because the server never catches up. A Go leader does not.
    addVoter(cluster, 'b', 'a').catch(() => {});
    await expectNoCampaignEvenAfterRestart(cluster);
    await expectToLeadOnceCaughtUp(cluster);
  });

  it('does not elect itself after losing a restarted Go leader with commit index 0', async () => {
    const cluster = await startWithEmptiedServer('go', ['b']);
    // Go adds a server that is down. After its restart, b cannot commit anything without a.
    await addVoter(cluster, 'b', 'a');
    await cluster.stop('b');
    await cluster.start('b');
    await startUntilSnapshot(cluster);
    await waitForOldConfiguration(cluster);
    expect(await cluster.request('b', 'state')).toMatchObject({ commitIndex: 0 });
    await expectNoCampaignEvenAfterRestart(cluster);
    await expectToLeadOnceCaughtUp(cluster);
  });
});
