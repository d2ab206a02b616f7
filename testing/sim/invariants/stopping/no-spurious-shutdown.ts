import type { Facts } from '../../checker/facts.ts';
import type { Invariant } from '../../checker/invariant-checker.ts';
import type { NodeView } from '../../checker/node-view.ts';
import { isMember } from '../../checker/reference-rules.ts';

/** True if the node announced a restore, and then a newer term began or its grace period ended. */
function hasLostRestore(facts: Facts, { id, stableDisk, restoreGraceMs }: NodeView): boolean {
  const announcedMs = facts.restoreAnnouncedMs.get(id);
  if (announcedMs === undefined) return false;
  const term = stableDisk.issued.number('CurrentTerm');
  const isDeposed = facts.nodes.some((node) => node.stableDisk.issued.number('CurrentTerm') > term);
  return isDeposed || facts.nowMs - announcedMs >= restoreGraceMs;
}

/**
 * A node shuts itself down only on removal, disk failure, corruption or the loss of its leadership
 * during a user restore, never because of a peer's message or an internal inconsistency.
 */
export const noSpuriousShutdown: Invariant = {
  name: 'no-spurious-shutdown',
  source: 'Raft paper, §2 (a replicated state machine is available while a majority is)',
  watch(facts, violated) {
    return {
      retired(node, cause) {
        const { id, disk, stableDisk } = node;
        const [newest] = facts.configurationsOf(node);
        // A leader may commit its own removal before persisting it, and the next leader may already
        // have re-added it.
        const indexes = [facts.committedUpTo, node.raft?.commitIndex() ?? 0];
        const committed = indexes.map((index) => facts.committedConfiguration(index));
        const known = [newest?.configuration, ...committed];
        const isRemoved = known.some((servers) => servers !== undefined && !isMember(servers, id));
        if (cause === null && !isRemoved) {
          violated(`${id} shut down while still a member`);
        }
        const code = cause !== null && 'code' in cause ? cause.code : null;
        if (code === 'ERR_RESTORE_INTERRUPTED' && hasLostRestore(facts, node)) {
          facts.exemptions.add('interrupted-restore');
          return;
        }
        const hasReason = disk.hasFailed || stableDisk.hasFailed || disk.isCorrupt;
        if (cause !== null && !hasReason) violated(`${id} stops: ${cause.message}`);
      },
    };
  },
};
