import { expect, it, onTestFinished } from 'vitest';
import { quorate } from '../../../dev/fixtures/admin/admin-cluster.ts';
import { GENEROUS_MS } from '../../../dev/fixtures/real-world.ts';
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
  expect(await quorate('init', a.address)).toMatchObject({ code: 0 });
  expect(a.raft.state()).toBe(RaftState.Leader);
  await Promise.all(joins);
  expect(await quorate('init', b.address)).toMatchObject(refused('this server already belongs'));

  // Only init gets an answer from the seeds, so the join keeps waiting.
  let calls = 0;
  void late.cluster.join(() => (calls++ === 0 ? new Promise(() => {}) : [a.address]));
  expect(await quorate('init', late.address)).toMatchObject(refused('already belongs'));
});

it('refuses without a join that still waits and wants a vote', async () => {
  const { raft, cluster, address } = await start('a');
  await cluster.join([], { timeout: 1 }).error();
  void cluster.join([], { nonvoter: true });
  expect(await quorate('init', address)).toMatchObject(refused('a is not waiting in join()'));
  expect(raft.lastIndex()).toBe(0);
});
