import { describe, expect, it, vi } from 'vitest';
import { Register } from '../../../dev/sim/replica/register.ts';
import { SimulatedReplicas } from '../../../dev/sim/replica/simulated-replicas.ts';
import { isDead, nextDowntime, removalPolicy } from './dead-replicas.ts';
import { PreferredLeader } from './preferred-leader.ts';
import { replacedBy } from './voter-watch.ts';

type Replicas = SimulatedReplicas<Register>;

const config = {
  heartbeatTimeout: 1000,
  electionTimeout: 1000,
  leaderLeaseTimeout: 500,
  commitTimeout: 500,
};
const newReplicas = (ids: readonly string[]): Replicas =>
  new SimulatedReplicas({ seed: 1, ids, machine: () => new Register(), config });
const statusOf = (all: Replicas, id: string) => all.get(id).replica?.status();
const membersOf = (all: Replicas, id: string) =>
  statusOf(all, id)
    ?.members.map((one) => one.id)
    .sort();

function runnerOf(all: Replicas, id: string) {
  const { node } = all.get(id);
  if (node === null) throw new Error(`expected ${id} to run`);
  return node;
}

async function started(all: Replicas): Promise<Replicas> {
  all.start();
  await all.allReady();
  return all;
}

/** Adds a replica that has an accurate gossip view and removes replaced voters. */
function discover(all: Replicas, id: string, left: readonly string[]): void {
  const initialVoters = ['a', 'b', 'c'];
  const others = () => all.replicas.filter((other) => other.id !== id);
  const replica = all.add(id, null);
  replica.removal = { minVoters: 3 };
  replica.discover = () => ({
    expect: initialVoters.includes(id) ? initialVoters.length : 0,
    others: () => new Map(others().map((other) => [other.id, other.address])),
    isAlive: (other) => others().some((one) => one.id === other && one.process !== null),
    hasLeft: (other) => left.includes(other),
    members: () =>
      others().flatMap((other) =>
        other.isReady ? [{ id: other.id, clusterID: other.running?.raft?.clusterID() ?? '' }] : [],
      ),
    announceMembership: () => {},
    close: async () => {},
  });
}

describe('a replacement voter', () => {
  it.each([
    ['was closed', ['a'], 10_000],
    ['was killed', [], 75_000],
  ])('becomes ready once the member that %s is removed', async (_, left, limitMs) => {
    const all = newReplicas([]);
    for (const id of ['a', 'b', 'c']) discover(all, id, left);
    await started(all);
    all.lose(all.get('a'));
    discover(all, 'd', left);
    all.start();
    await all.until('d ready', () => all.get('d').isReady, limitMs);
    expect(membersOf(all, 'd')).toEqual(['b', 'c', 'd']);
    expect(statusOf(all, 'd')?.failureTolerance).toBe(1);
  });

  it('points to the log of an unresponsive voter that is still running', async () => {
    const all = newReplicas([]);
    for (const id of ['a', 'b', 'c']) discover(all, id, []);
    await started(all);
    // It restarts without its data. Gossip sees it as alive, so the leader never removes it.
    all.wipe(all.get('a'));
    discover(all, 'd', []);
    all.start();
    await all.run(2 * removalPolicy().after);
    expect(membersOf(all, 'd')).toEqual(['a', 'b', 'c', 'd']);
    expect(statusOf(all, 'd')?.waitingFor).toMatch(/a is not responding.*the advice in its log/);
  });

  it('is not ready until the latest membership change is committed', async () => {
    const all = newReplicas([]);
    for (const id of ['a', 'b', 'c']) discover(all, id, []);
    await started(all);
    const { raft } = runnerOf(all, statusOf(all, 'a')?.leader ?? '');
    if (raft === null) throw new Error('expected a leader');
    const uncommitted = vi.spyOn(raft, 'commitIndex').mockReturnValue(raft.commitIndex());
    discover(all, 'd', []);
    all.start();
    await all.run(3000);
    expect(statusOf(all, 'd')?.waitingFor).toContain('a membership change is in progress');
    uncommitted.mockRestore();
    await all.allReady();
  });

  it.each([
    ['d', 'Abcd', 'A'],
    ['c', 'Abcd', undefined],
    ['c', 'Abc', undefined],
    ['d', 'abcd', undefined],
    ['d', 'abcdE', undefined],
    ['f', 'ABcdefg', 'B'],
  ])(
    'matches %s among %s (uppercase is unresponsive) to replaced voter %s',
    (id, voters, replaced) => {
      expect(replacedBy(id, [...voters], (one) => one >= 'a', 3)).toBe(replaced);
    },
  );
});

