import { RaftState } from '../../../../raft/state.ts';
import type { Facts } from '../../checker/facts.ts';
import type { Invariant } from '../../checker/invariant-checker.ts';
import type { NodeView } from '../../checker/node-view.ts';
import { reachedByMajority } from '../../checker/reference-rules.ts';

/** A leader checks its lease when it is due to expire, and rechecks after this delay. */
const RECHECK_MS = 10;
/** A process may be suspended for this long. */
const STUTTER_MS = 25;
/** After a pause, a leader resends heartbeats and waits for this fraction of the lease. */
const RETRY_LEASE_FRACTION = 0.4;

/** A write that takes longer than this is considered to stall the server. */
const STALL_MS = 10;

/** A server's issued writes that are not yet durable. */
interface Writes {
  readonly count: number;
  /** When the oldest write started. */
  readonly sinceMs: number;
}

const NO_WRITES: Writes = { count: 0, sinceMs: 0 };

/** Returns the time of the leader's latest contact with a majority, including itself. */
function quorumContactMs(facts: Facts, node: NodeView, term: number): number {
  const [newest] = facts.configurationsOf(node);
  if (newest === undefined) return facts.nowMs;
  return reachedByMajority(newest.configuration, (id) =>
    id === node.id ? facts.nowMs : facts.replies.contactMs(node, term, id),
  );
}

/** The state of a leader's lease. */
interface Lease {
  readonly term: number;
  /** The index of the configuration that defines the quorum. */
  readonly configurationIndex: number;
  /** When the lease was last checked. */
  readonly sinceMs: number;
  /** When the next check is due. */
  readonly untilMs: number;
  /** Whether the lease has expired and the leader is in its grace period. */
  readonly isExpired: boolean;
}

/**
 * A leader steps down unless a majority replies within the lease timeout. A delayed reply counts as
 * if it had arrived one lease after its request was sent.
 */
export const leaderLeaseEnforced: Invariant = {
  name: 'leader-lease-enforced',
  source: "Ongaro's thesis, §6.2 (a leader steps down without a round of heartbeats to a majority)",
  watch(facts, violated) {
    const leases = new Map<string, Lease>();
    const writes = new Map<string, Writes>();
    /** A server may block on a slow disk write. */
    const isStalled = (id: string): boolean => {
      const { count, sinceMs } = writes.get(id) ?? NO_WRITES;
      return count > 0 && facts.nowMs - sinceMs > STALL_MS;
    };
    /** A reply may renew the lease before the leader notices that it expired. */
    const renew = (leader: NodeView): void => {
      const lease = leases.get(leader.id);
      if (!lease?.isExpired) return;
      const untilMs = quorumContactMs(facts, leader, lease.term) + leader.profile.leaseTimeoutMs;
      if (untilMs < facts.nowMs) return;
      leases.set(leader.id, { ...lease, sinceMs: facts.nowMs, untilMs, isExpired: false });
    };
    return {
      started({ id }) {
        leases.delete(id);
        writes.delete(id);
      },
      writeIssued({ id }, { kind }) {
        // Snapshot files are written in the background.
        if (kind === 'snapshot') return;
        const { count, sinceMs } = writes.get(id) ?? NO_WRITES;
        writes.set(id, { count: count + 1, sinceMs: count === 0 ? facts.nowMs : sinceMs });
      },
      writeSynced({ id }, { kind }) {
        if (kind === 'snapshot') return;
        if (isStalled(id)) leases.delete(id);
        const { count } = writes.get(id) ?? NO_WRITES;
        writes.set(id, { count: Math.max(count - 1, 0), sinceMs: facts.nowMs });
      },
      replySent: (_node, _request, _reply, leader) => leader && renew(leader),
      replyReceived: renew,
      stepped(node) {
        const { id, raft } = node;
        const { leaseTimeoutMs } = node.profile;
        const isBusy = (): boolean =>
          facts.isBlockedOnFSM(node) || facts.isInUserRestore(node) || isStalled(id);
        if (raft?.state() !== RaftState.Leader || isBusy()) {
          leases.delete(id);
          return;
        }
        const term = raft.currentTerm();
        const before = leases.get(id);
        const now = facts.nowMs;
        if (before?.term === term && now <= before.untilMs) return;
        const configurationIndex = facts.configurationsOf(node)[0]?.index ?? 0;
        // A new term or configuration starts a new lease.
        const isNew = before?.term !== term || before.configurationIndex !== configurationIndex;
        const contactMs = isNew ? now : quorumContactMs(facts, node, term);
        const isExpired = contactMs + leaseTimeoutMs < now;
        // A suspended leader may check its lease, send heartbeats, and check again.
        if (isExpired && before?.isExpired && node.resumedMs <= before.sinceMs) {
          const silentMs = (now - contactMs).toFixed();
          violated(`${id} is still leader ${silentMs} ms after its last quorum contact`);
        }
        const graceMs = RECHECK_MS + STUTTER_MS + RETRY_LEASE_FRACTION * leaseTimeoutMs;
        const untilMs = isExpired ? now + graceMs : contactMs + leaseTimeoutMs;
        leases.set(id, { term, configurationIndex, sinceMs: now, untilMs, isExpired });
      },
    };
  },
};
