import { FLOOR, reserveOf } from '../../../../internal/files/disk-space.ts';
import { votersOf } from '../../../../raft/configuration.ts';
import { isCheckpoint } from '../../../../raft/durable/checkpoint-format.ts';
import { sizeOf } from '../../../../raft/runtime/log/entries.ts';
import type { SimDisk } from '../../../../testing/sim/disk/disk.ts';
import type { DiskImage } from '../../../../testing/sim/disk/disk-image.ts';
import type { SupervisedCluster } from '../../../../testing/sim/world/supervised-cluster.ts';

/** The last index and the size of a snapshot. */
export interface SnapshotSize {
  readonly index: number;
  readonly size: number;
}

/** What a server must store once it has caught up. */
export type NextEntry = 'no-op' | 'deletion';

/** The snapshot that a follower gets. A checkpoint does not show its size, but a transfer does. */
function snapshotOf(leader: DiskImage, sent: SnapshotSize | undefined): SnapshotSize {
  const index = leader.snapshotIndex;
  const bytes = leader.snapshots.find(({ meta }) => meta.index === index)?.bytes;
  if (bytes !== undefined && isCheckpoint(bytes) && sent !== undefined) return sent;
  return { index, size: bytes?.length ?? 0 };
}

/** True if the disk holds what it lacks of `leader`, and the part of its reserve that must stay free. */
function canCatchUp(
  { capacity, visible }: SimDisk,
  leader: DiskImage,
  snapshot: SnapshotSize,
  next: NextEntry,
): boolean {
  if (capacity === null) return true;
  const sizes: number[] = [];
  let index = leader.lastIndex;
  const isShared = (): boolean => {
    const term = leader.termAt(index);
    return index === 0 || (term !== undefined && visible.termAt(index) === term);
  };
  for (; !isShared(); index -= 1) {
    const entry = leader.entry(index);
    if (entry === undefined) break;
    sizes.push(sizeOf(entry));
  }
  const needsSnapshot = !isShared() && visible.snapshotIndex < leader.snapshotIndex;
  if (needsSnapshot) sizes.length = Math.max(0, leader.lastIndex - snapshot.index);
  const logBytes = sizes.reduce((sum, bytes) => sum + bytes, 0);
  const snapshotBytes = needsSnapshot ? snapshot.size : 0;
  const { freeBytes, reusableBytes } = capacity.space;
  const leftBytes = freeBytes - snapshotBytes;
  const reserveBytes = reserveOf(capacity);
  if (snapshotBytes > 0 && leftBytes < FLOOR.vote * reserveBytes) return false;
  const afterBytes = leftBytes + reusableBytes - logBytes;
  if (next === 'deletion') return afterBytes > FLOOR.followerDeletion * reserveBytes;
  return logBytes === 0 || afterBytes >= FLOOR.command * reserveBytes;
}

/**
 * True if there is a leader, but no running majority has the space for its log. A read needs a commit in the
 * leader's term, which is then impossible in any implementation. A deletion needs more space than a
 * no-op, which a follower that the state has outgrown may have spent on the commands of a larger majority.
 *
 * @param sent the last snapshot that each server has sent, by its ID
 */
export function isBacklogTooLarge(
  cluster: SupervisedCluster,
  sent: ReadonlyMap<string, SnapshotSize>,
  next: NextEntry,
): boolean {
  const leader = cluster.newestLeader();
  if (!leader?.raft) return false;
  const { visible } = leader.disk;
  const snapshot = snapshotOf(visible, sent.get(leader.id));
  const voters = votersOf(leader.raft.getConfiguration().configuration());
  const running = cluster.nodes.filter(({ raft, hasStopped }) => raft !== null && !hasStopped);
  const able = voters.filter(({ id }) =>
    running.some((node) => node.id === id && canCatchUp(node.disk, visible, snapshot, next)),
  );
  // After an interrupted restore, a voter with space may reject the leader's log.
  const mayHaveDiverged = cluster.world.checker.facts.restoresInDoubt.size > 0;
  const unable = running.filter(
    ({ id, disk }) =>
      voters.some((voter) => voter.id === id) && !canCatchUp(disk, visible, snapshot, next),
  );
  return unable.length > 0 && (mayHaveDiverged || able.length <= voters.length / 2);
}
