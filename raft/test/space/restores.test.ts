/** A restore that no majority can store is refused before it begins. */
import { expect, it } from 'vitest';
import { firstOf } from '../../../dev/fixtures/behavior.ts';
import { backupMeta } from '../../../dev/fixtures/runtime.ts';
import { Sized } from '../../../dev/fixtures/small-disk.ts';
import { fsmOf, KIB, MIB, startOnDisks } from '../../../dev/fixtures/small-disk-cluster.ts';

/** Starts a leader on a large disk, and two followers on disks of these sizes. */
async function start(first: number, second: number, leaderBytes = 64 * MIB) {
  const cluster = await startOnDisks([leaderBytes, leaderBytes, leaderBytes]);
  const { time, leader, others, diskOf, send } = cluster;
  const [one, other] = firstOf(others, 2);
  diskOf(one).totalBytes = first;
  diskOf(other).totalBytes = second;
  await time.pass(2000);
  await send(Sized.Add, 1);
  await time.pass(200);
  function restore(sizeBytes: number) {
    async function* backup() {
      yield new Uint8Array(sizeBytes);
    }
    return time.result(leader.raft.restore(backupMeta(sizeBytes), backup()).error());
  }
  return { ...cluster, one, other, restore };
}

it('refuses a restore that fits only the leader, and takes writes and the next restore', async () => {
  const { leader, one, other, send, restore } = await start(MIB, MIB);
  const error = await restore(2 * MIB);
  expect(error).toMatchObject({ code: 'ERR_NO_SPACE' });
  expect(error?.message).toContain(`${one.id}, ${other.id}`);
  expect(fsmOf(leader).restores).toBe(0);
  expect(await send(Sized.Add, 1)).toMatchObject({ refusal: null });
  expect(await restore(100 * KIB)).toBeNull();
});

it('refuses one that does not fit followers with plenty of room for commands', async () => {
  const { time, leader } = await start(2 ** 34, 2 ** 34, 2 ** 40);
  const error = await time.error(
    leader.raft.restore(backupMeta(2 ** 35), (async function* () {})()),
  );
  expect(error).toMatchObject({ code: 'ERR_NO_SPACE' });
});

it('restores a backup that only a minority cannot store', async () => {
  expect(await (await start(MIB, 64 * MIB)).restore(2 * MIB)).toBeNull();
});

it('refuses that backup while the follower that could store it is down', async () => {
  const { time, other, restore } = await start(MIB, 64 * MIB);
  await time.result(other.stop());
  await time.pass(2000);
  expect(await restore(2 * MIB)).toMatchObject({ code: 'ERR_NO_SPACE' });
});

it('deletes the oldest snapshot of each server for a backup that needs its space', async () => {
  const { nodes, time, send, restore } = await start(MIB, MIB, MIB);
  for (const count of [74, 1]) {
    await send(Sized.Add, count);
    await time.pass(200);
    for (const { raft } of nodes.nodes) await time.result(raft.snapshot().error());
  }
  await time.pass(200);
  expect(await restore(450 * KIB)).toBeNull();
});
