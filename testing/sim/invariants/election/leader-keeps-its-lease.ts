import { RaftState } from '../../../../raft/state.ts';
import type { Facts } from '../../checker/facts.ts';
import type { Invariant } from '../../checker/invariant-checker.ts';
import type { NodeView } from '../../checker/node-view.ts';
import { reachedByMajority } from '../../checker/plain-rules.ts';

/** A leader checks its lease when it may expire, and again this much later. */
const LOOK_AGAIN_MS = 10;
/** A process may be suspended for this long. */
const STUTTER_MS = 25;
/** A leader that was suspended sends heartbeats once more, and waits for this part of a lease. */
const SHARE_TO_ASK_AGAIN = 0.4;

/** A write that takes longer than this holds up what its server does. */
const STALL_MS = 10;

/** What a server has given to its disks that is not durable yet. */
interface Writes {
  readonly count: number;
  /** When the oldest of them began. */
  readonly sinceMs: number;
}

const NO_WRITES: Writes = { count: 0, sinceMs: 0 };

/** The latest send time of requests that a majority has answered; the leader counts itself. */
function majorityAskedMs(facts: Facts, node: NodeView, term: number): number {
  const [newest] = facts.configurationsOf(node);
  if (newest === undefined) return facts.nowMs;
  return reachedByMajority(newest.configuration, (id) =>
    id === node.id ? facts.nowMs : facts.answers.of(term, id).heardMs,
  );
}

/** The state of a leader's lease. */
interface Lease {
  readonly term: number;
  /** The configuration whose majority counts. */
  readonly configurationIndex: number;
  /** When it was looked at. */
  readonly sinceMs: number;
  /** When it is looked at again. */
  readonly untilMs: number;
  /** It is over, and the leader has only the time to notice. */
  readonly isOver: boolean;
}

/**
 * A leader steps down when no majority has answered anything that it sent within the lease. A
 * delayed reply counts from the send time of its request.
 */
export const leaderKeepsItsLease: Invariant = {
  name: 'leader-keeps-its-lease',
  source: "Ongaro's thesis, §6.2 (a leader steps down without a round of heartbeats to a majority)",
  watch(facts, violated) {
    const leases = new Map<string, Lease>();
    const writes = new Map<string, Writes>();
    /** A server may wait for its disk before it does anything else. */
    const isStalled = (id: string): boolean => {
      const { count, sinceMs } = writes.get(id) ?? NO_WRITES;
      return count > 0 && facts.nowMs - sinceMs > STALL_MS;
    };
    return {
      started({ id }) {
        leases.delete(id);
        writes.delete(id);
      },
      writeIssued({ id }, { kind }) {
        // The files of a snapshot are written beside everything else.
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
      replySent(_node, _request, _reply, leader) {
        const lease = leases.get(leader?.id ?? '');
        if (leader === undefined || !lease?.isOver) return;
        // An answer may renew the lease before the leader has noticed that it was over.
        const untilMs = majorityAskedMs(facts, leader, lease.term) + leader.profile.leaseTimeoutMs;
        if (untilMs < facts.nowMs) return;
        leases.set(leader.id, { ...lease, sinceMs: facts.nowMs, untilMs, isOver: false });
      },
      stepped(node) {
        const { id, raft } = node;
        const { leaseTimeoutMs } = node.profile;
        const isBusy = (): boolean =>
          facts.awaitsItsState(node) || facts.replacesItsState(node) || isStalled(id);
        if (raft?.state() !== RaftState.Leader || isBusy()) {
          leases.delete(id);
          return;
        }
        const term = raft.currentTerm();
        const before = leases.get(id);
        const now = facts.nowMs;
        if (before?.term === term && now <= before.untilMs) return;
        const configurationIndex = facts.configurationsOf(node)[0]?.index ?? 0;
        // Another majority counts: it has a lease of its own.
        const isNew = before?.term !== term || before.configurationIndex !== configurationIndex;
        const askedMs = isNew ? now : majorityAskedMs(facts, node, term);
        const isOver = askedMs + leaseTimeoutMs < now;
        // A suspended leader may check its lease, send heartbeats, and check again.
        if (isOver && before?.isOver && node.resumedMs <= before.sinceMs) {
          const silentMs = (now - askedMs).toFixed();
          violated(`${id} leads ${silentMs} ms after it asked what a majority has answered`);
        }
        const graceMs = LOOK_AGAIN_MS + STUTTER_MS + SHARE_TO_ASK_AGAIN * leaseTimeoutMs;
        const untilMs = isOver ? now + graceMs : askedMs + leaseTimeoutMs;
        leases.set(id, { term, configurationIndex, sinceMs: now, untilMs, isOver });
      },
    };
  },
};
