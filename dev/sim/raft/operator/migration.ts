import { silentLogger } from '../../../../internal/log/logger.ts';
import type { NodeDependencies } from '../../../../raft/runtime/shared/node-dependencies.ts';
import { writeSnapshot } from '../../../../raft/runtime/startup/recovery.ts';
import type { SimNode } from '../../../../testing/sim/world/sim-node.ts';
import { aloneIn } from './recoveries.ts';

/**
 * Replaces a sole voter's bootstrap entry with a snapshot that has no cluster ID, as if Go had
 * compacted the log. No leader then proposes an ID. An interrupted call continues at the next start.
 */
export async function compactBootstrapEntry(node: SimNode, parts: NodeDependencies): Promise<void> {
  if (node.disk.visible.lastIndex !== 1) return;
  await writeSnapshot(
    { ...parts, durable: null, logger: silentLogger },
    { index: 1, term: 1 },
    { clusterID: '', configuration: aloneIn(node), configurationIndex: 1 },
  );
  await parts.logs.deleteRange(1, 1);
}
