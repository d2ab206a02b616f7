import { describe, expect, it } from 'vitest';
import { starvingCalls } from '../../dev/fixtures/retry-loop.ts';
import { silentLogger } from '../../internal/log/logger.ts';
import { seededRandom } from '../../internal/random.ts';
import { type Clock, systemClock } from '../../internal/time/clock.ts';
import { ServerSuffrage } from '../../raft/configuration.ts';
import { ErrNotLeader } from '../../raft/errors.ts';
import type { ObservationSink, RaftNode } from '../../raft/node.ts';
import type { Raft } from '../../raft/raft.ts';
import { FakeRaft } from '../../testing/fake/fake-raft.ts';
import type { Cluster } from '../../testing/kit/cluster.ts';
import {
  inmemConfig,
  makeCluster,
  makeClusterNoBootstrap,
} from '../../testing/kit/make-cluster.ts';
import { MockFSM } from '../../testing/kit/mock-fsm.ts';
import { newVirtualClock, type VirtualClock } from '../../testing/kit/virtual-clock.ts';
import { type ApplicationIntegration, serverStats } from './application.ts';
import { type Autopilot, newAutopilot } from './autopilot.ts';
import { type Promoter, StablePromoter } from './promoter.ts';
import type { AutopilotServer } from './servers.ts';

/** A clock that tracks its pending timers. */
class CountingClock implements Clock {
  readonly #clock = newVirtualClock();
  readonly set = new Set<object>();

  monotonicMs = () => this.#clock.monotonicMs();
  wallTime = () => this.#clock.wallTime();
  afterIO = (resume: () => void) => this.#clock.afterIO(resume);
  sleep = (delayMs: number) => this.#clock.sleep(delayMs);

  setTimer(delayMs: number, fire: () => void) {
    const entry = {};
    this.set.add(entry);
    const timer = this.#clock.setTimer(delayMs, () => {
      this.set.delete(entry);
      fire();
    });
    return {
      cancel: () => {
        this.set.delete(entry);
        timer.cancel();
      },
    };
  }
}

const b: AutopilotServer = { id: 'b', address: 'b:1', nodeStatus: 'alive' };

/** Creates a fake leader and its autopilot. The application knows only server b. */
function setUpFakeLeader(
  app: Partial<ApplicationIntegration> = {},
  promoterFor: (raft: RaftNode) => Promoter = () => new StablePromoter(),
) {
  const clock = new CountingClock();
  const raft = new FakeRaft(new MockFSM());
  const integration: ApplicationIntegration = {
    autopilotConfig: () => ({}),
    knownServers: () => new Map([['b', b]]),
    fetchServerStats: () => ({ lastContact: 0, lastTerm: raft.currentTerm(), lastIndex: 9 }),
    removeFailedServer: () => {},
    ...app,
  };
  const options = { clock, logger: silentLogger, promoter: promoterFor(raft) };
  const autopilot = newAutopilot(raft, integration, options);
  return { clock, raft, autopilot };
}

