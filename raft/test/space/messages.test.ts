/** A server blames only what it knows. */
import { expect, it } from 'vitest';
import { Sized, SizedFSM } from '../../../dev/fixtures/small-disk.ts';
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
