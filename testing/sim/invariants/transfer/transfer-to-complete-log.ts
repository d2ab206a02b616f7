import { utf8ToString } from '../../../../internal/bytes.ts';
import type { Invariant } from '../../checker/invariant-checker.ts';
import type { NodeView } from '../../checker/node-view.ts';
import { endOf } from '../../checker/plain-rules.ts';

/**
 * A leader tells a server to take over only when that server's disk has the leader's whole log. It
 * cannot know that a disk was lost after the server had acknowledged everything. If the target
 * names itself by the address of another server, the message may go there: that server asks the
 * leader first, which says no.
 */
export const transferToCompleteLog: Invariant = {
  name: 'transfer-to-complete-log',
  source: "Ongaro's thesis, §3.10 (the leader brings the target's log up to date, then tells it)",
  watch(facts, violated) {
    /** The address by which each server named itself last. */
    const names = new Map<NodeView, Uint8Array | null>();
    return {
      requestSent(from, { kind, rpcHeader }, to) {
        names.set(from, rpcHeader.addr);
        if (kind !== 'TimeoutNowRequest' || to === undefined) return;
        const { id, disk } = from;
        const { index, term } = endOf(disk.issued);
        const hasAll = (server: NodeView): boolean => {
          const { durable, wasPutBack } = server.disk;
          if (durable.snapshotIndex >= index || durable.termAt(index) === term) return true;
          return wasPutBack && facts.answers.of(term, server.id).heldUpTo >= index;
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
