import type { Configuration, ServerID } from '../../../../raft/configuration.ts';
import { decodeConfiguration } from '../../../../raft/configuration-codec.ts';
import { LogType } from '../../../../raft/ports/log.ts';
import type { Invariant } from '../../checker/invariant-checker.ts';
import { IN_SNAPSHOT } from '../../checker/log-facts.ts';
import type { ChangeMade, MemberChangeKind } from '../../checker/member-changes.ts';
import { isMember, isVoter } from '../../checker/plain-rules.ts';

/** What must be true of a server after each change. */
const results: Readonly<Record<MemberChangeKind, (of: Configuration, id: ServerID) => boolean>> = {
  'add-voter': isVoter,
  // A voter that is added as a nonvoter keeps its vote.
  'add-nonvoter': isMember,
  demote: (configuration, id) => !isVoter(configuration, id),
  remove: (configuration, id) => !isMember(configuration, id),
};

/**
 * A client that is told that a server was added, demoted or removed can rely on it: the change is
 * committed. People start servers and delete data because of this answer.
 */
export const truthfulChanges: Invariant = {
  name: 'truthful-changes',
  source: "Ongaro's thesis, §4.1 (a change is complete when C-new is committed)",
  watch(facts, violated) {
    /** Answered in this event; what is committed is learnt at its end. */
    let fresh: ChangeMade[] = [];
    return {
      changed: (_node, change) => void fresh.push(change),
      stepped({ id: teller }) {
        if (fresh.length === 0) return;
        for (const { kind, id, index } of fresh) {
          const entry = facts.committedAt(index);
          if (entry?.hash === IN_SNAPSHOT) continue;
          const isChange = entry?.type === LogType.LogConfiguration && entry.data !== null;
          if (isChange && results[kind](decodeConfiguration(entry.data), id)) continue;
          violated(`${teller} says that ${kind} ${id} is done by entry ${index}, and it is not`);
        }
        fresh = [];
      },
    };
  },
};
