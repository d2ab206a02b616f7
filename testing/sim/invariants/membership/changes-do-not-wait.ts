import { RaftState } from '../../../../raft/state.ts';
import type { Facts } from '../../checker/facts.ts';
import type { Invariant, Question } from '../../checker/invariant-checker.ts';
import { isMemberChange } from '../../checker/member-changes.ts';
import type { NodeView } from '../../checker/node-view.ts';

/** True when nothing is there that a change of the membership has to wait for. */
function isFree(facts: Facts, node: NodeView): boolean {
  const { raft, disk } = node;
  if (raft?.state() !== RaftState.Leader || facts.awaitsItsState(node)) return false;
  // What a leader has not written yet may be a change.
  if (raft.lastIndex() > disk.issued.lastIndex) return false;
  const commitIndex = raft.commitIndex();
  const isSettled = (facts.configurationsOf(node)[0]?.index ?? 0) <= commitIndex;
  return isSettled && disk.issued.termAt(commitIndex) === raft.currentTerm();
}

/**
 * A change of the membership waits for the change before it, and for nothing else. A nonvoter is
 * asked what it holds before the change that adds it begins, which belongs to that change.
 */
export const changesDoNotWait: Invariant = {
  name: 'changes-do-not-wait',
  source: "Ongaro's thesis, §4.1 and §4.2.1 (a server that catches up holds up no other change)",
  watch(facts, violated) {
    /** Open questions, and whether the leader was free after every event since. */
    const open = new Map<Question, boolean>();
    /** Questions that have waited for an event: a queue that is full refuses at once. */
    const waiting = new Set<Question>();
    const asksNonvoter = (node: NodeView): boolean =>
      [...open.keys()].some((other) => other.node === node && other.kind === 'add-nonvoter');
    return {
      asked(question) {
        const { kind, node } = question;
        if (isMemberChange(kind)) open.set(question, isFree(facts, node) && !asksNonvoter(node));
      },
      stepped(node) {
        if (open.size === 0) return;
        for (const [question, wasFree] of open) {
          if (question.node !== node) continue;
          waiting.add(question);
          if (wasFree) open.set(question, isFree(facts, node));
        }
      },
      answered(question, answer) {
        const wasFree = open.get(question);
        open.delete(question);
        const hasWaited = waiting.delete(question);
        if (!hasWaited || wasFree !== true || !answer.startsWith('ERR_ENQUEUE_TIMEOUT')) return;
        violated(`${question.kind} waits at ${question.node.id}, though no change is under way`);
      },
    };
  },
};
