import { describe, expect, it } from 'vitest';
import { server, voters } from '../../../dev/fixtures/core.ts';
import { Configuration, ServerSuffrage } from '../../configuration.ts';
import { isQuorum, NO_MOVES, quorumSize, reachedByQuorum, Tally } from './quorum.ts';

describe('quorum calculations', () => {
  it.each([
    [0, 1],
    [1, 1],
    [2, 2],
    [3, 2],
    [4, 3],
    [5, 3],
  ])('computes the quorum size for %i voters as %i', (count, quorum) => {
    const servers = Array.from({ length: count }, (_, i) => server(`v${i}`));
    const nonvoter = server('n', ServerSuffrage.Nonvoter);
    expect(quorumSize(new Configuration([...servers, nonvoter]))).toBe(quorum);
  });

  it.each([
    [[], 0],
    [[7], 7],
    [[7, 3], 3],
    [[9, 100, 10], 10],
    [[4, 1, 3, 2], 2],
    [[5, 0, 5, 0, 5], 5],
  ])('computes the quorum index for match indexes %j as %i', (reached, expected) => {
    const byVoter = new Map(reached.map((index, at) => [`v${at}`, index]));
    expect(reachedByQuorum(byVoter, NO_MOVES)).toBe(expected);
  });
});

describe('Tally', () => {
  it('counts each server once, for or against', () => {
    const tally = new Tally(voters('a', 'b', 'c'));
    expect(tally.count('a', true)).toBe(true);
    expect(tally.count('a', true)).toBe(false);
    expect(tally.count('a', false)).toBe(false);
    expect([tally.granted, tally.refused, tally.won, tally.lost]).toEqual([1, 0, false, false]);
    tally.count('b', true);
    tally.count('c', false);
    tally.count('d', false);
    expect([tally.granted, tally.refused, tally.won, tally.lost]).toEqual([2, 2, true, true]);
  });
});

describe.each([1, 2, 3, 4, 5, 6, 7])('the quorums of %i voters', (count) => {
  // A set of voters is a bit mask.
  const ids = Array.from({ length: count }, (_, at) => String(at));
  const configuration = voters(...ids);
  const everyone = 2 ** count - 1;
  const sets = Array.from({ length: everyone + 1 }, (_, mask) => mask);
  const membersOf = (mask: number) => new Set(ids.filter((_, at) => mask & (1 << at)));
  const isMajority = sets.map((mask) => 2 * membersOf(mask).size > count);
  const quorumsOf = (moving: number, gone = 0) => {
    const moves = { moving: membersOf(moving), gone: membersOf(gone) };
    return sets.filter((mask) => isQuorum(configuration, moves, (id) => membersOf(mask).has(id)));
  };

  it('are the majorities while no voter is moving', () => {
    const majorities = sets.filter((mask) => isMajority[mask]);
    const isPlain = (mask: number) =>
      isQuorum(configuration, NO_MOVES, (id) => membersOf(mask).has(id));
    expect([sets.filter(isPlain), quorumsOf(0)]).toEqual([majorities, majorities]);
  });

  // Every majority is a quorum before a move and after it, and a roster moves every voter.
  it('share a process, unless a majority of the voters have copies', () => {
    const quorums = sets.flatMap((moving) => quorumsOf(moving).map((mask) => ({ moving, mask })));
    const isSafe = (one: (typeof quorums)[number], other: typeof one) => {
      const shared = one.mask & other.mask;
      // One address holds one process. Otherwise, no minority of copies may cover the overlap.
      return (shared & ~one.moving & ~other.moving) !== 0 || isMajority[shared];
    };
    expect(quorums.filter((one) => !quorums.every((other) => isSafe(one, other)))).toEqual([]);
    expect(sets.filter((moving) => !quorumsOf(moving).includes(everyone))).toEqual([]);
  });

  it('are a majority with every other voter, if an operator names some as gone', () => {
    for (const gone of sets) {
      const rest = everyone & ~gone;
      const expected = isMajority[rest] ? sets.filter((mask) => (mask & rest) === rest) : [];
      expect(quorumsOf(everyone, gone)).toEqual(expected);
    }
  });
});
