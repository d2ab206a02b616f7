/**
 * Simulates power loss on a real node:
 * `npm run test:power-loss -- [--points 600] [--seed N] [--store wal|lmdb]`.
 *
 * Uses strace to record every write, sync and acknowledgment on a leader and a follower, then
 * builds and checks the disk images that a power loss could leave at each point. With the
 * write-ahead log, it repeats the test at the same number of points on two `durableMap` replicas.
 */
import { rm } from 'node:fs/promises';
import { check, parsePositiveInteger, parseStringFlags, runCheck } from '../command-line.ts';
import { parseStoreName } from '../peer/stores.ts';
import { hasStrace, makeScratch, record } from './record.ts';
import { simulatePowerLoss } from './simulate.ts';

const MAX_FAILURES_SHOWN = 20;

await runCheck('power loss', async () => {
  const option = parseStringFlags('points', 'seed', 'store');
  const points = parsePositiveInteger('points', option('points') ?? '600');
  const seed = parsePositiveInteger('seed', option('seed') ?? `${(Date.now() % 1_000_000) + 1}`);
  const store = parseStoreName(option('store') ?? 'wal');
  const maps = store === 'wal' ? (['leading-map', 'following-map'] as const) : [];
  check(hasStrace(), 'needs strace (Debian: apt-get install strace)');
  const scratch = await makeScratch();
  let testedPoints = 0;
  let failed = 0;
  console.log(`seed ${seed}, ${store}`);
  try {
    for (const role of ['leader', 'follower', ...maps] as const) {
      const recording = await record(role, scratch, store);
      // The leader's recording has fewer crash points, so the follower gets the remainder.
      const share = role === 'follower' ? points - testedPoints : Math.ceil(points / 2);
      const result = await simulatePowerLoss(recording, scratch, { points: share, seed });
      const { disks, acknowledgments, failures } = result;
      testedPoints += result.points;
      failed += failures.length;
      console.log(
        `${role}: ${result.points} crash points, ${disks} disk images checked, ` +
          `${acknowledgments} acknowledgments, ${failures.length} violations`,
      );
      for (const failure of failures.slice(0, MAX_FAILURES_SHOWN)) console.log(`  ${failure}`);
    }
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
  check(failed === 0, `${failed} violations, seed ${seed}`);
  return `${testedPoints} points, seed ${seed}`;
});
