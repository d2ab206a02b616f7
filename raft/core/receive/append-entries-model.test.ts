import { describe, expect, it } from 'vitest';
import {
  appendRequestFrom,
  entries,
  newNode,
  singleEffect,
  step,
} from '../../../dev/fixtures/core.ts';
import { fc, runs } from '../../../dev/fixtures/fast-check.ts';
import { AppendEntriesResponse } from '../../ports/messages.ts';
import { termOf } from '../shared/node-state.ts';

/** Describes how a leader's log derives from the previous leader's. */
interface LeaderTerm {
  /** The number of uncommitted entries that the new leader lacks. */
  readonly lacks: number;
  /** The number of entries it appends in its own term. */
  readonly adds: number;
  /** The number of additional entries it commits. */
  readonly commits: number;
  readonly requests: readonly { readonly prev: number; readonly count: number }[];
}

const leaderTerm: fc.Arbitrary<LeaderTerm> = fc.record({
  lacks: fc.nat({ max: 6 }),
  adds: fc.integer({ min: 1, max: 5 }),
  commits: fc.nat({ max: 6 }),
  requests: fc.array(fc.record({ prev: fc.nat(), count: fc.nat({ max: 5 }) }), { maxLength: 6 }),
});

/** Reference model of figure 2, applied one entry at a time. Index i is at position i - 1. */
function modelAppend(log: number[], prev: number, prevTerm: number, sent: number[]): boolean {
  if (prev > 0 && log[prev - 1] !== prevTerm) return false;
  sent.forEach((term, i) => {
    const index = prev + 1 + i;
    if (log[index - 1] !== undefined && log[index - 1] !== term) log.splice(index - 1);
    log[index - 1] = term;
  });
  return true;
}

describe('a follower’s log', () => {
  it('matches the figure 2 reference model for any valid request sequence', async () => {
    const follow = (leaderTerms: readonly LeaderTerm[]) => {
      const node = newNode({ log: [], currentTerm: 0 });
      const model: number[] = [];
      let leader: number[] = [];
      let committed = 0;
      let committedHere = 0;
      leaderTerms.forEach(({ lacks, adds, commits, requests }, i) => {
        const term = i + 1;
        leader = leader.slice(0, Math.max(committed, leader.length - lacks));
        leader.push(...new Array<number>(adds).fill(term));
        committed = Math.min(leader.length, committed + commits);
        for (const { prev: dice, count } of requests) {
          const prev = dice % (leader.length + 1);
          const prevTerm = prev === 0 ? 0 : (leader[prev - 1] ?? 0);
          const sent = leader.slice(prev, prev + count);
          const fields = { term, prevLogEntry: prev, prevLogTerm: prevTerm };
          const more = { entries: entries(prev + 1, ...sent), leaderCommitIndex: committed };
          const request = appendRequestFrom('b', { ...fields, ...more });
          const out = step(node, { kind: 'appendEntries', request, requestID: 1 });
          const success = modelAppend(model, prev, prevTerm, sent);
          const { reply } = singleEffect(out, 'reply');
          expect(reply instanceof AppendEntriesResponse && reply.success).toBe(success);
          if (success) {
            const lastNew = prev + sent.length;
            committedHere = Math.max(committedHere, Math.min(committed, lastNew));
          }
          expect(node.commitIndex).toBe(committedHere);
          expect(node.lastApplied).toBe(committedHere);
          expect(node.terms.lastIndex).toBe(model.length);
          expect(model.map((_, at) => termOf(node, at + 1))).toEqual(model);
        }
      });
    };
    await fc.assert(fc.property(fc.array(leaderTerm, { maxLength: 8 }), follow), runs(150));
  });
});
