/** Applies the rules of `retention-rules.ts` to a node's log. */
import { onAbort } from '../../../internal/abort.ts';
import type { LogRetention } from '../../core/shared/input.ts';
import { asError } from '../../errors.ts';
import type { NodeContext } from '../shared/context.ts';
import { lastOldIndexOf } from './gather-facts.ts';
import { planRetention } from './retention-rules.ts';
import type { SpaceFacts } from './space-facts.ts';
import { WHOLE_LOG_KEPT } from './space-messages.ts';

export const WHOLE_LOG: LogRetention = { retainableFrom: 1, keepFrom: 1 };

/** Asks the store without a measurement's deadline, which a remote store may always miss. */
export async function listsSnapshot(context: NodeContext): Promise<boolean> {
  const { dependencies, node, stopSignal } = context;
  if (stopSignal.aborted) return false;
  const stopped = Promise.withResolvers<null>();
  const stopListening = onAbort(stopSignal, () => stopped.resolve(null));
  try {
    const listed = await Promise.race([dependencies.snaps.list(), stopped.promise]);
    if (listed?.length === 0) node.logger.warn({}, WHOLE_LOG_KEPT);
    return listed !== null && listed.length > 0;
  } catch (thrown) {
    node.logger.warn({ error: asError(thrown) }, 'failed to list snapshots, so the log is kept');
    return false;
  } finally {
    stopListening();
  }
}

/**
 * The entries that a compaction keeps.
 *
 * @param sentBytes see `Transfer.sentBytes`
 */
export function keptEntries(
  context: NodeContext,
  facts: SpaceFacts,
  sentBytes: number,
  isEarly: boolean,
): LogRetention {
  const { entries, durable, node, dependencies } = context;
  if (facts.policy.keepsWholeLog) {
    node.logger.warn({}, WHOLE_LOG_KEPT);
    return WHOLE_LOG;
  }
  const { size } = entries;
  const isDurable = durable !== null && durable.used.length > 0;
  const kept = planRetention(facts, {
    sentBytes,
    databaseBytes: isDurable ? (durable.maxBytes ?? (sentBytes || Number.POSITIVE_INFINITY)) : 0,
    catchUpBudgets: dependencies.limits.catchUpBudgets,
  });
  size.forgetBefore(Math.min(node.terms.firstIndex, node.snapshotIndex));
  const firstKnown = lastOldIndexOf(context) + 1;
  const earlyFrom = Math.max(firstKnown, size.suffixFrom(kept.earlyBytes));
  return {
    retainableFrom: size.suffixFrom(kept.catchUpBytes),
    trailingFrom: Math.max(kept.dropsUnknown ? firstKnown : 1, size.suffixFrom(kept.trailingBytes)),
    ...(isEarly && { keepFrom: earlyFrom }),
  };
}
