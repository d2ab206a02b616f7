/** Runs random workloads with the disk rules off and on, and checks what the rules may refuse. */
import { expect, it } from 'vitest';
import { startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { onSmallDisk, Sized, SmallDisk, sizedCommand } from '../../../dev/fixtures/small-disk.ts';
import { KIB, MIB } from '../../../dev/fixtures/small-disk-cluster.ts';
import { SEED } from '../../../dev/fixtures/tier.ts';
import { randomInteger } from '../../../internal/random.ts';
import { oneOf } from '../../../testing/sim/world/one-of.ts';
import { randomStreams } from '../../../testing/sim/world/world.ts';

const RESERVE_BYTES = MIB / 8;
/** The two trailing entries, and the margin of a server that is nearly full. */
const SLACK_BYTES = 16 * KIB;
const WORKLOADS = 100;

/** Each phase sends commands of one kind, and may end with a snapshot. */
function drawWorkload(seed: number) {
  const random = randomStreams(seed)('workload');
  const phases = Array.from({ length: randomInteger(random, 2, 6) }, () => ({
    kind: oneOf(random, [Sized.Add, Sized.Add, Sized.Rewrite, Sized.Delete]),
    count: randomInteger(random, 5, 70),
    snapshots: random.next() < 0.5,
  }));
  return { phases, retain: oneOf(random, [1, 2, 2, 3, 10, 1000]) };
}

async function run({ phases, retain }: ReturnType<typeof drawWorkload>, settings: object) {
  const disk = new SmallDisk(MIB);
  const options = await onSmallDisk(disk, { trailingLogs: 2, ...settings }, disk, retain);
  const { fsm, snaps } = options;
  const { time, raft, nodes } = await startWithLeader(1, options);
  let stateBytes = 0;
  let error = null;
  for (const { kind, count, snapshots } of phases) {
    for (let sent = 0; sent < count && error === null; sent += 1) {
      const command = sizedCommand(kind, kind === Sized.Delete ? 1 : 4 * KIB);
      error = await time.result(raft.apply(command).error());
      stateBytes = Math.max(stateBytes, fsm.sizeBytes);
    }
    if (snapshots) error ??= await time.result(raft.snapshot().error());
  }
  const { failure } = raft.status();
  await nodes.close().catch(() => {});
  // The next snapshot replaces the last of `retain`, and the newest is a copy of the state.
  const kept = (await snaps.list()).slice(1, retain - 1);
  const keptBytes = kept.reduce((sum, { size }) => sum + size, 0);
  return { error, failure, stateBytes, keptBytes, peakBytes: disk.peakBytes };
}

it('refuses nothing while the disk holds the reserve, two copies, and what is retained', async () => {
  const counts = { fitted: 0, fittedButRefused: 0, refused: 0 };
  for (let seed = SEED; seed < SEED + WORKLOADS; seed += 1) {
    const workload = drawWorkload(seed);
    const off = await run(workload, { maxLogBytes: Number.POSITIVE_INFINITY });
    const on = await run(workload, {});
    const name = `seed ${seed}: ${JSON.stringify({ workload, off, on })}`;
    const fitted = off.error === null && off.peakBytes <= MIB - RESERVE_BYTES;
    if (fitted) counts.fitted += 1;
    expect(on.failure, name).toBeNull();
    if (on.error === null) continue;
    counts.refused += 1;
    expect(on.error.message, name).toContain('not enough disk space');
    const neededBytes = RESERVE_BYTES + SLACK_BYTES + 2 * on.stateBytes;
    expect(neededBytes + on.keptBytes, name).toBeGreaterThan(MIB);
    if (fitted) counts.fittedButRefused += 1;
  }
  expect(counts.fitted).toBeGreaterThan(WORKLOADS / 4);
  // These states filled most of the disk as log, and could never have been saved.
  expect(counts.fittedButRefused).toBeLessThan(counts.fitted / 4);
  expect(counts.refused).toBeGreaterThan(0);
}, 300_000);
