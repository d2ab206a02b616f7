/**
 * Checks that the rule for moves costs nothing where it does not apply: a leader commits whatever a
 * majority has acknowledged. `quorum-rule.ts` checks that it commits no more.
 */
import { Configuration } from '../../../raft/configuration.ts';
import type { NodeStatus } from '../../../raft/node-status.ts';
import { RaftState } from '../../../raft/state.ts';
import type { Invariant } from '../../../testing/sim/checker/invariant-checker.ts';
import type { NodeView } from '../../../testing/sim/checker/node-view.ts';
import { reachedByMajority } from '../../../testing/sim/checker/reference-rules.ts';

/** A leader publishes its commit index after its writes, so a commit shows a few appends later. */
const GRACE_APPENDS = 3;

/** What a leader had to commit when it appended `lastIndex`. */
interface Sample {
  readonly term: number;
  readonly configurationIndex: number;
  readonly lastIndex: number;
  readonly due: number;
}

/** A move may be under way until a leader has committed its configuration and an entry of its own. */
function mayBeMoving({ disk }: NodeView, status: NodeStatus): boolean {
  const { id, address, members, term, commitIndex, configurationIndex } = status;
  const isListed = members.some((member) => member.id === id && member.address === address);
  return !isListed || configurationIndex > commitIndex || disk.issued.termAt(commitIndex) !== term;
}

/** Returns the last entry of the leader's term that a majority has acknowledged, or 0. */
function acknowledged({ disk }: NodeView, status: NodeStatus): number {
  const { members, followers, emptiedVoters, term } = status;
  const stored = disk.durable.termAt(disk.durable.lastIndex) === term ? disk.durable.lastIndex : 0;
  const index = reachedByMajority(new Configuration([...members]), (id) => {
    if (id === status.id) return stored;
    return emptiedVoters.includes(id)
      ? 0
      : (followers.find((one) => one.id === id)?.matchIndex ?? 0);
  });
  return disk.issued.termAt(index) === term ? index : 0;
}

/** @param servesCluster whether the nodes call `serveCluster`; without it, addresses never matter */
export function plainMajority(servesCluster: boolean): Invariant {
  return {
    name: 'plain-majority',
    source: 'invariant 42: a moving voter counts only if every voter agrees',
    watch(_facts, violated) {
      const samples = new Map<NodeView, Sample[]>();
      return {
        stepped(node) {
          const { raft } = node;
          if (raft?.state() !== RaftState.Leader) return;
          const earlier = samples.get(node) ?? [];
          if (earlier.at(-1)?.lastIndex === raft.lastIndex()) return;
          const status = raft.status();
          const { term, configurationIndex, lastIndex, commitIndex } = status;
          const due = servesCluster && mayBeMoving(node, status) ? 0 : acknowledged(node, status);
          const recent = earlier.filter(
            (one) => one.term === term && one.configurationIndex === configurationIndex,
          );
          const oldest = recent.length < GRACE_APPENDS ? undefined : recent.shift();
          samples.set(node, [...recent, { term, configurationIndex, lastIndex, due }]);
          if (oldest === undefined || commitIndex >= oldest.due) return;
          violated(
            `a majority has acknowledged ${oldest.due}, but ${node.id} commits ${commitIndex}`,
          );
        },
      };
    },
  };
}
