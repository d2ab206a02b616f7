import { expect, it } from 'vitest';
import { restoreBackup, takeBackup } from '../dev/sim/replica/backups.ts';
import {
  interruptRestore,
  raftOf,
  readAfterRestore,
  running,
} from '../dev/sim/replica/interrupted-restore.ts';
import { Register } from '../dev/sim/replica/register.ts';

// The log of the next leader ends before, at or after the index of the backup.
it.each([7, 8, 9])('a read shows no backup up to %s that no majority has', async (backupIndex) => {
  const { replicas, former } = await interruptRestore({ backupIndex });
  replicas.network.heal();
  const reading = replicas.call(former, (node) => node.sync(1000));
  await expect(reading).rejects.toMatchObject({ code: 'ERR_TIMEOUT' });
});

it.each([8, 9, 1000])('nor does one show a backup up to %s after a restart', async (index) => {
  expect(await readAfterRestore(1, index)).toEqual([]);
});

it('nor does one on another replica that has received the backup', async () => {
  const ids = ['a', 'b', 'c', 'd', 'e'];
  const { replicas, minority } = await interruptRestore({ ids, backupIndex: 8, reached: 1 });
  replicas.network.heal();
  for (const replica of minority) {
    const reading = replicas.call(replica, (node) => node.sync(1000));
    await expect(reading).rejects.toMatchObject({ code: 'ERR_TIMEOUT' });
  }
});

it.each([7, 8, 9, 1000])('a snapshot replaces such a backup up to %s', async (backupIndex) => {
  const { replicas, former, allowSnapshots } = await interruptRestore({ backupIndex });
  allowSnapshots();
  replicas.network.heal();
  await replicas.call(former, (node) => node.sync(1000));
  expect(former.machine?.commands).toEqual(['in the backup', 'later']);
});

it('a backup of other replicas does not block a new state machine', async () => {
  const { leader: old, replicas: others } = await running(['a']);
  await others.call(old, (node) => node.apply('', 'in the backup', 10_000));
  const backup = await others.call(old, async (node) => takeBackup(raftOf(node)));
  const { replicas, leader } = await running(['d', 'e', 'f'], () => ({ jobs: new Register() }));
  await replicas.call(leader, async (node) => restoreBackup(raftOf(node), backup));
  for (const replica of replicas.replicas) {
    await replicas.call(replica, (node) => node.apply('jobs', replica.id, 10_000));
  }
});
