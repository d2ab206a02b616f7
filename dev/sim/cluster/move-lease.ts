import { Configuration, type ServerID } from '../../../raft/configuration.ts';
import { LogType } from '../../../raft/ports/log.ts';
import { RaftState } from '../../../raft/state.ts';
import type { Invariant } from '../../../testing/sim/checker/invariant-checker.ts';
import type { NodeView } from '../../../testing/sim/checker/node-view.ts';
import { hasMajority, voterIDs } from '../../../testing/sim/checker/reference-rules.ts';
import type { GoneVoters } from './gone-voters.ts';
import { movedBy } from './quorum-rule.ts';

/** One lease of silence, and one until the leader checks. */
const MAX_LEASES = 2;

/** A move that a node has written. */
interface Move {
  readonly index: number;
  readonly term: number;
  readonly ids: readonly ServerID[];
}

/**
 * Creates the invariant that a leader steps down if it cannot commit its move. Otherwise, nobody
 * would call the roll.
 */
export function moveLease(gone: GoneVoters): Invariant {
  return {
    name: 'move-lease',
    source: 'invariant 42: a moving voter counts only if every voter agrees',
    watch(facts, violated) {
      const moves = new Map<NodeView, Move>();
      return {
        writeIssued(node, write) {
          if (write.kind !== 'store') return;
          for (const { type, index, term } of write.logs) {
            if (type !== LogType.LogConfiguration) continue;
            moves.set(node, { index, term, ids: movedBy(facts, index, term).map(({ id }) => id) });
          }
        },
        stepped(node, nowMs) {
          const { raft, resumedMs, profile } = node;
          const move = moves.get(node);
          if (move === undefined || move.ids.length === 0) return;
          if (raft?.state() !== RaftState.Leader || raft.currentTerm() !== move.term) return;
          const limitMs = MAX_LEASES * profile.leaseTimeoutMs;
          if (facts.committedUpTo >= move.index || nowMs - resumedMs <= limitMs) return;
          const status = raft.status();
          // The move may be committed already: a leader publishes that after its own writes.
          if (status.configurationIndex !== move.index || !node.disk.isIdle) return;
          const isHeard = (id: ServerID): boolean =>
            !status.followers.some((one) => one.id === id && one.sinceLastContactMs > limitMs);
          const configuration = new Configuration([...status.members]);
          if (hasMajority(configuration, (id) => isHeard(id) && !move.ids.includes(id))) return;
          if (
            voterIDs(configuration).every(
              (id) => isHeard(id) || gone.excusedIn(move.term).includes(id),
            )
          )
            return;
          violated(`${node.id} still leads, although it cannot commit the move of ${move.ids}`);
        },
      };
    },
  };
}