describe('a rollout without automatic removal', () => {
  /** Starts a, b and c. Replica d has not started yet. */
  async function startThreeOfFour(): Promise<Replicas> {
    const all = newReplicas([]);
    for (const id of ['a', 'b', 'c', 'd']) discover(all, id, ['a']);
    for (const replica of all.replicas) replica.removal = { after: 5000 };
    const initial = all.replicas.slice(0, 3);
    all.start(initial);
    await all.until('a cluster', () => initial.every((one) => one.isReady));
    return all;
  }

  /** Stops a, and starts d in its place. */
  async function startReplacement(): Promise<Replicas> {
    const all = await startThreeOfFour();
    all.crash(all.get('a'));
    all.start([all.get('d')]);
    await all.run(20_000);
    return all;
  }

  const removeOldVoter = (all: Replicas): Promise<void> =>
    all.call(all.get('b'), (node) => node.membership.leave(all.addressOf('a'), 9000));

  it.each<[string, (all: Replicas) => unknown]>([
    ['restarts', (all) => all.start()],
    ['is removed', removeOldVoter],
  ])('keeps the replacement an unready non-voter until the old voter %s', async (_, release) => {
    const all = await startReplacement();
    expect(membersOf(all, 'd')).toEqual(['a', 'b', 'c', 'd']);
    expect(statusOf(all, 'd')).toMatchObject({
      ready: false,
      voter: false,
      waitingFor: expect.stringMatching(/a is not responding.*Restart.*remove ADDRESS a/),
    });
    await release(all);
    await all.until('d ready', () => all.get('d').isReady, 10_000);
    expect(statusOf(all, 'd')?.voter).toBe(true);
  });

  it('keeps the quorum when a health check stops the waiting replacement', async () => {
    const all = await startReplacement();
    all.crash(all.get('d'));
    await removeOldVoter(all);
    expect(membersOf(all, 'b')).not.toContain('a');
  });

  it('cancels the promotion if a voter fails during the catch-up', async () => {
    const all = await startThreeOfFour();
    const follower = all.get(statusOf(all, 'a')?.leader === 'a' ? 'b' : 'a');
    const newcomer = all.get('d');
    all.start([newcomer]);
    await all.until('d to be added', () => membersOf(all, 'c')?.includes('d') === true);
    newcomer.process?.pause();
    await all.run(500);
    all.crash(follower);
    await all.run(4000);
    newcomer.process?.resume();
    await all.run(20_000);
    expect(statusOf(all, 'd')).toMatchObject({ ready: false, voter: false });
    expect(statusOf(all, 'd')?.waitingFor).toContain(`${follower.id} is not responding`);
  });
});

