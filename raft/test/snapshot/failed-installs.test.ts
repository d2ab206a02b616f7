import { describe, expect, it, vi } from 'vitest';
import { applyMany, firstOf, startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { voters } from '../../../dev/fixtures/core.ts';
import { ListFSM, type TestNode } from '../../../dev/fixtures/runtime.ts';
import { newRaft } from '../../../index.ts';
import { newInmemSnapshotStore } from '../../../snapshot/inmem-snapshot-store.ts';
import type { Config } from '../../config.ts';
import { RESTORING, writeRecord } from '../../ports/stable.ts';
import { recoverCluster } from '../../recover-cluster.ts';

/** Partitions a follower with a 3-command snapshot. It needs the leader's 8-command snapshot. */
async function withFollowerBehind(config: Partial<Config> = {}) {
  const cluster = await startWithLeader(3, { config: { trailingLogs: 0, ...config } });
  const { nodes, time, leader, raft, others } = cluster;
  const [follower] = firstOf(others, 1);
  await applyMany(nodes, leader, 3);
  await nodes.waitForConvergence(3);
  await time.result(follower.raft.snapshot());
  nodes.isolate(follower);
  await applyMany(nodes, leader, 5);
  await time.pass(200);
  await time.result(raft.snapshot());
  return { ...cluster, follower };
}

it('backs off resending a snapshot that a follower rejects', async () => {
  const { nodes, time, follower } = await withFollowerBehind();
  let checks = 0;
  follower.fsm.checkRestore = () => {
    checks += 1;
    throw new Error('not this one');
  };
  nodes.connect();
  await time.pass(3000);
  expect(checks).toBeGreaterThan(1);
  expect(checks).toBeLessThan(12);
  expect([follower.raft.fatal, follower.applied.length]).toEqual([null, 3]);
  follower.fsm.checkRestore = () => {};
  await nodes.waitForConvergence(8);
  await nodes.close();
});

it('retries a failed restore on startup, even with noSnapshotRestoreOnStart', async () => {
  const { nodes, time, follower } = await withFollowerBehind({ noSnapshotRestoreOnStart: true });
  const onDisk = new ListFSM();
  follower.fsm.restore = () => {
    onDisk.applied = ['half of a snapshot'];
    throw new Error('power loss');
  };
  nodes.connect();
  expect(await time.result(follower.raft.stopped)).toMatchObject({ code: 'ERR_FSM_RESTORE' });
  await time.result(follower.stop());
  follower.prepareRestart(onDisk);
  await time.result(follower.start());
  expect(onDisk.applied).toEqual(['0', '1', '2']);
  await nodes.close();
});

it('retries an interrupted restore on every startup until the latest snapshot is read', async () => {
  const { nodes, time, follower } = await withFollowerBehind({ noSnapshotRestoreOnStart: true });
  nodes.connect();
  await nodes.waitForConvergence(8);
  await time.result(follower.stop());
  await writeRecord(follower.store, RESTORING, 'restoring');
  const [newest] = firstOf(await follower.snaps.list(), 1);
  const open = follower.snaps.open.bind(follower.snaps);
  vi.spyOn(follower.snaps, 'list').mockResolvedValueOnce([newest, newest]);
  vi.spyOn(follower.snaps, 'open').mockRejectedValueOnce(new Error('EIO')).mockImplementation(open);
  follower.prepareRestart();
  await expect(time.result(follower.start())).rejects.toMatchObject({ code: 'ERR_STARTUP' });
  follower.prepareRestart();
  await time.result(follower.start());
  expect(follower.applied).toHaveLength(8);
  await nodes.close();
});

describe('a server whose snapshots were deleted', () => {
  function startWithout(node: TestNode) {
    node.prepareRestart();
    const { config, fsm, store, transport } = node;
    return newRaft(config, fsm, store, store, newInmemSnapshotStore(), transport);
  }

  it('fails to start if it had compacted its log or installed a snapshot', async () => {
    const { nodes, leader, follower } = await withFollowerBehind();
    nodes.connect();
    await nodes.waitForConvergence(8);
    await nodes.time.pass(20);
    await nodes.close();
    for (const node of [leader, follower]) {
      const [{ index, term }] = firstOf(await node.snaps.list(), 1);
      await expect(startWithout(node)).rejects.toMatchObject({
        code: 'ERR_STATE_CORRUPT',
        message: expect.stringContaining(
          `at index ${index}, term ${term} is missing (no snapshot found)`,
        ),
      });
    }
  });

  it('starts from an older snapshot only after recoverCluster accepts the loss', async () => {
    const { nodes, time, leader, follower } = await withFollowerBehind();
    await time.pass(20);
    await nodes.close();
    leader.prepareRestart();
    const { config, fsm, store, transport } = leader;
    const start = () => newRaft(config, fsm, store, store, follower.snaps, transport);
    await expect(start()).rejects.toThrow(/the newest ends at/);
    await recoverCluster(config, fsm, store, store, follower.snaps, transport, voters(leader.id), {
      acceptDataLoss: true,
    });
    await time.result((await start()).shutdown());
  });
});
