import { describe, expect, it } from 'vitest';
import { server, voters } from '../../../dev/fixtures/core.ts';
import { fc, runs } from '../../../dev/fixtures/fast-check.ts';
import { Configuration, ServerSuffrage } from '../../configuration.ts';
import { Commitment } from './commitment.ts';

/** Reports each match index and returns whether each one advanced the commit index. */
function matches(commitment: Commitment, indexes: Readonly<Record<string, number>>): boolean[] {
  return Object.entries(indexes).map(([id, index]) => commitment.match(id, index));
}

const five = voters('s1', 's2', 's3', 's4', 's5');

describe('Commitment', () => {
  // Go: TestCommitment_setVoters
  it('preserves remaining voters’ match indexes across a configuration change', () => {
    const commitment = new Commitment(voters('a', 'b', 'c'), 0);
    expect(matches(commitment, { a: 10, b: 20, c: 30 })).toEqual([false, true, true]);
    expect(commitment.commitIndex).toBe(20);
    expect(commitment.setConfiguration(voters('c', 'd', 'e'))).toBe(false);
    expect(commitment.matchIndexOf('c')).toBe(30);
    expect(commitment.matchIndexOf('a')).toBeUndefined();
    expect(commitment.match('e', 40)).toBe(true);
    expect(commitment.commitIndex).toBe(30);
  });

  // Covers invariant 39: only a sole voter commits a change alone
  it('lets a sole voter commit its change alone once it holds the entry', () => {
    const commitment = new Commitment(voters('a'), 1);
    commitment.match('a', 4);
    commitment.commitAlone('a', 5);
    expect(commitment.setConfiguration(voters('a', 'b'))).toBe(false);
    expect(commitment.match('b', 5)).toBe(false);
    expect(commitment.match('a', 6)).toBe(true);
    expect(commitment.commitIndex).toBe(5);
  });

  // Go: TestCommitment_match_max
  it('never decreases a match index', () => {
    const commitment = new Commitment(five, 4);
    matches(commitment, { s1: 8, s2: 8 });
    expect(commitment.match('s2', 1)).toBe(false);
    expect(commitment.matchIndexOf('s2')).toBe(8);
    expect(commitment.match('s3', 8)).toBe(true);
    expect(commitment.commitIndex).toBe(8);
  });

  // Go: TestCommitment_match_nonVoting
  it('counts only voters', () => {
    const servers = [...five.servers, server('n', ServerSuffrage.Nonvoter)];
    const commitment = new Commitment(new Configuration(servers), 4);
    matches(commitment, { s1: 8, s2: 8, s3: 8 });
    expect(matches(commitment, { n: 10, s90: 10, s91: 10, s92: 10 })).toEqual([
      false,
      false,
      false,
      false,
    ]);
    expect(commitment.commitIndex).toBe(8);
  });

  // Go: TestCommitment_recalculate
  it('commits the highest index stored on a majority', () => {
    const commitment = new Commitment(five, 0);
    matches(commitment, { s1: 30, s2: 20 });
    expect(commitment.commitIndex).toBe(0);
    matches(commitment, { s3: 10 });
    expect(commitment.commitIndex).toBe(10);
    matches(commitment, { s4: 15 });
    expect(commitment.commitIndex).toBe(15);
    expect(commitment.setConfiguration(voters('s1', 's2', 's3'))).toBe(true);
    expect(commitment.commitIndex).toBe(20);
    commitment.setConfiguration(voters('s1', 's2', 's3', 's4'));
    expect(commitment.match('s2', 25)).toBe(false);
    expect(commitment.commitIndex).toBe(20);
    expect(commitment.match('s4', 23)).toBe(true);
    expect(commitment.commitIndex).toBe(23);
  });

  // Go: TestCommitment_recalculate_startIndex
  it('commits nothing until a current-term entry reaches a majority', () => {
    const commitment = new Commitment(five, 4);
    matches(commitment, { s1: 3, s2: 3, s3: 3 });
    expect(commitment.commitIndex).toBe(0);
    expect(matches(commitment, { s1: 4, s2: 4, s3: 4 })).toEqual([false, false, true]);
    expect(commitment.commitIndex).toBe(4);
  });

  // Go: TestCommitment_noVoterSanity
  it('commits nothing without voters', () => {
    const commitment = new Commitment(new Configuration(), 4);
    expect(commitment.match('s1', 10)).toBe(false);
    expect(commitment.setConfiguration(new Configuration())).toBe(false);
    expect(commitment.commitIndex).toBe(0);
    commitment.setConfiguration(voters('s1'));
    expect(commitment.match('s1', 10)).toBe(true);
    commitment.setConfiguration(new Configuration());
    expect(commitment.match('s1', 20)).toBe(false);
    expect(commitment.commitIndex).toBe(10);
  });

  // Go: TestCommitment_singleVoter
  it('commits immediately with a single voter', () => {
    const commitment = new Commitment(voters('s1'), 4);
    expect(commitment.match('s1', 10)).toBe(true);
    expect(commitment.setConfiguration(voters('s1'))).toBe(false);
    expect(commitment.commitIndex).toBe(10);
    expect(commitment.match('s1', 12)).toBe(true);
    expect(commitment.commitIndex).toBe(12);
  });

  it('matches a reference model for arbitrary match indexes and voters', async () => {
    const ids = ['a', 'b', 'c', 'd', 'e'];
    const someVoters = fc.subarray(ids, { minLength: 1 });
    const event = fc.oneof(
      fc.record({ id: fc.constantFrom(...ids), index: fc.nat({ max: 20 }) }),
      fc.record({ voters: someVoters }),
    );
    const agree = (
      first: string[],
      start: number,
      events: readonly (typeof event extends fc.Arbitrary<infer T> ? T : never)[],
    ) => {
      const commitment = new Commitment(voters(...first), start);
      let held = new Map(first.map((id) => [id, 0]));
      let committed = 0;
      for (const now of events) {
        let moved: boolean;
        if ('voters' in now) {
          held = new Map(now.voters.map((id) => [id, held.get(id) ?? 0]));
          moved = commitment.setConfiguration(voters(...now.voters));
        } else {
          const known = held.get(now.id);
          if (known !== undefined) held.set(now.id, Math.max(known, now.index));
          moved = commitment.match(now.id, now.index);
        }
        const before = committed;
        for (let n = Math.max(start, committed + 1); n <= 20; n += 1) {
          const holders = [...held.values()].filter((index) => index >= n).length;
          if (holders * 2 > held.size) committed = n;
        }
        expect(commitment.commitIndex).toBe(committed);
        expect(moved).toBe(committed > before);
      }
    };
    await fc.assert(fc.property(someVoters, fc.nat({ max: 5 }), fc.array(event), agree), runs(200));
  });
});