describe('voter removal', () => {
  it('rejects removing a healthy voter needed for quorum, but removes the dead one', async () => {
    const all = await started(newReplicas(['a', 'b', 'c']));
    const leader = all.get(statusOf(all, 'a')?.leader ?? '');
    const [dead, healthy] = all.replicas.filter((one) => one !== leader);
    if (dead === undefined || healthy === undefined) throw new Error('expected two followers');
    all.crash(dead);
    const leave = (at: string) => all.call(leader, (node) => node.membership.leave(at, 9000));
    await expect(leave(healthy.address)).rejects.toMatchObject({ code: 'ERR_NO_QUORUM' });
    await all.run(3000);
    expect(statusOf(all, healthy.id)?.failureTolerance).toBe(0);
    await leave(dead.address);
  });

  it('honors removal.after and removal.minVoters', async () => {
    const all = newReplicas([]);
    for (const id of ['a', 'b', 'c', 'd', 'e']) discover(all, id, []);
    for (const replica of all.replicas) replica.removal = { after: 12_000, minVoters: 4 };
    all.start(all.replicas.slice(0, 3));
    await all.until('a cluster', () => all.replicas.slice(0, 3).every((one) => one.isReady));
    all.crash(all.get('a'));
    all.start([all.get('d')]);
    await all.until('d ready', () => all.get('d').isReady, 6000);
    all.start([all.get('e')]);
    await all.run(4000);
    expect(membersOf(all, 'b')).toEqual(['a', 'b', 'c', 'd', 'e']);
    await all.until('e ready', () => all.get('e').isReady, 15_000);
    expect(membersOf(all, 'e')).toEqual(['b', 'c', 'd', 'e']);
  });

  it('keeps a dead surplus voter that nothing replaces', async () => {
    const all = newReplicas([]);
    const ids = ['a', 'b', 'c', 'd'];
    for (const id of ids) discover(all, id, []);
    for (const replica of all.replicas) replica.removal = { after: 5000, minVoters: 3 };
    await started(all);
    all.crash(all.get('a'));
    await all.run(20_000);
    expect(membersOf(all, 'b')).toEqual(ids);
  });

  it.each([
    ['was closed', ['a']],
    ['was killed', []],
  ])('keeps a replaced voter that %s by default, and refuses it without data', async (_, left) => {
    const all = newReplicas([]);
    for (const id of ['a', 'b', 'c', 'd']) discover(all, id, left);
    for (const replica of all.replicas) replica.removal = { after: 5000 };
    await started(all);
    all.wipe(all.get('a'));
    // After a restart, the newest voter looks like a replacement.
    all.crash(all.get('d'));
    all.start([all.get('d')]);
    await all.run(20_000);
    expect(all.get('d').isReady).toBe(true);
    all.start();
    await all.run(5000);
    expect(runnerOf(all, 'a').waitCodes).toContain('ERR_EMPTY_VOTER');
  });

  it('counts downtime from before the election, but also requires missed polls', () => {
    const round = { elapsedMs: 1000, isAlive: false };
    let downtime = nextDowntime(undefined, { ...round, elapsedMs: 60_000, responded: null });
    const found = [1, 2, 3].map(() => {
      downtime = nextDowntime(downtime, { ...round, responded: false });
      return isDead(downtime, removalPolicy());
    });
    expect(found).toEqual([false, false, true]);
  });
});

describe('cluster growth', () => {
  it('adds no voter while the leader lists only itself in peers', async () => {
    const all = await started(newReplicas(['a']));
    const a = all.get('a');
    for (const id of ['b', 'c']) all.add(id, [a.address]);
    all.start();
    await all.run(3000);
    expect(membersOf(all, 'a')).toEqual(['a']);
    expect(statusOf(all, 'b')?.waitingFor).toContain('restart a with all replicas as peers');
    all.crash(a);
    a.peers = new Map(all.replicas.map(({ id, address }) => [id, address]));
    await started(all);
    expect(membersOf(all, 'a')).toHaveLength(3);
  });

  it('lets join-only voters outnumber the initial ones', async () => {
    const all = await started(newReplicas(['a', 'b']));
    for (const id of ['c', 'd', 'e']) all.add(id, [all.addressOf('a')]);
    await started(all);
    expect(membersOf(all, 'a')).toHaveLength(5);
  });
});

describe('priority', () => {
  it('transfers leadership to the highest-priority voter once it is ready and caught up', async () => {
    const all = newReplicas(['a', 'b', 'c']);
    const preferred = all.add('d', [all.addressOf('a')]);
    preferred.priority = 1;
    await started(all);
    const runner = runnerOf(all, 'd');
    const { raft } = runner;
    if (raft === null) throw new Error('expected a node');
    for (const makeIneligible of [
      () => vi.spyOn(runner, 'isReady', 'get').mockReturnValue(false),
      () => vi.spyOn(raft, 'lastIndex').mockReturnValue(1),
    ]) {
      const spy = makeIneligible();
      await all.run(13_000);
      expect(statusOf(all, 'a')?.leader).not.toBe('d');
      spy.mockRestore();
    }
    await all.until('d to lead', () => statusOf(all, 'a')?.leader === 'd');
  });

  it('waits ten consecutive rounds and doubles the wait after each transfer', () => {
    const policy = new PreferredLeader(1);
    const eligible = [1, 2].map((priority) => ({
      id: `${priority}`,
      process: `${priority}`,
      priority,
    }));
    const rounds = (count: number) => Array.from({ length: count }, () => policy.next(eligible));
    expect([...rounds(9), policy.next([])].join('')).toBe('');
    expect(rounds(30).flatMap((id, at) => (id ? [`${id} at ${at + 1}`] : []))).toEqual([
      '2 at 10',
      '2 at 30',
    ]);
  });

  it('chooses the highest priority among several eligible voters', () => {
    const policy = new PreferredLeader(0);
    const eligible = [1, 3, 2].map((priority) => ({
      id: `${priority}`,
      process: `${priority}`,
      priority,
    }));
    expect(Array.from({ length: 10 }, () => policy.next(eligible)).at(-1)).toBe('3');
  });
});
