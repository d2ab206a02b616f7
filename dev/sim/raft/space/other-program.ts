import { reserveOf } from '../../../../internal/files/disk-space.ts';
import { type Random, randomInteger } from '../../../../internal/random.ts';
import type { SimDisk } from '../../../../testing/sim/disk/disk.ts';
import { snapshotDirectory } from '../../../../testing/sim/disk/snapshot-files.ts';
import type { SupervisedCluster } from '../../../../testing/sim/world/supervised-cluster.ts';

const MAX_STEP_MS = 100;
const RELEASE_PROBABILITY = 0.05;
const AT_ONCE_PROBABILITY = 0.05;

function isWritingSnapshot({ files }: SimDisk): boolean {
  return (
    snapshotDirectory(files)
      ?.visible.keys()
      .some((name) => name.endsWith('.tmp')) ?? false
  );
}

/**
 * Fills a disk up to its reserve and empties it again, until the fault phase ends. It takes all at
 * once, at any moment, or else in halves. A half never has to be given back, because the server has
 * measured the disk since the last one, and is not writing to it.
 */
export function runOtherProgram(cluster: SupervisedCluster, disk: SimDisk, random: Random): void {
  const { capacity } = disk;
  if (capacity === null) return;
  let measurements = -1;
  const step = (): void => {
    cluster.later(randomInteger(random, 1, MAX_STEP_MS), step);
    if (random.next() < RELEASE_PROBABILITY) capacity.otherBytes = 0;
    else if (random.next() < AT_ONCE_PROBABILITY) capacity.takeAtOnce();
    else if (capacity.measurements > measurements && disk.isIdle && !isWritingSnapshot(disk)) {
      capacity.otherBytes += Math.max(0, capacity.freeBytes - reserveOf(capacity)) >> 1;
      measurements = capacity.measurements;
    } else return;
    cluster.world.write?.(disk.name, `another program uses ${capacity.otherBytes} bytes`);
  };
  cluster.later(randomInteger(random, 1, MAX_STEP_MS), step);
}
