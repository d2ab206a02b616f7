import { describe, expect, it } from 'vitest';
import { clusterOf } from '../../dev/fixtures/autopilot.ts';
import { fc, runs } from '../../dev/fixtures/fast-check.ts';
import { type AutopilotConfig, withDefaults } from './config.ts';
import { type RaftChanges, StablePromoter } from './promoter.ts';
import { planRemovals } from './removal.ts';
import { planVotingChanges } from './voting-changes.ts';

const promoter = new StablePromoter();

describe('StablePromoter', () => {
  it.each<[string, string[], string]>([
    ['promotes a stable non-voter', ['d'], 'd non-voter'],
    ['does not promote a new non-voter', [], 'd non-voter new'],
    ['does not promote an unhealthy non-voter', [], 'd non-voter unhealthy'],
  ])('%s', (_, promotions, server) => {
    const state = clusterOf(['a leader', 'b', 'c', server]);
    const wanted = promoter.calculatePromotionsAndDemotions(withDefaults({}), state);
    expect(wanted).toEqual({ promotions });
  });
});

describe('planVotingChanges', () => {
  const three = ['a leader', 'b', 'c'];
  it.each<[string, string[], RaftChanges, string[]]>([
    [
      'promotes several servers in one round',
      [...three, 'd non-voter', 'e non-voter'],
      { promotions: ['d', 'e'] },
      ['promote d', 'promote e'],
    ],
    [
      'stops after a change that leaves no failure tolerance',
      ['a leader', 'b non-voter', 'c non-voter'],
      { promotions: ['b', 'c'] },
      ['promote b'],
    ],
    [
      'does not promote unhealthy servers',
      [...three, 'd non-voter unhealthy'],
      { promotions: ['d'] },
      [],
    ],
    [
      'ignores non-members and promotions of existing voters',
      three,
      { promotions: ['b', 'x'], demotions: ['x'] },
      [],
    ],
    [
      'promotes first, and demotes in a later round',
      [...three, 'd', 'e non-voter'],
      { promotions: ['e'], demotions: ['d'] },
      ['promote e'],
    ],
    [
      'demotes a failed voter first if the number of voters is odd',
      [...three, 'd', 'e failed', 'f non-voter'],
      { promotions: ['f'], demotions: ['d', 'e'] },
      ['demote e', 'promote f'],
    ],
    ['keeps minQuorum voters', three, { demotions: ['c'] }, []],
    [
      'stops demoting when failure tolerance reaches zero',
      [...three, 'd', 'e', 'f', 'g unhealthy'],
      { demotions: ['b', 'c', 'd', 'e'] },
      ['demote b', 'demote c', 'demote d'],
    ],
    ['never demotes the leader', [...three, 'd'], { demotions: ['a'] }, []],
    [
      'transfers leadership only when no other change is pending',
      [...three, 'd'],
      { demotions: ['d'], leader: 'b' },
      ['demote d'],
    ],
    ['transfers leadership to a healthy voter', three, { leader: 'b' }, ['lead b']],
    [
      'does not transfer leadership to an unhealthy voter',
      ['a leader', 'b', 'c unhealthy'],
      { leader: 'c' },
      [],
    ],
  ])('%s', (_, members, wanted, expected) => {
    const changes = planVotingChanges(withDefaults({}), clusterOf(members), wanted);
    expect(changes.map(({ kind, server }) => `${kind} ${server.server.id}`)).toEqual(expected);
  });
});

describe('planRemovals', () => {
  const four = ['a leader', 'b', 'c', 'd'];
  const cleaning = { cleanupDeadServers: true };
  it.each<[string, string[], Partial<AutopilotConfig>, string[]]>([
    ['removes nothing unless cleanupDeadServers is set', [...four, 'e failed silent'], {}, []],
    ['removes a dead voter', [...four, 'e failed silent'], cleaning, ['e']],
    ['keeps a server that responds to the leader', [...four, 'e unknown'], cleaning, []],
    ['keeps a server that the application reports as alive', [...four, 'e silent'], cleaning, []],
    ['keeps a dead voter to satisfy minQuorum', ['a leader', 'b', 'c failed silent'], cleaning, []],
    [
      'keeps a majority of the voters',
      ['a leader', ...[...'bcde'].map((id) => `${id} failed silent`)],
      { ...cleaning, minQuorum: 0 },
      ['b', 'c'],
    ],
    [
      'removes dead non-voters regardless of the limits',
      ['a leader', 'b non-voter failed silent', 'c non-voter left silent'],
      cleaning,
      ['c', 'b'],
    ],
    [
      'removes servers that have left before failed servers',
      [...four, 'e failed silent', 'f unknown silent'],
      { ...cleaning, minQuorum: 5 },
      ['f'],
    ],
    [
      'counts voters unknown to the application toward the limits',
      ['a leader', 'b', 'c', ...[...'defg'].map((id) => `${id} unknown silent`)],
      { ...cleaning, minQuorum: 5 },
      ['d', 'e'],
    ],
  ])('%s', (_, members, config, expected) => {
    const removed = planRemovals(withDefaults(config), clusterOf(members), promoter);
    expect(removed.map(({ server }) => server.id)).toEqual(expected);
  });

  it('lets the promoter veto removals', () => {
    const state = clusterOf([...four, 'e failed silent', 'f failed silent']);
    const keepsE = {
      calculatePromotionsAndDemotions: () => ({}),
      filterFailedServerRemovals: () =>
        [...state.servers.values()].filter((s) => s.server.id > 'e'),
    };
    const removed = planRemovals(withDefaults(cleaning), state, keepsE);
    expect(removed.map(({ server }) => server.id)).toEqual(['f']);
  });
});

