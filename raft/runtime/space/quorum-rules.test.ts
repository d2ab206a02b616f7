import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { SEED } from '../../../dev/fixtures/tier.ts';
import { type Admission, planAdmission, type QuorumFacts } from './quorum-rules.ts';

const room = fc.oneof(
  fc.record({
    room: fc.constantFrom(0, 10, 1000, Number.POSITIVE_INFINITY),
    isFull: fc.constant(false),
  }),
  fc.record({ room: fc.constantFrom(-1, 0, 10), isFull: fc.constant(true) }),
);

/** The followers that respond are a majority together with the leader. */
const clusters = fc
  .tuple(room, fc.array(fc.tuple(room, fc.nat(20)), { maxLength: 6 }), fc.nat(), fc.boolean())
  .map(([leader, others, down, mayTransfer]): QuorumFacts => {
    const voters = 1 + others.length + (down % (others.length + 1));
    const followers = others.map(([one, behindBytes], at) => ({
      ...one,
      behindBytes,
      id: `${at}`,
    }));
    return {
      leader: { ...leader, id: 'leader' },
      followers,
      quorum: (voters >> 1) + 1,
      mayTransfer,
    };
  });

async function holds(check: (facts: QuorumFacts, admission: Admission) => void): Promise<void> {
  const property = fc.property(clusters, (facts) => check(facts, planAdmission(facts)));
  await fc.assert(property, { seed: SEED, numRuns: 2000 });
}

describe('planAdmission', () => {
  it('admits only as many bytes as the leader and a majority can take', async () => {
    await holds(({ leader, followers, quorum }, { bytes, blockers, refusesAll }) => {
      if (bytes <= 0 || refusesAll) return;
      const takers = [{ ...leader, behindBytes: 0 }, ...followers].filter(
        ({ room, behindBytes, isFull }) =>
          room - behindBytes >= bytes && (blockers.length > 0 || !isFull),
      );
      expect(takers[0]?.id).toBe('leader');
      expect(takers.length).toBeGreaterThanOrEqual(quorum);
    });
  });

  it('refuses exactly if no majority could take commands, and names only full servers', async () => {
    await holds(({ leader, followers, quorum, mayTransfer }, { blockers }) => {
      const all = [leader, ...followers];
      const hasMajority = all.filter(({ isFull }) => !isFull).length >= quorum;
      const accepts = hasMajority && (mayTransfer || !leader.isFull);
      expect(blockers).toEqual(
        accepts ? [] : all.filter(({ isFull }) => isFull).map(({ id }) => id),
      );
    });
  });

  it('hands over only from a full leader, and only to a server with room', async () => {
    await holds(({ leader, followers, quorum, mayTransfer }, { successor }) => {
      const roomy = followers.filter(({ room, isFull }) => !isFull && room > 0).map(({ id }) => id);
      if (leader.isFull && mayTransfer && roomy.length >= quorum)
        expect(roomy).toContain(successor);
      else expect(successor).toBeNull();
    });
  });

  it('leaves a lost quorum to the lease', () => {
    const leader = { id: 'a', room: 100, isFull: false };
    const admission = planAdmission({ leader, followers: [], quorum: 2, mayTransfer: true });
    expect(admission).toMatchObject({ bytes: 100, blockers: [] });
  });
});

it.each([
  ['leader', true],
  ['other', false],
])('takes deletions on a full %s while a follower fits no snapshot', (full, isLeaderFull) => {
  const stranded = { id: 'stranded', room: 0, isFull: false, behindBytes: 50, needsSnapshot: true };
  const other = { id: 'other', room: 10, isFull: !isLeaderFull, behindBytes: 0 };
  const leader = { id: 'leader', room: 10, isFull: isLeaderFull };
  const facts = { leader, followers: [stranded, other], quorum: 2, mayTransfer: true };
  expect(planAdmission(facts)).toMatchObject({ bytes: 10, blockers: [full], refusesAll: false });
  const waits = { bytes: expect.toSatisfy((bytes) => bytes <= 0), blockers: [] };
  const lagging = { ...stranded, needsSnapshot: false };
  expect(planAdmission({ ...facts, followers: [lagging, other] })).toMatchObject(waits);
});