describe('autopilot', () => {
  it('runs only while its node is the leader, and leaks no timers', async () => {
    const { autopilot, clock, raft } = setUpFakeLeader();
    raft.loseLeadership();
    autopilot.start();
    await clock.sleep(1);
    expect([autopilot.isRunning(), clock.set.size]).toEqual([false, 0]);
    await expect(autopilot.addServer(b)).rejects.toEqual(ErrNotLeader);
    raft.gainLeadership();
    await clock.sleep(1);
    expect([autopilot.isRunning(), clock.set.size]).toEqual([true, 1]);
    expect(autopilot.getServerHealth('fake')).toEqual({ healthy: true, stableFor: 0 });
    raft.loseLeadership();
    expect([autopilot.isRunning(), clock.set.size]).toEqual([false, 0]);
    expect(autopilot.getState()).toBeNull();
    raft.gainLeadership();
    await autopilot.stop();
    raft.loseLeadership();
    raft.gainLeadership();
    expect([autopilot.isRunning(), clock.set.size]).toEqual([false, 0]);
  });

  it('lets the event loop turn while its methods are called in a loop', async () => {
    const { autopilot } = setUpFakeLeader();
    const calls = [
      () => autopilot.addServer(b),
      () => autopilot.removeServer('z'),
      () => autopilot.stop(),
    ];
    expect(await starvingCalls(systemClock, calls)).toEqual([]);
  });

  it('stops when its node shuts down', async () => {
    const { autopilot, clock, raft } = setUpFakeLeader();
    autopilot.start();
    await clock.sleep(1);
    expect(autopilot.isRunning()).toBe(true);
    await raft.shutdown();
    expect([autopilot.isRunning(), clock.set.size]).toEqual([false, 0]);
  });

  it('does not wait for a server that never responds', async () => {
    const { autopilot, clock, raft } = setUpFakeLeader({
      fetchServerStats: () => new Promise(() => {}),
    });
    await raft.addNonvoter('b', 'b:1');
    autopilot.start();
    await clock.sleep(1500);
    expect(autopilot.getState()).toMatchObject({ healthy: false, leader: 'fake' });
    await clock.sleep(2000);
    await autopilot.stop();
    expect(clock.set.size).toBe(0);
  });

  it('changes nothing while reconciliation is disabled', async () => {
    const { autopilot, clock, raft } = setUpFakeLeader();
    await raft.addNonvoter('b', 'b:1');
    autopilot.disableReconciliation();
    autopilot.start();
    await clock.sleep(60_000);
    expect([autopilot.reconciliationEnabled(), autopilot.numVoters()]).toEqual([false, 1]);
    autopilot.enableReconciliation();
    await clock.sleep(15_000);
    expect(autopilot.numVoters()).toBe(2);
    await autopilot.stop();
  });

  it('continues after an application callback throws', async () => {
    let calls = 0;
    const { autopilot, clock } = setUpFakeLeader({
      knownServers: () => {
        calls += 1;
        if (calls === 1) throw new Error('no gossip yet');
        return new Map();
      },
    });
    autopilot.start();
    await clock.sleep(1);
    expect(autopilot.getState()).toBeNull();
    await clock.sleep(2000);
    expect(autopilot.getState()).toMatchObject({ leader: 'fake' });
    await autopilot.stop();
  });

  it('discards a planned change after a concurrent membership change', async () => {
    const { autopilot, clock, raft } = setUpFakeLeader({}, (node) => ({
      calculatePromotionsAndDemotions: () => {
        void node.addNonvoter('c', 'c:1');
        return { promotions: ['b'] };
      },
    }));
    await raft.addNonvoter('b', 'b:1');
    autopilot.start();
    await clock.sleep(60_000);
    expect(raft.getConfiguration().configuration().servers).toHaveLength(3);
    expect(autopilot.numVoters()).toBe(1);
    await autopilot.stop();
  });

  it('does not replace a voter if the cluster is too small to lose it', async () => {
    const { autopilot, clock, raft } = setUpFakeLeader();
    await raft.addVoter('b', 'b:1');
    const sinks: ObservationSink[] = [];
    raft.registerObserver = (sink) => void sinks.push(sink);
    autopilot.start();
    await clock.sleep(1);
    const kind = 'FailedHeartbeatObservation';
    const data = { kind, peerID: 'b', lastContact: new Date(0) } as const;
    for (const sink of sinks) void sink.observe({ raft, data });
    const added = autopilot.addServer({ id: 'c', address: 'b:1' });
    await expect(added).rejects.toMatchObject({ code: 'ERR_QUORUM_AT_RISK' });
    await autopilot.stop();
  });

  it('rejects an integration without removeFailedServer', () => {
    const app = { ...integrationOf(new Map(), []), removeFailedServer: undefined };
    // @ts-expect-error JavaScript callers can omit the method.
    expect(() => newAutopilot(new FakeRaft(new MockFSM()), app)).toThrow(/removeFailedServer/);
  });

  it.each([0, -1, Number.NaN])('rejects an interval of %s ms', (updateInterval) => {
    const app = integrationOf(new Map(), []);
    expect(() => newAutopilot(new FakeRaft(new MockFSM()), app, { updateInterval })).toThrow(
      /expected intervals above 0/,
    );
  });
});

const idOf = (raft: Raft): string => `server-${addressOf(raft)}`;
const addressOf = (raft: Raft): string => /at (\S+)/.exec(raft.toString())?.[1] ?? '';

/** Creates an application integration with a shared view of which servers are alive. */
function integrationOf(
  known: Map<string, AutopilotServer>,
  rafts: readonly Raft[],
  clock?: Clock,
): ApplicationIntegration {
  return {
    autopilotConfig: () => ({ cleanupDeadServers: true }),
    knownServers: () => known,
    fetchServerStats: ({ id }) => {
      const raft = rafts.find((other) => idOf(other) === id);
      if (raft === undefined) throw new Error(`no route to ${id}`);
      return serverStats(raft, clock);
    },
    removeFailedServer: ({ id }) => void known.delete(id),
  };
}

/** Three voters and one non-member, each with its own autopilot. */
class AutopilotCluster implements AsyncDisposable {
  readonly clock: VirtualClock;
  /** Simulated gossip membership. */
  readonly known = new Map<string, AutopilotServer>();
  readonly #cluster: Cluster;
  readonly #autopilots = new Map<Raft, Autopilot>();

  private constructor(cluster: Cluster, clock: VirtualClock) {
    this.#cluster = cluster;
    this.clock = clock;
    const app = integrationOf(this.known, cluster.rafts, clock);
    for (const raft of cluster.rafts) {
      const id = idOf(raft);
      this.known.set(id, { id, address: addressOf(raft), nodeStatus: 'alive' });
      this.#autopilots.set(raft, newAutopilot(raft, app, { clock, logger: silentLogger }));
    }
  }

