import { expect, it } from 'vitest';
import { RecordingMeter } from '../../../dev/fixtures/observer/metrics.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { seededRandom } from '../../../internal/random.ts';
import { inmemConfig, makeClusterCustom } from '../../../testing/kit/make-cluster.ts';
import { newVirtualClock } from '../../../testing/kit/virtual-clock.ts';

it('lets a follower wait until it has applied the leader’s read index', async () => {
  const own = { clock: newVirtualClock(), random: seededRandom(1), eagerCommit: true };
  const conf = { ...inmemConfig(), ...own };
  await using cluster = await makeClusterCustom({ peers: 3, bootstrap: true, conf });
  const leader = await cluster.leader();
  const [follower] = await cluster.followers();
  if (follower === undefined) throw new Error('expected a follower');
  await leader.apply(utf8('command'), 1000);
  const index = await leader.readIndex(1000);
  await follower.waitForApplied(index, 1000);
  expect(follower.appliedIndex()).toBeGreaterThanOrEqual(index);
  const signal = AbortSignal.abort(new Error('gone'));
  const errors = [
    follower.waitForApplied(index + 1, 100),
    follower.waitForApplied(index + 1, { signal }),
  ].map((future) => future.error());
  expect(await Promise.all(errors)).toMatchObject([
    { code: 'ERR_READ_TIMEOUT' },
    { code: 'ERR_ABORTED' },
  ]);
  const waiting = follower.waitForApplied(index + 1).error();
  await follower.shutdown();
  expect(await waiting).toMatchObject({ code: 'ERR_RAFT_SHUTDOWN' });
});

it('piggybacks the commit index on back-to-back writes instead of sending extra requests', async () => {
  const clock = newVirtualClock();
  const meter = new RecordingMeter();
  const conf = { ...inmemConfig(), clock, meter, random: seededRandom(1), eagerCommit: true };
  await using cluster = await makeClusterCustom({ peers: 2, bootstrap: true, conf });
  const leader = await cluster.leader();
  const [follower] = await cluster.followers();
  const sizes = () => meter.values('raft.replication.appendEntries.logs');
  await leader.barrier(1000);
  const before = sizes().length;
  const startMs = clock.monotonicMs();
  for (let count = 0; count < 4; count += 1) await leader.apply(utf8('command'), 1000);
  await follower?.waitForApplied(leader.lastIndex(), 1000);
  expect(sizes().slice(before, before + 4)).toEqual([1, 1, 1, 1]);
  expect(clock.monotonicMs()).toBe(startMs);
});
