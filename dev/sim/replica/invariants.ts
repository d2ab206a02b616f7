import type { ServerID } from '../../../raft/configuration.ts';
import { codeOf } from '../../../raft/errors.ts';
import type { Invariant } from '../../../testing/sim/checker/invariant-checker.ts';
import { invariants } from '../../../testing/sim/invariants/index.ts';
import { noSpuriousShutdown } from '../../../testing/sim/invariants/stopping/no-spurious-shutdown.ts';

/** Invariants that do not apply to replicas, grouped by reason. */
const NOT_FOR_REPLICAS: Readonly<Record<string, readonly string[]>> = {
  // The workload compares the state machines of replicas with its model instead.
  'they read the state of `SimFSM`': [
    'state-machine-safety',
    'state-ordering',
    'fsm-calls-serialized',
    'snapshot-equals-replay',
    'restore-meta-matches',
  ],
  // A replica makes these calls internally. The workload checks the replica's results instead.
  'they check the results that `Raft` returns to simulated clients': [
    'apply-before-reply',
    'barrier-waits',
    'every-future-settles-once',
    'aborted-calls-settle',
    'failed-restores-have-no-effect',
    'no-election-after-transfer',
    'linear-reads',
    'no-writes-during-a-transfer',
    'reads-are-confirmed',
    'timeouts-enforced',
    'acknowledged-changes-committed',
    'accurate-outcomes',
    'verified-leader',
  ],
  'their timing assumptions have only been validated for Raft nodes': [
    'no-premature-campaign',
    'heartbeats-do-not-wait',
    'leader-stickiness',
    'old-snapshots-are-removed',
    'one-election-per-transfer',
  ],
};

const excluded = new Set(Object.values(NOT_FOR_REPLICAS).flat());

/**
 * Returns the Raft invariants checked in replica runs: all that are not explicitly excluded.
 *
 * @param mayStop returns true if the application has given this replica a reason to stop
 */
export function replicaInvariants(mayStop = (_id: ServerID): boolean => false): Invariant[] {
  // Clients also close replicas and start them with older code. The workload checks those stops.
  const watch: Invariant['watch'] = (...args) => {
    const watcher = noSpuriousShutdown.watch(...args);
    return {
      retired(node, cause) {
        if (cause === null || codeOf(cause) === 'ERR_MACHINE_VERSION' || mayStop(node.id)) return;
        watcher.retired?.(node, cause);
      },
    };
  };
  return invariants
    .filter(({ name }) => !excluded.has(name))
    .map((rule) => (rule === noSpuriousShutdown ? { ...rule, watch } : rule));
}
