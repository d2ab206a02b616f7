import type { ServerID } from '../../../../raft/configuration.ts';
import { decodeConfiguration } from '../../../../raft/configuration-codec.ts';
import { type Log, LogType } from '../../../../raft/ports/log.ts';
import { RaftState } from '../../../../raft/state.ts';
import type { Invariant } from '../../checker/invariant-checker.ts';
import type { NodeView } from '../../checker/node-view.ts';
import { isVoter, voterIDs } from '../../checker/reference-rules.ts';

/** The entries that a leader has appended in its term. */
interface Appended {
  readonly term: number;
  lastIndex: number;
  /** Append times by index, in virtual milliseconds. */
  readonly atMs: Map<number, number>;
}

/**
 * A leader promotes a server only if it replied within the lease timeout and has acknowledged
 * everything committed up to one election timeout ago, the limit for the final catch-up pass.
 * Times are relative to when the change was appended, because a slow disk may write it much later.
 * A caller can waive this check with `{ unchecked: true }`.
 */
export const newVotersHaveCaughtUp: Invariant = {
  name: 'new-voters-have-caught-up',
  source:
    "Ongaro's thesis, §4.2.1 (a new server catches up first; an unavailable one is not added)",
  watch(facts, violated) {
    /** When each index was committed. */
    const committedMs: number[] = [];
    const appended = new Map<NodeView, Appended>();
    const committedAt = (ms: number, term: number): number => {
      let index = committedMs.length;
      while (index > 0 && ((committedMs[index - 1] ?? 0) > ms || facts.committedIn(index) > term))
        index -= 1;
      return index;
    };
    const check = (leader: NodeView, voter: ServerID, { index, term }: Log): void => {
      const { id, profile } = leader;
      const own = appended.get(leader);
      const atMs = (own?.term === term ? own.atMs.get(index) : undefined) ?? facts.nowMs;
      const { matchIndex: heldUpTo } = facts.replies.of(term, voter);
      const heardMs = facts.replies.contactMs(leader, term, voter);
      const needed = committedAt(atMs - profile.electionTimeoutMs, term);
      const what = `${id} promoted ${voter}`;
      if (atMs - heardMs > profile.leaseTimeoutMs) violated(`${what}, which is unresponsive`);
      else if (heldUpTo < needed) violated(`${what}, which has entry ${heldUpTo}, not ${needed}`);
    };
    return {
      committed: () => void committedMs.push(facts.nowMs),
      stepped(node) {
        const { raft } = node;
        if (raft?.state() !== RaftState.Leader) return;
        const term = raft.currentTerm();
        // `lastIndex()` can lag while the leader waits for another write, such as a compaction's.
        const lastIndex = Math.max(raft.lastIndex(), raft.getConfiguration().index());
        const own = appended.get(node);
        if (own?.term !== term) appended.set(node, { term, lastIndex, atMs: new Map() });
        else while (own.lastIndex < lastIndex) own.atMs.set(++own.lastIndex, facts.nowMs);
      },
      writeIssued(node, write) {
        if (write.kind !== 'store' && write.kind !== 'replace') return;
        const changes = write.logs.filter(({ type }) => type === LogType.LogConfiguration);
        const { raft } = node;
        if (changes.length === 0 || raft?.state() !== RaftState.Leader) return;
        let before = facts.configurationsOf(node)[0]?.configuration;
        for (const log of changes) {
          const next = decodeConfiguration(log.data ?? new Uint8Array());
          for (const voter of voterIDs(next)) {
            if (log.term !== raft.currentTerm() || before === undefined) break;
            if (!isVoter(before, voter) && !facts.uncheckedVoters.has(voter))
              check(node, voter, log);
          }
          before = next;
        }
      },
    };
  },
};
