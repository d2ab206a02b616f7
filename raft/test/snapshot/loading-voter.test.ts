import { expect, it } from 'vitest';
import { applyMany, firstOf, startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { Gate } from '../../../dev/fixtures/runtime.ts';

it('reports a voter that loads a snapshot, and removes no voter that writes need meanwhile', async () => {
  const cluster = await startWithLeader(3, { config: { trailingLogs: 0 } });
  const { nodes, time, leader, raft } = cluster;
  const [healthy, loading] = firstOf(cluster.others, 2);
  await applyMany(cluster, leader, 1);
  await nodes.waitForConvergence(1);
  nodes.isolate(loading);
  await applyMany(cluster, leader, 2);
  await time.pass(2000);
  await time.result(raft.snapshot());
  const gate = new Gate();
  const restore = loading.fsm.restore.bind(loading.fsm);
  loading.fsm.restore = async (...args) => {
    await gate.pass();
    await restore(...args);
  };
  expect(loading.raft.status().isLoadingSnapshot).toBe(false);
  nodes.connect();
  await time.until(() => gate.waiting === 1);

  expect(loading.raft.status().isLoadingSnapshot).toBe(true);
  expect(await time.error(raft.removeServer(healthy.id))).toMatchObject({ code: 'ERR_NO_QUORUM' });
  await applyMany(cluster, leader, 1);

  gate.open();
  await nodes.waitForConvergence(4);
  expect(loading.raft.status().isLoadingSnapshot).toBe(false);
  await time.result(raft.removeServer(healthy.id));
});
