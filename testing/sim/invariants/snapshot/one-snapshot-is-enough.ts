import type { Configuration } from '../../../../raft/configuration.ts';
import { decodeConfiguration } from '../../../../raft/configuration-codec.ts';
import { LogType } from '../../../../raft/ports/log.ts';
import { RaftState } from '../../../../raft/state.ts';
import type { Invariant } from '../../checker/invariant-checker.ts';
import type { NodeView } from '../../checker/node-view.ts';

/** A fault may make a follower need a second snapshot. */
const MAX_IN_A_ROW = 3;
/** Each restore by a user is a snapshot that all followers need. */
const MAX_WITH_RESTORES = 6;
/** A leader that keeps fewer of the entries after a snapshot may need any number. */
const MIN_ROOM_BYTES = 1024 * 1024;

/**
 * After a snapshot, a follower needs the later entries: a leader that has compacted them by then
 * sends the next snapshot, and its follower never catches up. A server that is added again may need
 * another one: it was removed during a transfer, has a new address, or had not joined because the
 * caller gave up.
 */
export const oneSnapshotIsEnough: Invariant = {
  name: 'one-snapshot-is-enough',
  source: 'Raft paper, §7 (snapshots are for followers that lag far behind)',
  watch(facts, violated) {
    /** Snapshots that each server has installed in one term without an entry after them. */
    const installed = new Map<NodeView, { term: number; index: number; count: number }>();
    /** When a leader last gave each server up: a transfer that began before may still end. */
    const forgottenMs = new Map<NodeView, number>();
    let max = MAX_IN_A_ROW;
    /** A leader sends nothing more to servers that are not among these. */
    const forgetOthers = ({ servers }: Configuration): void => {
      for (const node of facts.nodes) {
        const isThere = servers.some(
          ({ id, address }) => id === node.id && address === node.address,
        );
        if (isThere) continue;
        installed.delete(node);
        forgottenMs.set(node, facts.nowMs);
      }
    };
    return {
      offered() {
        max = MAX_WITH_RESTORES;
      },
      started: (node) => void installed.delete(node),
      writeIssued(_node, write) {
        if (write.kind !== 'store' && write.kind !== 'replace') return;
        for (const { type, data } of write.logs) {
          if (type !== LogType.LogConfiguration || data === null) continue;
          forgetOthers(decodeConfiguration(data));
        }
      },
      answered({ kind, node }, answer) {
        const hasFailed = kind.startsWith('add-') && !answer.startsWith('ok');
        const [newest] = facts.configurationsOf(node);
        if (!hasFailed || node.raft?.state() !== RaftState.Leader || newest === undefined) return;
        forgetOthers(newest.configuration);
      },
      replySent(node, request, reply) {
        if (request.kind === 'AppendEntriesRequest' && reply.kind === 'AppendEntriesResponse') {
          if (reply.success && (request.entries?.length ?? 0) > 0) installed.delete(node);
        }
        if (request.kind !== 'InstallSnapshotRequest') return;
        if (reply.kind !== 'InstallSnapshotResponse' || !reply.success) return;
        const sentMs = facts.answers.sentMsOf(request, facts.nowMs);
        if (sentMs < (forgottenMs.get(node) ?? 0)) return;
        const { term, lastLogIndex: index } = request;
        const before = installed.get(node);
        // A server confirms a delayed older snapshot, but does not install it.
        if (before !== undefined && index < before.index) return;
        const count = before?.term === term ? before.count + 1 : 1;
        installed.set(node, { term, index, count });
        if (count < max || node.profile.limits.retainableBytes < MIN_ROOM_BYTES) return;
        violated(`${node.id} has installed ${count} snapshots in a row, and no entry behind them`);
      },
    };
  },
};