  static async start(): Promise<AutopilotCluster> {
    const clock = newVirtualClock();
    const timeouts = { heartbeatTimeout: 1000, electionTimeout: 1000, leaderLeaseTimeout: 500 };
    const random = seededRandom(1);
    const conf = { ...inmemConfig(), ...timeouts, commitTimeout: 250, clock, random };
    const cluster = await makeCluster(3, conf);
    await cluster.leader();
    cluster.merge(await makeClusterNoBootstrap(1, conf));
    cluster.fullyConnect();
    const running = new AutopilotCluster(cluster, clock);
    for (const autopilot of running.#autopilots.values()) autopilot.start();
    await clock.sleep(20_000);
    return running;
  }

  /** The leader and its autopilot, the only one that runs. */
  leader(): [Raft, Autopilot] {
    const [found, ...others] = [...this.#autopilots].filter(([, pilot]) => pilot.isRunning());
    if (found === undefined || others.length > 0) throw new Error('expected one that runs');
    return found;
  }

  /** Returns a voting follower and the non-member. */
  others(): { voter: AutopilotServer; spare: AutopilotServer } {
    const [leader] = this.leader();
    const voter = votersOf(leader).find((id) => id !== idOf(leader)) ?? '';
    const spare = [...this.known.keys()].find((id) => !votersOf(leader).includes(id)) ?? '';
    const knownVoter = this.known.get(voter);
    const knownSpare = this.known.get(spare);
    if (knownVoter === undefined || knownSpare === undefined) throw new Error('expected both');
    return { voter: knownVoter, spare: knownSpare };
  }

  disconnect(address: string): void {
    this.#cluster.disconnect(address);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const autopilot of this.#autopilots.values()) await autopilot.stop();
    await this.#cluster.close();
  }
}

const votersOf = (raft: Raft): string[] => {
  const { servers } = raft.getConfiguration().configuration();
  return servers.filter(({ suffrage }) => suffrage === ServerSuffrage.Voter).map(({ id }) => id);
};

describe('autopilot in a cluster', () => {
  it('promotes a new server once it is stable, then removes a dead voter', async () => {
    await using cluster = await AutopilotCluster.start();
    const { clock, known } = cluster;
    const [leader, autopilot] = cluster.leader();
    const { voter: dead, spare } = cluster.others();
    cluster.disconnect(dead.address);
    known.set(dead.id, { ...dead, nodeStatus: 'failed' });
    await clock.sleep(40_000);
    expect(votersOf(leader)).toContain(dead.id); // Only two would be left.

    await autopilot.addServer(spare);
    await clock.sleep(9000);
    expect(votersOf(leader)).not.toContain(spare.id);
    await clock.sleep(40_000);
    expect(votersOf(leader)).toContain(spare.id);
    expect(votersOf(leader)).not.toContain(dead.id);
    expect(autopilot.getState()).toMatchObject({ healthy: true, failureTolerance: 1 });
  });

  it('keeps servers that the leader can reach, even if gossip omits them', async () => {
    await using cluster = await AutopilotCluster.start();
    const [leader, autopilot] = cluster.leader();
    cluster.known.clear();
    await cluster.clock.sleep(60_000);
    expect(votersOf(leader)).toHaveLength(3);
    expect(autopilot.getState()).toMatchObject({ healthy: false });
  });

  it('lets a new server take over an address only if its owner is unresponsive', async () => {
    await using cluster = await AutopilotCluster.start();
    const [leader, autopilot] = cluster.leader();
    const { address } = cluster.others().voter;
    const fresh = { id: 'fresh', address };
    await expect(autopilot.addServer(fresh)).rejects.toMatchObject({ code: 'ERR_ADDRESS_IN_USE' });
    cluster.disconnect(address);
    await cluster.clock.sleep(1000);
    await autopilot.addServer(fresh);
    expect(votersOf(leader)).toHaveLength(2);
    const { servers } = leader.getConfiguration().configuration();
    expect(servers).toContainEqual({ ...fresh, suffrage: ServerSuffrage.Nonvoter });
  });

  it('promotes a server that the previous leader added', async () => {
    await using cluster = await AutopilotCluster.start();
    const [old, autopilot] = cluster.leader();
    const { spare } = cluster.others();
    await autopilot.addServer(spare);
    cluster.disconnect(addressOf(old));
    await cluster.clock.sleep(9000);
    const [next] = cluster.leader();
    expect(next).not.toBe(old);
    expect(votersOf(next)).not.toContain(spare.id);
    await cluster.clock.sleep(40_000);
    expect(votersOf(next)).toContain(spare.id);
  });
});
