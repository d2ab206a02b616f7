import type { Invariant, Question } from '../../checker/invariant-checker.ts';

/** A timer may fire this late. */
const SLACK_MS = 20;

/** True for an answer that says that nothing was done. */
function isRefusal(answer: string): boolean {
  return /^ERR_(ENQUEUE|READ)_TIMEOUT/.test(answer) || answer.includes('not-applied');
}

/**
 * A call that waits in vain ends when its own time is over, also behind a call that may wait for
 * longer.
 */
export const timeoutsAreKept: Invariant = {
  name: 'timeouts-are-kept',
  source: 'docs/limits.md (what ends a call); hashicorp/raft v1.7.3, Raft.Apply',
  watch(facts, violated) {
    const deadlines = new Map<Question, number>();
    return {
      asked(question) {
        const { timeoutMs = 0 } = question;
        if (timeoutMs > 0) deadlines.set(question, facts.nowMs + timeoutMs);
      },
      answered(question, answer) {
        const deadlineMs = deadlines.get(question);
        deadlines.delete(question);
        if (deadlineMs === undefined || !isRefusal(answer)) return;
        // A process that was suspended could not answer.
        const lateMs = facts.nowMs - Math.max(deadlineMs, question.node.resumedMs);
        if (lateMs <= SLACK_MS) return;
        const { kind, number, node, timeoutMs } = question;
        violated(
          `${kind} number ${number} had ${timeoutMs} ms at ${node.id}, and is refused ` +
            `${lateMs.toFixed()} ms later (${answer.trim()})`,
        );
      },
    };
  },
};
