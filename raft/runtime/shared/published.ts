import { lastIndexOf, type NodeState } from '../../core/shared/node-state.ts';
import { RaftState } from '../../state.ts';

/**
 * The state visible to the application, as of the last effect list whose writes are durable. It
 * never includes a term or vote that a crash could undo (invariant 7: expose only durable state). A
 * leader's `lastIndex` does include entries that are still being written, because they are
 * replicated in parallel.
 */
export interface Published {
  readonly term: number;
  readonly role: RaftState;
  readonly leaderAddress: string;
  readonly leaderID: string;
  readonly lastIndex: number;
  readonly commitIndex: number;
  readonly lastApplied: number;
  /** See `NodeState.confirmedIndex`. */
  readonly confirmedIndex: number;
  /** True while this server has the mark of one that started empty. */
  readonly isNew: boolean;
}

/** Returns the state to publish once the node's pending writes are durable. */
export function toPublished(node: NodeState): Published {
  const isResigning = node.leadership?.isResigning === true;
  return {
    term: node.currentTerm,
    role: isResigning ? RaftState.Follower : node.role,
    leaderAddress: isResigning ? '' : node.leaderAddress,
    leaderID: isResigning ? '' : node.leaderID,
    lastIndex: lastIndexOf(node),
    commitIndex: node.commitIndex,
    lastApplied: node.lastApplied,
    confirmedIndex: node.confirmedIndex,
    isNew: node.known.isNew,
  };
}

/**
 * Returns the state to publish while writes are pending. A step-down is visible immediately, as on
 * `leaderCh`; every other change waits until it is durable.
 */
export function withStepDown(node: NodeState, previous: Published): Published {
  const wasLeaderOrCandidate =
    previous.role === RaftState.Leader || previous.role === RaftState.Candidate;
  const isFollower = node.role === RaftState.Follower || node.leadership?.isResigning === true;
  if (!wasLeaderOrCandidate || !isFollower) return previous;
  return { ...previous, role: RaftState.Follower, leaderAddress: '', leaderID: '' };
}
