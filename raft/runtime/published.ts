import { lastIndexOf, type NodeState } from '../core/node-state.ts';
import { RaftState } from '../state.ts';

/**
 * The state that users may see (rule 7): as of the last list of effects that has waited for its
 * writes. Never a term or a vote that a crash could still undo. `lastIndex` of a leader also counts
 * entries that its disk is still writing: the followers write them at the same time.
 */
export interface Published {
  readonly term: number;
  readonly role: RaftState;
  readonly leaderAddress: string;
  readonly leaderID: string;
  readonly lastIndex: number;
  readonly commitIndex: number;
  readonly lastApplied: number;
}

/** The state of `node`, to publish when its effects are done. */
export function published(node: NodeState): Published {
  const isResigning = node.leadership?.isResigning === true;
  return {
    term: node.currentTerm,
    role: isResigning ? RaftState.Follower : node.role,
    leaderAddress: isResigning ? '' : node.leaderAddress,
    leaderID: isResigning ? '' : node.leaderID,
    lastIndex: lastIndexOf(node),
    commitIndex: node.commitIndex,
    lastApplied: node.lastApplied,
  };
}

/**
 * The state that may be published while the disk is busy: only that the node has stepped down, at
 * once, like `leaderCh`. Everything else waits until it is durable.
 */
export function steppedDown(node: NodeState, seen: Published): Published {
  const wasMore = seen.role === RaftState.Leader || seen.role === RaftState.Candidate;
  const follows = node.role === RaftState.Follower || node.leadership?.isResigning === true;
  if (!wasMore || !follows) return seen;
  const { term, lastIndex, commitIndex, lastApplied } = seen;
  const role = RaftState.Follower;
  return { term, role, leaderAddress: '', leaderID: '', lastIndex, commitIndex, lastApplied };
}
