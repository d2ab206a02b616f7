import type { RPCReply, RPCRequest } from '../../../../raft/ports/messages.ts';
import type { Invariant } from '../../checker/invariant-checker.ts';
import type { NodeView } from '../../checker/node-view.ts';
import { catchesUp, endOf, isVoter } from '../../checker/reference-rules.ts';

/** What has happened to a voter since it lost its disk. */
interface Loss {
  /** The last index that was committed before the loss. */
  readonly committedUpTo: number;
  /** The lowest later commit index in a request that could catch the voter up. */
  readmissionIndex: number;
  /** The signal that first showed the voter as ready. */
  signal: string | null;
}

/**
 * A rollout replaces the next disk as soon as an emptied voter looks ready, so it must count by
 * then. It has stored an entry that was committed after the loss, and everything up to the commit
 * index of a request. It never asks for a readmission again, even after a power loss.
 */
export const readyOnlyAfterReadmission: Invariant = {
  name: 'ready-only-after-readmission',
  source: 'quorate, invariant 41: an emptied voter counts only after readmission',
  watch(facts, violated) {
    const losses = new Map<NodeView, Loss>();
    const looksReady = (node: NodeView, signal: string): void => {
      const loss = losses.get(node);
      if (loss === undefined || loss.signal !== null) return;
      loss.signal = signal;
      const { index } = endOf(node.disk.durable);
      if (index >= loss.readmissionIndex) return;
      violated(
        `${signal} shows the emptied voter ${node.id} as ready at entry ${index}, too early`,
      );
    };
    const sent = (node: NodeView, { rpcHeader }: RPCRequest | RPCReply): void => {
      const signal = losses.get(node)?.signal ?? null;
      if (signal === null || rpcHeader.isNew !== true) return;
      violated(`${signal} has shown the emptied voter ${node.id} as ready, but it does not count`);
    };
    return {
      emptied(node) {
        const { committedUpTo } = facts;
        losses.set(node, { committedUpTo, readmissionIndex: Infinity, signal: null });
      },
      recovering: () => losses.clear(),
      committed(_node, index) {
        const members = losses.size > 0 ? facts.committedConfiguration(index) : undefined;
        if (members === undefined) return;
        for (const node of losses.keys()) if (!isVoter(members, node.id)) losses.delete(node);
      },
      requestSent(node, request, to) {
        sent(node, request);
        const loss = to && losses.get(to);
        if (!loss || !catchesUp(request) || request.leaderCommitIndex <= loss.committedUpTo) return;
        loss.readmissionIndex = Math.min(loss.readmissionIndex, request.leaderCommitIndex);
      },
      replySent: (node, _request, reply) => sent(node, reply),
      waited: (node) => looksReady(node, 'waitForApplied'),
      stepped(node) {
        if (losses.get(node)?.signal !== null) return;
        if (node.raft?.status().isNew === false) looksReady(node, 'the status');
      },
    };
  },
};
