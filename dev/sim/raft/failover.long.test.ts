import { describe, expect, it } from 'vitest';
import type { Profile } from '../../../testing/sim/world/profile.ts';
import { SimProcess } from '../../../testing/sim/world/scheduler.ts';
import type { SimNode } from '../../../testing/sim/world/sim-node.ts';
import type { SupervisedCluster } from '../../../testing/sim/world/supervised-cluster.ts';
import { runSimulation } from './simulator.ts';

const HEARTBEAT_TIMEOUT_MS = 1000;
/** The time between two heartbeats. */
const HEARTBEAT_MS = HEARTBEAT_TIMEOUT_MS / 10;
/** The default config of a node. */
const DEFAULTS: Partial<Profile> = {
  nodes: 3,
  spares: 0,
  memberChanges: false,
  userRestores: false,
  mixedConfigs: false,
  oldNodes: false,
  neighbors: 0,
  preVoteDisabled: false,
  noticesDeadLeaders: true,
  heartbeatTimeoutMs: HEARTBEAT_TIMEOUT_MS,
  electionTimeoutMs: HEARTBEAT_TIMEOUT_MS,
  leaseTimeoutMs: 500,
  commitTimeoutMs: 50,
  rpcTimeoutMs: 10_000,
  workEveryMs: 9_000,
  proposalsPerSecond: 50,
  applyMs: 0,
  snapshotThreshold: 1_000_000,
  diskSpeed: { minSyncMs: 0.2, maxSyncMs: 3 },
};
/** When the fault is injected; the cluster has a stable leader by then. */
const FAULT_AT_MS = 2500;
/** Longer than two timeouts, after which each follower has started an election. */
const WATCH_MS = 4000;
/** How long a proxy keeps the connections of a dead leader open: almost until the first timeout. */
const PROXY_MS = 0.85 * HEARTBEAT_TIMEOUT_MS;
/** An odd number, so that there is a median. */
const SEEDS = 3;
const NEVER = Number.POSITIVE_INFINITY;

type InjectFault = (
  cluster: SupervisedCluster,
  leader: SimNode,
  others: readonly SimNode[],
) => void;

/** Returns the milliseconds from the fault until a new leader is elected, or `Infinity`. */
async function failover(
  seed: number,
  profile: Partial<Profile>,
  injectFault: InjectFault,
): Promise<number> {
  let tookMs = NEVER;
  const { violation } = await runSimulation({
    seed,
    durationMs: FAULT_AT_MS + WATCH_MS,
    faults: [],
    profile: { ...DEFAULTS, ...profile },
    traceLines: 0,
    script(cluster) {
      const { scheduler } = cluster.world;
      scheduler.schedule(FAULT_AT_MS, () => {
        const leader = cluster.newestLeader();
        const term = leader?.raft?.currentTerm() ?? 0;
        if (leader === undefined) return;
        injectFault(
          cluster,
          leader,
          cluster.nodes.filter((node) => node !== leader),
        );
        const poll = (): void => {
          const next = cluster.newestLeader();
          if ((next?.raft?.currentTerm() ?? 0) > term) tookMs = scheduler.nowMs - FAULT_AT_MS;
          // Afterward, the simulator transfers leadership on purpose.
          else if (scheduler.nowMs < FAULT_AT_MS + WATCH_MS - 1) scheduler.schedule(1, poll);
        };
        poll();
      });
    },
  });
  expect(violation).toBeNull();
  return tookMs;
}

async function measureFailovers(
  seeds: number,
  profile: Partial<Profile>,
  injectFault: InjectFault,
) {
  const times: number[] = [];
  for (let seed = 1; seed <= seeds; seed += 1)
    times.push(await failover(seed, profile, injectFault));
  return times;
}

/**
 * Returns failover times in ascending order. Asserts that no seed is slower than with dead leader
 * detection disabled, allowing one heartbeat interval because the last heartbeat's timing differs.
 */
async function measureAgainstBaseline(
  profile: Partial<Profile>,
  injectFault: InjectFault,
): Promise<number[]> {
  const times = await measureFailovers(SEEDS, profile, injectFault);
  const baseline = await measureFailovers(
    SEEDS,
    { ...profile, noticesDeadLeaders: false },
    injectFault,
  );
  for (const [i, ms] of times.entries()) expect(ms).toBeLessThan((baseline[i] ?? 0) + HEARTBEAT_MS);
  return times.sort((x, y) => x - y);
}

async function medianOf(profile: Partial<Profile>, injectFault: InjectFault): Promise<number> {
  return (await measureAgainstBaseline(profile, injectFault))[(SEEDS - 1) / 2] ?? NEVER;
}

const kill: InjectFault = (cluster, leader) => cluster.crash(leader, 'kill', WATCH_MS);

/** Closes the leader's connections and its listener. */
const closeListener: InjectFault = ({ world: { network } }, { address }) => {
  const endpoint = network.endpointAt(address);
  if (endpoint !== undefined) network.unlisten(address, endpoint);
  network.reset(address);
};