/** The ground truth for a server description. A "silent" server is not running. */
interface ServerModel {
  readonly id: string;
  readonly words: string;
  votes: boolean;
  readonly runs: boolean;
}

const traits = fc.tuple(
  fc.constantFrom('', 'non-voter'),
  fc.constantFrom('', '', 'failed', 'left', 'unknown'),
  fc.constantFrom('', '', 'silent', 'unhealthy'),
);
const clusters = fc
  .array(traits, { maxLength: 8 })
  .map((others) => ['a leader', ...others.map((words, i) => `${'bcdefghi'[i]} ${words.join(' ')}`)])
  .map((members) => members.map((words) => words.trim().replaceAll(/ +/g, ' ')));
const someIDs = fc.subarray([...'abcdefghi']);

function parseServers(members: readonly string[]): ServerModel[] {
  return members.map((words) => {
    const votes = !words.includes('non-voter');
    return { id: words.charAt(0), words, votes, runs: !words.includes('silent') };
  });
}

/** Counts all voters and running voters, independently of the code under test. */
function count(servers: readonly ServerModel[]): { voters: number; running: number } {
  const voters = servers.filter(({ votes }) => votes);
  return { voters: voters.length, running: voters.filter(({ runs }) => runs).length };
}

const hasQuorum = ({ voters, running }: ReturnType<typeof count>) => running > voters / 2;

describe('planning for any cluster with a quorum', () => {
  it('preserves the quorum, and lets only the last change exhaust the failure tolerance', async () => {
    const check = (
      members: string[],
      promotions: string[],
      demotions: string[],
      minQuorum: number,
    ): void => {
      const servers = parseServers(members);
      fc.pre(hasQuorum(count(servers)));
      const config = withDefaults({ minQuorum });
      const plan = planVotingChanges(config, clusterOf(members), { promotions, demotions });
      for (const [i, { kind, server }] of plan.entries()) {
        const changed = servers.find(({ id }) => id === server.server.id);
        if (changed === undefined || changed.id === 'a') throw new Error(`wrong ${kind}`);
        changed.votes = kind === 'promote';
        const votes = count(servers);
        expect(hasQuorum(votes)).toBe(true);
        if (kind === 'demote') expect(votes.voters).toBeGreaterThanOrEqual(minQuorum);
        // One more failure.
        const isSafe = hasQuorum({ ...votes, running: votes.running - 1 });
        if (i < plan.length - 1) expect(isSafe).toBe(true);
      }
    };
    await fc.assert(fc.property(clusters, someIDs, someIDs, fc.nat(6), check), runs(500));
  });

  it('preserves the quorum, all running servers and a majority of voters during removals', async () => {
    const check = (members: string[], minQuorum: number): void => {
      let servers = parseServers(members);
      const before = count(servers);
      fc.pre(hasQuorum(before));
      const config = withDefaults({ minQuorum, cleanupDeadServers: true });
      for (const { server } of planRemovals(config, clusterOf(members), promoter)) {
        const removed = servers.find(({ id }) => id === server.id);
        expect(removed?.runs).toBe(false);
        servers = servers.filter((other) => other !== removed);
        const votes = count(servers);
        expect(hasQuorum(votes)).toBe(true);
        if (removed?.votes) expect(votes.voters).toBeGreaterThanOrEqual(minQuorum);
        expect(votes.voters).toBeGreaterThan(before.voters / 2);
      }
    };
    await fc.assert(fc.property(clusters, fc.nat(6), check), runs(500));
  });
});
