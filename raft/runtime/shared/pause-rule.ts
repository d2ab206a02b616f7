import { hasVote, votersOf } from '../../configuration.ts';
import type { NodeState } from '../../core/shared/node-state.ts';
import { RaftState } from '../../state.ts';

/** Tells a server that catches up after its start from one that its cluster depends on. */
export class PauseRule {
  /** The first commit index that a leader reported. The cluster reached it without this process. */
  #missedIndex: number | null = null;

  /** Records the commit index of an AppendEntries request that is not a heartbeat. */
  recordCommitIndex(index: number): void {
    this.#missedIndex ??= index;
  }

  /**
   * True if the server can block its event loop after applying `index` without costing the leader
   * its quorum. Any other voter applies that entry at the same time as its peers.
   */
  mayPauseAfter(index: number, { self, role, configurations: { latest } }: NodeState): boolean {
    if (votersOf(latest).length === 1 && hasVote(latest, self.id)) return true;
    if (role !== RaftState.Follower) return false;
    return !hasVote(latest, self.id) || index <= (this.#missedIndex ?? index);
  }
}
