import { utf8ToString } from '../../../../internal/bytes.ts';
import type { Invariant } from '../../checker/invariant-checker.ts';
import type { NodeView } from '../../checker/node-view.ts';
import { endOf } from '../../checker/reference-rules.ts';

/**
 * A leader sends TimeoutNow only once the target has persisted its whole log, with two exceptions.
 * The leader cannot know if the target lost the entries after acknowledging them, with its disk or
 * to a newer leader. And if the target advertises another server's address, the request may reach
 * that server, which checks with the leader and is turned down.
 */
export const transferTargetUpToDate: Invariant = {
  name: 'transfer-target-up-to-date',
  source: "Ongaro's thesis, §3.10 (the leader updates the target's log, then sends TimeoutNow)",
  watch(facts, violated) {
    /** The address that each server last advertised. */
    const names = new Map<NodeView, Uint8Array | null>();
    return {
      requestSent(from, { kind, rpcHeader }, to) {
        names.set(from, rpcHeader.addr);
        if (kind !== 'TimeoutNowRequest' || to === undefined) return;
        const { id, disk } = from;
        const { index, term } = endOf(disk.issued);
        const hasAll = (server: NodeView): boolean => {
          const { durable, wasRolledBack } = server.disk;
          if (durable.snapshotIndex >= index || durable.termAt(index) === term) return true;
          // A crash clears `wasRolledBack`, but an older term still shows the loss.
          const mayHaveLost = wasRolledBack || durable.number('CurrentTerm') !== term;
          return mayHaveLost && facts.replies.of(term, server.id).matchIndex >= index;
        };
        if (hasAll(to)) return;
        for (const [server, name] of names) {
          if (server !== from && utf8ToString(name) === to.address && hasAll(server)) return;
        }
        violated(
          `${id} transfers its leadership to ${to.id}, which lacks entry ${index} of term ${term}`,
        );
      },
    };
  },
};
