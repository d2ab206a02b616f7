import { parseRecord, RESTORING } from '../../../raft/ports/stable.ts';
import type { NodeDependencies } from '../../../raft/runtime/shared/node-dependencies.ts';
import type { SimNode } from '../../../testing/sim/world/sim-node.ts';

/**
 * Starts even-numbered nodes with `noSnapshotRestoreOnStart` whenever an empty state machine can
 * stand in for a persistent one: before the first snapshot, and after a crash during a restore.
 */
export function withOwnState(
  { id, disk, stableDisk }: SimNode,
  dependencies: NodeDependencies,
): NodeDependencies {
  if (!/[02468]$/.test(id)) return dependencies;
  const hasNoSnapshot = disk.visible.snapshotIndex === 0 && !disk.isCorrupt;
  const mark = stableDisk.visible.bytes(RESTORING.name);
  const wasRestoring = mark !== null && parseRecord(RESTORING, mark) !== 'none';
  const noSnapshotRestoreOnStart = hasNoSnapshot || wasRestoring;
  return { ...dependencies, config: { ...dependencies.config, noSnapshotRestoreOnStart } };
}
