import { expect, it, onTestFinished } from 'vitest';
import { quorate } from '../../../dev/fixtures/admin/admin-cluster.ts';
import { GENEROUS_MS } from '../../../dev/fixtures/real-world.ts';
import { waitFor } from '../../../dev/processes/cluster/wait.ts';
import { defaultConfig, silentLogger as logger, newRaft, RaftState } from '../../../index.ts';
import { newInmemSnapshotStore } from '../../../snapshot/index.ts';
import { newInmemStore } from '../../../store/index.ts';
import { MockFSM } from '../../../testing/index.ts';
import { newTCPTransport } from '../../../transport/index.ts';
import { serveCluster } from '../../cluster/index.ts';

async function start(localID: string) {
  const [store, snapshots] = [newInmemStore(), newInmemSnapshotStore()];
  const transport = await newTCPTransport('127.0.0.1:0', null, 3, GENEROUS_MS);
  const config = { ...defaultConfig(), localID, logger };
  const raft = await newRaft(config, new MockFSM(), store, store, snapshots, transport);
  onTestFinished(() => raft.shutdown({ transferLeadership: false }));
  return { raft, cluster: serveCluster(raft), address: transport.localAddr() };
}

function refused(text: string) {
  return { code: 1, err: expect.stringContaining(text) };
}

it('creates a cluster that has a leader, once, with the seeds of a waiting join', async () => {
  const [a, b, late] = [await start('a'), await start('b'), await start('late')];
  const seeds = [a.address, b.address];
  const joins = [a, b].map(({ cluster }) => cluster.join(seeds));
  expect(await quorate('init', a.address)).toMatchObject({
    code: 0,
    out: `checked: no data on a, b at ${b.address}\nok: created the cluster`,
  });
  expect(a.raft.state()).toBe(RaftState.Leader);
  await Promise.all(joins);
  expect(await quorate('init', b.address)).toMatchObject(refused('this server already belongs'));

  // Only init gets an answer from the seeds, so the join keeps waiting.
  let calls = 0;
  void late.cluster.join(() => (calls++ === 0 ? new Promise(() => {}) : [a.address]));
  expect(await quorate('init', late.address)).toMatchObject(refused('already belongs'));
});

it('refuses a join without seeds, and says so if the seeds name no other server', async () => {
  const [none, alone] = [await start('a'), await start('b')];
  void none.cluster.join([]);
  expect(await quorate('init', none.address)).toMatchObject(refused('must list itself'));
  void alone.cluster.join([alone.address]);
  expect((await quorate('init', alone.address)).out).toMatch('only b, which was given no other');
});

it('says after Ctrl-C that the cluster may still be created', async () => {
  const { cluster, address } = await start('a');
  const before = process.listeners('SIGINT');
  const added = () => process.listeners('SIGINT').filter((one) => !before.includes(one));
  void cluster.join(() => new Promise(() => {}));
  const result = quorate('init', address);
  await waitFor('the request', async () => added().length > 0);
  for (const listener of added()) listener('SIGINT');
  expect(await result).toMatchObject({
    code: 4,
    err: expect.stringContaining('the cluster may still be created'),
  });
  expect(added()).toEqual([]);
});

it('refuses without a join that still waits and wants a vote', async () => {
  const { raft, cluster, address } = await start('a');
  await cluster.join([], { timeout: 1 }).error();
  void cluster.join([], { nonvoter: true });
  expect(await quorate('init', address)).toMatchObject(refused('a is not waiting in join()'));
  expect(raft.lastIndex()).toBe(0);
});
