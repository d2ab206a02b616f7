import type { Invariant } from '../../checker/invariant-checker.ts';
import { isMember } from '../../checker/plain-rules.ts';

/**
 * A node stops by itself when it was removed, or when its disk has failed it or shows damage; never
 * for what others send, and never because its own rules contradict each other.
 */
export const stopsOnlyForCause: Invariant = {
  name: 'stops-only-for-cause',
  source: 'Raft paper, §2 (a replicated state machine is available while a majority is)',
  watch(facts, violated) {
    return {
      retired(node, cause) {
        const { id, disk, stableDisk } = node;
        const [newest] = facts.configurationsOf(node);
        // A leader may commit its removal before its own disk has that.
        // And the next leader may have added it again since.
        const indexes = [facts.committedUpTo, node.raft?.commitIndex() ?? 0];
        const committed = indexes.map((index) => facts.committedConfiguration(index));
        const known = [newest?.configuration, ...committed];
        const isRemoved = known.some((servers) => servers !== undefined && !isMember(servers, id));
        if (cause === null && !isRemoved) {
          violated(`${id} shuts down, and is a member`);
        }
        const hasReason = disk.hasFailed || stableDisk.hasFailed || disk.isDamaged;
        if (cause !== null && !hasReason) violated(`${id} stops: ${cause.message}`);
      },
    };
  },
};
