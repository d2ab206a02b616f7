/** A server blames only what it knows. */
import { expect, it } from 'vitest';
import { Sized, SizedFSM, sizedCommand } from '../../../dev/fixtures/small-disk.ts';
import { KIB, MIB, startOnDisks } from '../../../dev/fixtures/small-disk-cluster.ts';
import { sleep } from '../../../internal/time/wait.ts';

it('names the reader of a deleted snapshot until it ends', async () => {
  const { leader, send, time } = await startOnDisks([MIB]);
  const { raft } = leader;
  await send(Sized.Add, 1);
  const snapshot = raft.snapshot();
  await time.result(snapshot);
  const { meta, reader } = await time.result(snapshot.open());
  await time.pass(20_000);
  expect(raft.status().heldSnapshotBytes).toBe(0);
  const { refusal } = await send(Sized.Add, 100, { sizeBytes: 32 * KIB });
  expect(refusal?.message).toContain('wait for the backup or follower');
  expect(raft.status().heldSnapshotBytes).toBe(meta.size);
  await reader.close();
  await time.until(() => raft.status().heldSnapshotBytes === 0);
  expect((await send(Sized.Add, 1)).refusal?.message).toContain('delete data');
});

it('does not blame the space for entries that wait for the first measurement', async () => {
  const { nodes, others, diskOf, send, time } = await startOnDisks([MIB, MIB, MIB]);
  const [follower] = others;
  if (follower === undefined) throw new Error('there is no follower');
  await time.result(follower.stop());
  diskOf(follower).onMeasure = (space) => sleep(time.clock, 1000).then(() => space);
  await send(Sized.Add, 1);
  follower.prepareRestart(new SizedFSM());
  nodes.connect();
  await time.result(follower.start());
  const declined = () => follower.lines.find((line) => line.includes('declining entries'));
  await time.until(() => declined() !== undefined);
  expect(declined()).toContain('until the free disk space has been measured');
});

it('reports a follower that cannot store the entries on which the commit depends', async () => {
  const config = { heartbeatTimeout: 500, electionTimeout: 500, leaderLeaseTimeout: 500 };
  const { nodes, leader, others, diskOf, time } = await startOnDisks([MIB, MIB], config);
  const [follower] = others;
  if (follower === undefined) throw new Error('there is no follower');
  await time.result(follower.stop());
  for (let sent = 0; sent < 40; sent += 1) {
    void leader.raft.apply(sizedCommand(Sized.Rewrite, 8 * KIB)).error();
  }
  await time.until(() => !leader.isLeader);
  const disk = diskOf(follower);
  disk.otherBytes = disk.freeBytes - 200 * KIB;
  follower.prepareRestart(new SizedFSM());
  nodes.connect();
  await time.result(follower.start());
  await time.until(() => follower.raft.status().missingDiskBytes > 0);
  disk.otherBytes = 0;
  await time.until(() => follower.raft.status().fsmIndex > 40);
  expect(follower.raft.status().missingDiskBytes).toBe(0);
});
