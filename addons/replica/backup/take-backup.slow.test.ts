import { buffer } from 'node:stream/consumers';
import { expect, it } from 'vitest';
import { Register } from '../../../dev/sim/replica/register.ts';
import { SimulatedReplicas } from '../../../dev/sim/replica/simulated-replicas.ts';
import { SnapshotReader } from '../commands/snapshot-format.ts';

/** Starts three replicas whose `backup()` returns the raw state instead of an archive. */
async function startCluster() {
  const ids = ['a', 'b', 'c'];
  const replicas = new SimulatedReplicas({ seed: 1, ids, machine: () => new Register() });
  replicas.start();
  await replicas.allReady();
  const leader = replicas.get(replicas.cluster.newestLeader()?.id ?? '');
  const follower = replicas.get(ids.find((id) => id !== leader.id) ?? '');
  const backup = () => replicas.call(follower, async (node) => buffer(await node.backup(5000)));
  return { replicas, leader, follower, backup };
}

it('times out a backup on a partitioned follower, and includes missed writes after healing', async () => {
  const { replicas, leader, follower, backup } = await startCluster();
  await backup();
  replicas.isolate(follower);
  await replicas.call(leader, (node) => node.apply('', 'missed', 10_000));
  await expect(backup()).rejects.toMatchObject({ code: 'ERR_TIMEOUT' });
  replicas.network.heal();
  expect((await backup()).includes('missed')).toBe(true);
});

it('backs up an idle cluster after a membership change, omitting the membership', async () => {
  const { replicas, leader, follower, backup } = await startCluster();
  await replicas.call(leader, (node) => node.apply('', 'written', 10_000));
  replicas.start([replicas.add('d', [leader.address])]);
  await replicas.allReady();
  expect((await backup()).includes('written')).toBe(true);
  const header = await replicas.call(follower, async (node) =>
    new SnapshotReader(await node.backup(5000)).header(),
  );
  expect(header).toMatchObject({ sessions: [], voters: [], machines: [['', 1]] });
});

it('backs up a replica that has applied nothing since starting from a snapshot', async () => {
  const { replicas, leader, follower, backup } = await startCluster();
  await replicas.call(leader, (node) => node.apply('', 'written', 10_000));
  await backup();
  replicas.crash(follower);
  replicas.start();
  await replicas.until('its start', () => follower.node !== null);
  expect((await backup()).includes('written')).toBe(true);
});

it('rejects raft.restore() on a replica and suggests quorate restore', async () => {
  const { replicas, leader } = await startCluster();
  const restoring = replicas.call(leader, async ({ raft }) => {
    const taken = raft?.snapshot();
    await taken;
    const opened = await taken?.open();
    if (opened !== undefined) await raft?.restore(opened.meta, opened.reader);
  });
  await expect(restoring).rejects.toThrow('npx --no-install quorate restore FILE DIR');
});