describe.each([false, true])('leader failover (real transport: %s)', (realTransport) => {
  it('elects a new leader within 100 ms of a crash', async () => {
    expect(await medianOf({ realTransport }, kill)).toBeLessThan(100);
  });

  it('elects a new leader within 100 ms if a proxy accepts and then closes connections', async () => {
    const median = await medianOf({ realTransport }, (cluster, leader, others) => {
      for (const { address } of cluster.nodes) cluster.world.network.proxies.add(address);
      kill(cluster, leader, others);
    });
    expect(median).toBeLessThan(100);
  });

  it.each([10, 60, 300])(
    'changes leader at most once when its proxy is down for %i ms',
    async (ms) => {
      const ledTerms = new Set<number>();
      // The invariants check that no acknowledged write is lost.
      const { violation } = await runSimulation({
        seed: 1,
        durationMs: FAULT_AT_MS + WATCH_MS,
        faults: [],
        profile: { ...DEFAULTS, realTransport },
        traceLines: 0,
        script(cluster) {
          const { scheduler, network } = cluster.world;
          const poll = (): void => {
            const term = cluster.newestLeader()?.raft?.currentTerm();
            if (term !== undefined) ledTerms.add(term);
          };
          for (let at = 0; at < WATCH_MS; at += 5) scheduler.schedule(FAULT_AT_MS + at, poll);
          scheduler.schedule(FAULT_AT_MS, () => {
            const address = cluster.newestLeader()?.address ?? '';
            network.proxies.restart(address);
            network.reset(address, true);
            scheduler.schedule(ms, () => network.heal());
          });
        },
      });
      expect(violation).toBeNull();
      expect([1, 2]).toContain(ledTerms.size);
    },
  );

  it('is no slower than a normal election if the first candidate lacks entries', async () => {
    const median = await medianOf({ realTransport }, (cluster, leader, others) => {
      const { network, scheduler } = cluster.world;
      network.cut(leader.address, others[0]?.address ?? '');
      scheduler.schedule(60, () => {
        network.heal();
        kill(cluster, leader, others);
      });
    });
    expect(median).toBeLessThan(2.5 * HEARTBEAT_TIMEOUT_MS);
  });

  it('waits for the heartbeat timeout if the leader loses power', async () => {
    const times = await measureAgainstBaseline({ realTransport }, (cluster, leader) =>
      cluster.crash(leader, 'power-loss', WATCH_MS),
    );
    expect(Math.min(...times)).toBeGreaterThan(0.8 * HEARTBEAT_TIMEOUT_MS);
  });

  it("waits for the heartbeat timeout if a silent process takes over the leader's port", async () => {
    const times = await measureAgainstBaseline({ realTransport }, (cluster, leader) => {
      const { network } = cluster.world;
      cluster.crash(leader, 'kill', WATCH_MS);
      const process = new SimProcess(cluster.world.scheduler, 'other');
      const other = { process, address: leader.address, receive() {} };
      network.listen(leader.address, { ...other, connected() {} });
    });
    expect(Math.min(...times)).toBeGreaterThan(0.8 * HEARTBEAT_TIMEOUT_MS);
  });

  it("elects a new leader within 100 ms of a proxy closing the old leader's connections", async () => {
    const median = await medianOf({ realTransport }, (cluster, leader, others) => {
      // Until the proxy closes the connections, the leader looks paused to its followers.
      leader.process?.pause();
      cluster.world.scheduler.schedule(PROXY_MS, () => kill(cluster, leader, others));
    });
    expect(median).toBeGreaterThan(PROXY_MS);
    expect(median).toBeLessThan(PROXY_MS + 100);
  });

  it('keeps a leader whose connections were merely reset', async () => {
    const reset: InjectFault = ({ world }, { address }) => void world.network.reset(address);
    expect(await measureFailovers(SEEDS, { realTransport }, reset)).toEqual(
      new Array(SEEDS).fill(NEVER),
    );
  });

  it('keeps a leader that refuses inbound connections but can still dial out', async () => {
    const refuseWhileWatched: InjectFault = (cluster, leader, others) => {
      const { network, scheduler } = cluster.world;
      const endpoint = network.endpointAt(leader.address);
      closeListener(cluster, leader, others);
      scheduler.schedule(WATCH_MS, () => endpoint && network.listen(leader.address, endpoint));
    };
    expect(await measureFailovers(SEEDS, { realTransport }, refuseWhileWatched)).toEqual(
      new Array(SEEDS).fill(NEVER),
    );
  });

  it('replaces a leader that flaps five times a second at most once per ten timeouts', async () => {
    let firstTerm = 0;
    const { violation, newestTerm } = await runSimulation({
      seed: 1,
      durationMs: FAULT_AT_MS + 12 * HEARTBEAT_TIMEOUT_MS,
      faults: [],
      profile: { ...DEFAULTS, realTransport },
      traceLines: 0,
      script(cluster) {
        const { scheduler, network } = cluster.world;
        const flap = (): void => {
          const leader = cluster.newestLeader();
          firstTerm ||= leader?.raft?.currentTerm() ?? 0;
          const endpoint = network.endpointAt(leader?.address ?? '');
          if (leader === undefined || endpoint === undefined) return;
          closeListener(cluster, leader, []);
          endpoint.process.pause();
          scheduler.schedule(80, () => {
            endpoint.process.resume();
            network.listen(leader.address, endpoint);
          });
        };
        for (let i = 0; i < 60; i += 1) scheduler.schedule(FAULT_AT_MS + 200 * i, flap);
      },
    });
    expect(violation).toBeNull();
    expect(firstTerm).toBeGreaterThan(0);
    expect([1, 2]).toContain(newestTerm - firstTerm);
  });
});

it('does not delay failover when a follower lacks dead leader detection', async () => {
  expect(await medianOf({ oldNodes: true }, kill)).toBeLessThan(2 * HEARTBEAT_TIMEOUT_MS);
});
