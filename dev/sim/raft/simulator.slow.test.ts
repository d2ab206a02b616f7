import { describe, expect, it } from 'vitest';
import { NODE_LIMITS } from '../../../raft/runtime/shared/node-limits.ts';
import { RaftState } from '../../../raft/state.ts';
import type { SimNode } from '../../../testing/sim/world/sim-node.ts';
import type { SupervisedCluster } from '../../../testing/sim/world/supervised-cluster.ts';
import { shrink } from '../shrink.ts';
import { DISK_STALLS } from './scripts/targeted-profiles.ts';
import { runSimulation } from './simulator.ts';

/** Three nodes under a steady write load. */
const STEADY = { nodes: 3, memberChanges: false, proposalsPerSecond: 100, workEveryMs: 9_000 };

describe('simulator determinism', () => {
  it('reproduces a run byte for byte from its seed', async () => {
    for (const seed of [1, 2, 3]) {
      const first = await runSimulation({ seed });
      const second = await runSimulation({ seed });
      expect(second).toEqual(first);
    }
  });

  it('produces the same run with tracing disabled', async () => {
    const { trace, traceHash, ...written } = await runSimulation({ seed: 6 });
    expect(trace.length).toBeGreaterThan(0);
    expect(await runSimulation({ seed: 6, traceLines: 0 })).toMatchObject(written);
    expect(traceHash).not.toBe((await runSimulation({ seed: 6, traceLines: 0 })).traceHash);
  });

  it('produces different runs for different seeds', async () => {
    const hashes = new Set<string>();
    for (const seed of [1, 2, 3]) hashes.add((await runSimulation({ seed })).traceHash);
    expect(hashes.size).toBe(3);
  });
});

describe('the steady write workload', () => {
  it('catches up on missed proposals after an outage', async () => {
    const result = await runSimulation({
      seed: 2,
      nodes: 5,
      durationMs: 4000,
      faults: [],
      profile: {
        proposalsPerSecond: 100,
        workEveryMs: 4000,
        memberChanges: false,
        limits: NODE_LIMITS,
      },
      traceLines: 0,
      script: (cluster) => {
        cluster.world.scheduler.schedule(1000, () => {
          for (const node of cluster.nodes) cluster.crash(node, 'kill', 500);
        });
      },
    });
    expect(result.violation).toBeNull();
    expect(result.loadedMs).toBe(4000);
    expect(result.proposed).toBeGreaterThan(380);
    expect(result.proposed).toBeLessThan(420);
    expect(result.acknowledged).toBeGreaterThan(200);
  });
});

describe('a disk that hangs', () => {
  it('stops its node after the timeout while the others continue', async () => {
    const result = await runSimulation({
      seed: 1,
      durationMs: 70_000,
      faults: [],
      profile: DISK_STALLS,
      traceLines: 100_000,
      script: (cluster, random) => {
        cluster.world.scheduler.schedule(8000, () => {
          const leader = cluster.someLeader(random);
          if (leader !== undefined) leader.disk.nextFault = 'hang';
        });
      },
    });
    expect(result.violation).toBeNull();
    const happened = (what: string): number => result.trace.findIndex((l) => l.includes(what));
    expect(happened('timed out after')).toBeGreaterThan(0);
    expect(result.newestTerm).toBeGreaterThan(2);
  });
});

describe('a pause longer than the leader lease', () => {
  /** Returns the leader's terms before and well after each of three pauses. */
  async function termsOf(seed: number, shouldPause: (node: SimNode) => boolean) {
    const terms: number[] = [];
    const result = await runSimulation({
      seed,
      durationMs: 3_000,
      faults: [],
      profile: { ...STEADY, heartbeatTimeoutMs: 250, leaseTimeoutMs: 125 },
      traceLines: 0,
      script: ({ nodes, world: { scheduler } }) => {
        const recordTerm = (): void => {
          const leader = nodes.find(({ raft }) => raft?.state() === RaftState.Leader);
          terms.push(leader?.raft?.currentTerm() ?? 0);
        };
        const stop = (): void => {
          recordTerm();
          const processes = nodes.filter(shouldPause).map(({ process }) => process);
          for (const process of processes) process?.pause();
          scheduler.schedule(150, () => {
            for (const process of processes) process?.resume();
          });
          scheduler.schedule(500, recordTerm);
        };
        for (const atMs of [1000, 1600, 2200]) scheduler.schedule(atMs, stop);
      },
    });
    expect(result.violation).toBeNull();
    expect(terms).toHaveLength(6);
    return new Set(terms);
  }

  it.each([
    ['the leader', ({ raft }: SimNode) => raft?.state() === RaftState.Leader],
    ['every node', () => true],
  ] as const)(
    'keeps the leader if %s resumes before any follower times out',
    async (_, shouldPause) => {
      for (const seed of [1, 2]) {
        const terms = await termsOf(seed, shouldPause);
        expect(terms.size).toBe(1);
        expect(terms).not.toContain(0);
      }
    },
  );
});

describe('shrink', () => {
  it('reduces a failing run to the faults it needs', async () => {
    const options = {
      seed: 5,
      faults: ['kill', 'pause'],
      script: ({ world }: SupervisedCluster) => {
        world.scheduler.schedule(1000, () => world.checker.violated('a rule', 'is broken'));
      },
    } as const;
    const shrunk = await shrink(options, runSimulation);
    expect(shrunk?.options.faultNumbers).toEqual([]);
    expect(shrunk?.result.violation?.invariant).toBe('a rule');
    expect(await shrink({ seed: 5, faults: [], durationMs: 100 }, runSimulation)).toBeNull();
  });
});

it('fails a run that violates a timing invariant', async () => {
  const { violation } = await runSimulation({
    seed: 1,
    faults: [],
    traceLines: 0,
    script: ({ nodes: [node = expect.fail('no node')], world: { checker, scheduler } }) => {
      const question = { number: 0, kind: 'apply', node, timeoutMs: 10 };
      scheduler.schedule(500, () => checker.asked(question));
      scheduler.schedule(1500, () => checker.completed(question, 'ERR_ENQUEUE_TIMEOUT'));
    },
  });
  expect(violation?.invariant).toBe('timeouts-enforced');
});
