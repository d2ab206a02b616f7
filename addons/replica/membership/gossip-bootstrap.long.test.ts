import { describe, expect, it } from 'vitest';
import { Register } from '../../../dev/sim/replica/register.ts';
import {
  type SimulatedReplica,
  SimulatedReplicas,
} from '../../../dev/sim/replica/simulated-replicas.ts';
import { randomInteger, seededRandom } from '../../../internal/random.ts';
import { type ServerAddress, type ServerID, ServerSuffrage } from '../../../raft/configuration.ts';
import { RaftState } from '../../../raft/state.ts';

type Simulated = SimulatedReplica<Register>;

/** Simulated replicas that use discovery, each with a controllable gossip view. */
class DiscoveryCluster {
  readonly all: SimulatedReplicas<Register>;
  /** Whether replica `id` has discovered `other`. */
  knows: (id: ServerID, other: ServerID) => boolean = () => true;
  readonly #members = new Map<ServerID, string>();

  constructor(seed: number, ids: readonly ServerID[], initialVoterCount = 3) {
    this.all = new SimulatedReplicas({ seed, ids: [], machine: () => new Register() });
    for (const [i, id] of ids.entries()) this.add(id, i < initialVoterCount ? 3 : 0);
  }

  /** @param expected 0 for a replica that only joins */
  add(id: ServerID, expected: number): Simulated {
    const replica = this.all.add(id, null);
    replica.removal = { minVoters: 3 };
    replica.discover = () => ({
      expect: expected,
      others: () => this.#othersOf(id),
      isAlive: (other) =>
        this.all.replicas.some((one) => one.id === other && one.process !== null) &&
        this.knows(id, other),
      members: () =>
        [...this.#othersOf(id).keys()]
          .filter((other) => this.#members.has(other))
          .map((other) => ({ id: other, clusterID: this.#members.get(other) ?? '' })),
      announceMembership: (clusterID) => void this.#members.set(id, clusterID),
      close: async () => {},
    });
    return replica;
  }

  /** Clears gossip's record of cluster membership, as if all processes had exited. */
  forget(): void {
    this.#members.clear();
  }

  clusters(): Set<string> {
    const ids = this.all.replicas.map(({ node }) => node?.clusterID ?? '');
    return new Set(ids.filter((id) => id !== ''));
  }

  #othersOf(id: ServerID): ReadonlyMap<ServerID, ServerAddress> {
    const others = this.all.replicas.filter((other) => other.id !== id && this.knows(id, other.id));
    return new Map(others.map((other) => [other.id, other.address]));
  }
}

const votersOf = ({ node }: Simulated) =>
  node?.raft
    ?.getConfiguration()
    .configuration()
    .servers.map(({ id }) => id)
    .sort() ?? [];

describe('a cluster that uses gossip discovery', () => {
  it('waits for the expected number of replicas', async () => {
    const discovering = new DiscoveryCluster(1, ['a', 'b', 'c']);
    const { all } = discovering;
    discovering.knows = (_, other) => all.get(other).process !== null;
    all.start([all.get('a'), all.get('b')]);
    await all.run(5000);
    expect(all.get('a').node?.raft).toBeNull();
    expect(all.get('b').node?.waitCodes).toEqual(['no-cluster']);
    all.start();
    await all.allReady();
    expect(votersOf(all.get('c'))).toEqual(['a', 'b', 'c']);
  });

  it('forms one cluster if more replicas than expected set discover.expect', async () => {
    const discovering = new DiscoveryCluster(1, ['a', 'b', 'c', 'd'], 4);
    discovering.all.start();
    await discovering.all.allReady();
    expect(discovering.clusters().size).toBe(1);
  });

  it('admits join-only replicas', async () => {
    const discovering = new DiscoveryCluster(2, ['a', 'b', 'c', 'd']);
    const { all } = discovering;
    all.start();
    await all.allReady();
    const late = discovering.add('f', 0);
    all.start();
    await all.allReady();
    expect(votersOf(late)).toEqual(['a', 'b', 'c', 'd', 'f']);
    expect(discovering.clusters().size).toBe(1);
  });

  it('bootstraps only one cluster despite partial gossip views and crashes', async () => {
    for (let seed = 1; seed <= 5; seed += 1) {
      const discovering = new DiscoveryCluster(seed, ['a', 'b', 'c', 'd', 'e']);
      const { all } = discovering;
      const random = seededRandom(seed);
      const known = new Set<string>();
      discovering.knows = (id, other) => known.has(id + other);
      for (let step = 0; step < 25; step += 1) {
        const [one, other] = [0, 0].map(() => all.replicas[randomInteger(random, 0, 4)]);
        if (one === undefined || other === undefined) continue;
        if (random.next() < 0.2) all.crash(one, random.next() < 0.5 ? 'kill' : 'power-loss');
        known.add(one.id + other.id);
        all.start([other]);
        await all.run(randomInteger(random, 1, 400));
      }
      discovering.knows = () => true;
      all.start();
      await all.allReady();
      expect(discovering.clusters().size, `seed ${seed}`).toBe(1);
    }
  });

  it('replaces a dead voter with a new one, and readmits it when it returns', async () => {
    const discovering = new DiscoveryCluster(5, ['a', 'b', 'c']);
    const { all } = discovering;
    const c = all.get('c');
    all.start();
    await all.allReady();
    all.isolate(c);
    discovering.knows = (id, other) => id !== 'c' && other !== 'c';
    await all.run(200_000);
    expect(votersOf(all.get('a'))).toEqual(['a', 'b', 'c']);
    const d = discovering.add('d', 0);
    all.start();
    await all.until('c removed', () => votersOf(d).join('') === 'abd', 200_000);
    all.network.heal();
    discovering.knows = () => true;
    await all.until('c back', () => votersOf(c).length === 4);
    await all.call(c, (node) => node.sync(10_000));
    await all.call(c, (node) => node.apply('', 'kept', 10_000));
  });

  it('readmits a replica at a new address that gossip has not seen', async () => {
    const discovering = new DiscoveryCluster(1, ['a', 'b', 'c']);
    const { all } = discovering;
    const c = all.get('c');
    all.start();
    await all.allReady();
    all.crash(c);
    discovering.knows = (_, other) => other !== 'c';
    c.peers = new Map([['c', 'sim:moved']]);
    all.start();
    await all.allReady();
    await all.call(c, (node) => node.apply('', 'kept', 10_000));
  });

  it('removes a dead voter that gossip still lists', async () => {
    const discovering = new DiscoveryCluster(1, ['a', 'b', 'c']);
    const { all } = discovering;
    all.start();
    await all.allReady();
    all.crash(all.get('c'));
    const d = discovering.add('d', 0);
    all.start([d]);
    await all.until('c removed', () => votersOf(d).join('') === 'abd', 100_000);
  });

  it('does not promote a manually demoted voter', async () => {
    const { all } = new DiscoveryCluster(6, ['a', 'b', 'c']);
    all.start();
    await all.allReady();
    const leader = all.replicas.find(({ node }) => node?.raft?.state() === RaftState.Leader);
    const other = all.replicas.find((replica) => replica !== leader);
    if (leader === undefined || other === undefined) throw new Error('expected a leader');
    await all.call(leader, async (node) => node.raft?.demoteVoter(other.id));
    await all.run(60_000);
    const servers = leader.node?.raft?.getConfiguration().configuration().servers ?? [];
    expect(servers.find(({ id }) => id === other.id)?.suffrage).toBe(ServerSuffrage.Nonvoter);
  });

  it('readmits a replica that was removed before it caught up', async () => {
    const { all } = new DiscoveryCluster(7, ['a', 'b', 'c']);
    const a = all.get('a');
    const b = all.get('b');
    const c = all.get('c');
    all.start();
    await all.allReady();
    for (let delayMs = 1; delayMs <= 20; delayMs += 1) {
      all.crash(c);
      const writes = Array.from({ length: 100 }, (_, i) => i);
      await all.call(a, (node) => Promise.all(writes.map((i) => node.apply('', i, 10_000))));
      all.start([c]);
      await all.run(delayMs);
      all.isolate(c);
      const leader = [a, b].find(({ node }) => node?.raft?.state() === RaftState.Leader) ?? a;
      await all.call(leader, async (node) => node.raft?.removeServer('c'));
      all.network.heal();
      await all.allReady();
    }
  });

  it('accepts another init after all data directories are wiped in turn', async () => {
    const { all } = new DiscoveryCluster(8, ['a', 'b', 'c']);
    const a = all.get('a');
    const b = all.get('b');
    const c = all.get('c');
    all.start();
    await all.until('the first Raft node', () => (a.node?.raft ?? null) !== null);
    all.wipe(c);
    all.wipe(b);
    all.start([b]);
    await all.run(2000);
    all.wipe(a);
    all.start();
    await all.init(a);
    await all.allReady();
  });

  it('stops a paused replica whose ID was taken over by another process', async () => {
    const discovering = new DiscoveryCluster(10, ['a', 'b', 'c']);
    const { all } = discovering;
    const old = all.get('c');
    all.start();
    await all.allReady();
    old.process?.pause();
    const successor = discovering.add('c', 0);
    successor.peers = new Map([['c', 'sim:elsewhere']]);
    all.start([successor]);
    // Unlike `quorate members remove`, this does not tell the old process to stop.
    await all.call(all.get('a'), async ({ raft }) => raft?.removeServer('c'));
    await all.until('the successor', () => successor.isReady);
    old.process?.resume();
    await all.until('the old process to stop', () => old.failure !== null, 3000);
    expect(old.failure).toMatchObject({ code: 'ERR_ID_IN_USE' });
  });

  it("admits a new replica at a lost replica's address", async () => {
    const discovering = new DiscoveryCluster(9, ['a', 'b', 'c']);
    const { all } = discovering;
    const c = all.get('c');
    all.start();
    await all.allReady();
    all.lose(c);
    const d = discovering.add('d', 0);
    d.peers = new Map([['d', c.address]]);
    all.start();
    await all.until('d ready', () => d.isReady, 200_000);
    expect(votersOf(d).join('')).toBe('abd');
  });

  it.each([
    ['shifted by one', 'sim:new'],
    ['rotated', 'sim:c'],
  ])('recovers when all replica addresses are %s at once', async (_, firstAddress) => {
    const discovering = new DiscoveryCluster(4, ['a', 'b', 'c']);
    const { all } = discovering;
    all.start();
    await all.allReady();
    await all.call(all.get('a'), (node) => node.apply('', 'kept', 10_000));
    const addresses = [firstAddress, ...all.replicas.map(({ address }) => address)];
    for (const replica of all.replicas) all.crash(replica);
    for (const [i, replica] of all.replicas.entries()) {
      replica.peers = new Map([[replica.id, addresses[i] ?? '']]);
    }
    all.start();
    await all.allReady();
    await all.call(all.get('b'), (node) => node.sync(10_000));
    expect(all.get('b').machine?.commands).toEqual(['kept']);
  });

  it('restarts without gossip, and does not bootstrap again while a member is unresponsive', async () => {
    const discovering = new DiscoveryCluster(3, ['a', 'b', 'c', 'd']);
    const { all } = discovering;
    const a = all.get('a');
    const d = all.get('d');
    all.start();
    await all.allReady();
    const [cluster] = discovering.clusters();
    for (const replica of all.replicas) all.crash(replica);
    discovering.knows = () => false;
    all.start();
    await all.allReady();
    expect([...discovering.clusters()]).toEqual([cluster]);
    discovering.knows = () => true;
    for (const replica of all.replicas) {
      if (replica === d) all.crash(d);
      else all.wipe(replica);
    }
    all.start([a, all.get('b'), all.get('c')]);
    await all.run(5000);
    expect(a.node?.waitingFor).toMatch(/found no cluster.*sim:d: connection refused/);
  });
});
