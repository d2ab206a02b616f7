import { describe, expect, it } from 'vitest';
import { LIMITS } from '../../../raft/runtime/limits.ts';
import { RaftState } from '../../../raft/state.ts';
import type { SimCluster } from '../../../testing/sim/world/cluster.ts';
import type { SimNode } from '../../../testing/sim/world/sim-node.ts';
import { gapsOf } from './coverage.ts';
import type { SimulationOptions } from './run-options.ts';
import { shrink, testLine } from './shrink.ts';
import { describeFailure, runCleanly, runSimulation } from './simulator.ts';

const SEEDS = 1000;
const SEEDS_PER_TEST = 100;
/** Less than what a hunt gives a seed: many short runs find more than a few long ones. */
const CHAOS_MS = 600;
/** Three nodes of which nobody wants anything odd. */
const STEADY = { nodes: 3, memberChanges: false, proposalsPerSecond: 100, workEveryMs: 9_000 };

/** Fixes the default duration, so that a seed stays an ordinary run when narrow ones are added. */
const ORDINARY = { durationMs: 2000 };

describe('a simulated cluster under every fault', () => {
  for (let first = 1; first <= SEEDS; first += SEEDS_PER_TEST) {
    const last = first + SEEDS_PER_TEST - 1;
    it(`keeps every rule with seeds ${first} to ${last}`, async () => {
      let acknowledged = 0;
      for (let seed = first; seed <= last; seed += 1) {
        const options = { seed, durationMs: CHAOS_MS };
        const result = await runSimulation({ ...options, traceLines: 0 });
        if (result.violation !== null)
          throw new Error(describeFailure(await runSimulation(options)));
        acknowledged += result.acknowledged;
      }
      // A cluster that does nothing breaks no rule either.
      expect(acknowledged).toBeGreaterThan(SEEDS_PER_TEST * 5);
    });
  }
});

describe('a cluster whose first leaders die, or are cut off', () => {
  it.each([false, true])('has one ID, and writes go on; with old nodes: %s', async (oldNodes) => {
    for (let seed = 1; seed <= 50; seed += 1) {
      await runCleanly({
        seed,
        durationMs: 500,
        faults: ['kill', 'power-loss', 'blackout', 'isolate', 'split', 'stranger'],
        faultEveryMs: 50,
        profile: { oldNodes, neighbours: 0, snapshotThreshold: 1, trailingLogs: 0 },
      });
    }
  });
});

describe('a seed', () => {
  it('gives the same run, byte for byte, every time', async () => {
    for (const seed of [1, 2, 3, 4, 5]) {
      const [first, second] = [await runSimulation({ seed }), await runSimulation({ seed })];
      expect(second).toEqual(first);
    }
  });

  it('goes the same way when nobody writes it down', async () => {
    const { trace, traceHash, ...written } = await runSimulation({ seed: 6 });
    expect(trace.length).toBeGreaterThan(0);
    expect(await runSimulation({ seed: 6, traceLines: 0 })).toMatchObject(written);
    expect(traceHash).not.toBe((await runSimulation({ seed: 6, traceLines: 0 })).traceHash);
  });

  it('gives another run than the next seed', async () => {
    const hashes = new Set<string>();
    for (const seed of [1, 2, 3, 4, 5]) hashes.add((await runSimulation({ seed })).traceHash);
    expect(hashes.size).toBe(5);
  });
});

describe('clients that follow the leader', () => {
  it('bring what they owe after an outage', async () => {
    const result = await runSimulation({
      seed: 2,
      nodes: 5,
      durationMs: 4000,
      faults: [],
      profile: {
        proposalsPerSecond: 100,
        workEveryMs: 4000,
        memberChanges: false,
        limits: LIMITS,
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
  it('ends its node after the limit, and the others go on', async () => {
    const result = await runSimulation({
      seed: 1,
      durationMs: 13_000,
      faults: [],
      profile: { nodes: 3, memberChanges: false, workEveryMs: 60 },
      traceLines: 100_000,
      script: (cluster, random) => {
        cluster.world.scheduler.schedule(500, () => {
          const leader = cluster.someLeader(random);
          if (leader !== undefined) leader.disk.nextFault = 'hang';
        });
      },
    });
    expect(result.violation).toBeNull();
    const happened = (what: string): number => result.trace.findIndex((l) => l.includes(what));
    expect(happened('has not been answered for')).toBeGreaterThan(0);
    expect(result.newestTerm).toBeGreaterThan(2);
  });
});

describe('a stop that is longer than a lease', () => {
  /** The terms of the leaders before three stops and long after each of them. */
  async function termsOf(seed: number, isStopped: (node: SimNode) => boolean) {
    const terms: number[] = [];
    const result = await runSimulation({
      seed,
      durationMs: 3_000,
      faults: [],
      profile: { ...STEADY, heartbeatTimeoutMs: 250, leaseTimeoutMs: 125 },
      traceLines: 0,
      script: ({ nodes, world: { scheduler } }) => {
        const look = (): void => {
          const leader = nodes.find(({ raft }) => raft?.state() === RaftState.Leader);
          terms.push(leader?.raft?.currentTerm() ?? 0);
        };
        const stop = (): void => {
          look();
          const processes = nodes.filter(isStopped).map(({ process }) => process);
          for (const process of processes) process?.pause();
          scheduler.schedule(150, () => {
            for (const process of processes) process?.resume();
          });
          scheduler.schedule(500, look);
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
    ['everybody', () => true],
  ] as const)('of %s ends no leadership that no follower has given up', async (_, isStopped) => {
    for (const seed of [1, 2, 3, 4, 5]) {
      const terms = await termsOf(seed, isStopped);
      expect(terms.size).toBe(1);
      expect(terms).not.toContain(0);
    }
  });
});

describe('a seed that found a bug', () => {
  // They were found on a network of whole messages, before faults waited for anything.
  const again = (options: SimulationOptions) =>
    runCleanly({
      ...options,
      profile: { realTransport: false, aimedFaults: 0, ...options.profile },
    });

  it('keeps a leader up that restores for a user while its disk is slow', () =>
    again({
      seed: 102,
      faults: ['slow-link', 'stalled-link', 'slow-disk', 'isolate', 'reordering'],
    }));

  it('never sends a snapshot that the disk has damaged since it was opened', () =>
    again({ seed: 1876478709, strikes: [2, 3, 4, 6, 10, 11, 12, 16, 17, 19] }));

  it('believes no commit index that stems from a restore which had to give way', () =>
    again({
      seed: 151413657,
      strikes: [1, 2, 3, 9, 10, 11, 12, 13, 14, 28, 29, 32, 36, 37, 38, 39, 40],
    }));

  it('takes no snapshot for kept that was withdrawn', () => again({ seed: 414692991 }));

  it('turns no bit that nobody is told of', () =>
    again({ seed: 2100312902, strikes: [6, 7, 9, 10, 12, 13, 17, 18] }));

  it('counts no snapshot as kept whose name a sync further up has left out', () =>
    again({ seed: 2028040703, strikes: [3, 5] }));

  it('says at once that it leads no more, however slow its disk is', () =>
    again({
      seed: 1765937980,
      nodes: 5,
      durationMs: 20_000,
      strikes: [4, 8],
      profile: { proposalsPerSecond: 130, workEveryMs: 200 },
    }));

  it('elects a leader although removed servers keep starting elections', () =>
    again({ seed: 1172104940, strikes: [1, 2, 3, 6, 10, 11, 12] }));

  it('reads on when several requests at once have made room in the inbox', () =>
    runCleanly({ seed: 1234552583, strikes: [4, 5] }));

  it('keeps a log whose directory was made by a process that was killed before its sync', () =>
    runCleanly({ seed: 1336346612, strikes: [1, 17, 20] }));

  it('refuses the metadata of a snapshot whose checksum is damaged, too', () =>
    runCleanly({ seed: 733122740, strikes: [5, 7, 8, 9, 16] }));

  it('goes on with a follower that installs each snapshot after its request has timed out', () =>
    runCleanly({ seed: 1332843118, strikes: [1, 5, 7, 9, 10, 12] }));

  it('shows no commit index of entries that were never written when a server stops', () =>
    runCleanly({ seed: 390956096, strikes: [2, 3, 4] }));

  it('commits again after restores were interrupted on two of four servers', () =>
    runCleanly({ seed: 260615821, strikes: [1, 3, 4, 5, 6, 8, 17, 24] }));
});

it('a follower gets entries at once when a late snapshot has replaced its longer log', () =>
  runCleanly({ seed: 1953686820, strikes: [] }));

it('a node applies nothing after it has failed to keep a snapshot that it restored', () => {
  const strikes = [2, 4, 7, 8, 11, 17, 18, 20, 21, 22, 43, 44, 47, 49, 50, 65, 66, 82];
  return runCleanly({ seed: 1607879541, strikes });
});

describe('a seed on which an invariant was wrong', () => {
  it('lets a leader look for its target at the address by which that names itself', () =>
    runCleanly({ seed: 1036754513, strikes: [1, 5, 6, 7, 9, 12] }));

  it('wipes no disk during the shutdown', () => runCleanly({ seed: 1695740257, strikes: [] }));

  it('lets a follower dial its leader at the address by which that names itself', () =>
    runCleanly({ seed: 1726590737, strikes: [3, 6, 11, 12, 15, 16, 19, 20, 21] }));

  it('lets a removed leader shut down although it is added again', () =>
    runCleanly({ seed: 1140232056, ...ORDINARY, strikes: [1, 2, 3] }));

  it('does not add to a backlog faster than a slow cluster commits it', () =>
    runCleanly({ seed: 1773663909, strikes: [] }));

  it('puts no disk back while a reply of it may still commit an entry', () =>
    runCleanly({ seed: 1661749462, strikes: [] }));

  it('forgets a snapshot that was removed after another one had synced its name', () =>
    runCleanly({ seed: 26399109, strikes: [2, 5, 13] }));

  it('lets a leader that restores wait until its state machine has applied a backlog', () =>
    runCleanly({ seed: 1495021658, strikes: [] }));

  it('counts by any of three configurations that a slow leader writes at once', () =>
    runCleanly({ seed: 1274127903, ...ORDINARY, strikes: [1] }));

  it('lets entries wait in memory behind a slow write to a separate stable store', () =>
    runCleanly({
      seed: 1007,
      nodes: 5,
      durationMs: 20_000,
      profile: { workEveryMs: 200, proposalsPerSecond: 130 },
      traceLines: 0,
    }));

  it('lets an older leader replace a committed entry on a server outside of the quorum', () =>
    runCleanly({
      seed: 2031987345,
      ...ORDINARY,
      strikes: [1, 3, 4, 5, 6, 9, 10, 15, 18, 20, 21, 25, 30, 31, 32, 40, 41, 45],
    }));

  it('has no limit so small that a heartbeat waits as a large request', () =>
    runCleanly({ seed: 34326066, strikes: [] }));

  it('lets a server whose disk has failed count on what was never written', () =>
    runCleanly({ seed: 22, strikes: [2, 3, 6] }));

  it('counts by a configuration that only the memory of a slow leader has', () =>
    runCleanly({ seed: 56, strikes: [2, 5, 7], profile: { realTransport: false } }));

  it('waits for a leader that may send 300 entries only one by one', () =>
    runCleanly({ seed: 968880104, strikes: [3, 4, 15, 22] }));

  it('lets a slow state machine apply what it has before it gives its state', async () => {
    await runCleanly({ seed: 597579080, strikes: [] });
    await runCleanly({ seed: 761912984, strikes: [] });
  });

  it('asks nothing of a node that stops because it could not cut its log', () =>
    runCleanly({ seed: 1837443333, ...ORDINARY, strikes: [3, 5, 11] }));

  it('holds back no message after the faults have ended', () =>
    runCleanly({
      seed: 154751929,
      ...ORDINARY,
      strikes: [1, 9, 12, 14, 16, 19, 21, 26, 40, 42, 46, 48, 50],
    }));

  it('lets a leader transfer to a server that has lost its disk since it replied', () =>
    runCleanly({ seed: 278448711, strikes: [] }));

  it('lets a server wait for a snapshot that holds a restore of no quorum again', () =>
    runCleanly({ seed: 1005363610, strikes: [] }));

  it('expects no write while two of three hold restores of no quorum', () =>
    runCleanly({ seed: 475240633, strikes: [] }));

  it('repeats no pre-vote whose campaign has ended', () =>
    runCleanly({ seed: 854805722, strikes: [1, 2, 6, 7, 9, 11] }));

  it('repeats no pre-vote after its server has lost its vote', () =>
    runCleanly({ seed: 843709504, strikes: [1, 3] }));

  it('lets a server give its pre-vote when its leader has ended, though its disk is slow', () =>
    runCleanly({ seed: 1125881733, strikes: [1, 2, 3, 4] }));

  it('knows where the second restore of a leader that is cut off stands', () =>
    runCleanly({ seed: 1815700208, strikes: [] }));

  it('does not count a delayed snapshot that is older than the installed one', () =>
    runCleanly({ seed: 1818147058, strikes: [1, 3, 6, 7, 9, 14, 15, 17, 20, 21, 22] }));

  it('expects no server to reject a foreign request that has no cluster ID', () =>
    runCleanly({ seed: 390956385, strikes: [5] }));

  it('remembers that a disk was erased when its server starts twice', () =>
    runCleanly({ seed: 145512479, strikes: [] }));

  it('lets a request that waited for the start of a server change its members', async () => {
    await runCleanly({ seed: 1327596601, strikes: [1, 4, 8, 11, 12, 15, 24, 26, 28, 29] });
    await runCleanly({ seed: 1235645784, strikes: [5, 11, 13, 16, 17] });
  });
});

describe('a failure', () => {
  it('is brought down to the faults that it needs, and to a line for a test', async () => {
    const options = {
      seed: 5,
      faults: ['kill', 'pause'],
      script: ({ world }: SimCluster) => {
        world.scheduler.schedule(1000, () => world.checker.violated('a rule', 'is broken'));
      },
    } as const;
    const shrunk = await shrink(options);
    expect(shrunk?.options.strikes).toEqual([]);
    expect(shrunk?.result.violation?.invariant).toBe('a rule');
    expect(await shrink({ seed: 5, faults: [], durationMs: 100 })).toBeNull();
    expect(testLine({ seed: 5, strikes: [2, 7] }, 'a rule')).toBe(
      "it('keeps a rule with seed 5', () => runCleanly({seed: 5, strikes: [2, 7]}));",
    );
    const loaded = { seed: 5, durationMs: 9000, strikes: [2], profile: { workEveryMs: 20 } };
    expect(testLine(loaded, 'a rule')).toContain(
      '({seed: 5, durationMs: 9000, strikes: [2], profile: {workEveryMs: 20}})',
    );
  });
});

describe('what a hunt has reached', () => {
  it('names the faults and changes of role that it has not', async () => {
    const gaps = gapsOf([await runSimulation({ seed: 1, nodes: 3, faults: ['kill'] })]);
    expect(gaps).toContain('hang');
    expect(gaps).not.toContain('kill');
    expect(gaps).not.toContain('Candidate to Leader');
  });
});

describe('runSimulation refuses by name', () => {
  it.each<[object, string]>([
    [{ seed: 0.5 }, 'seed must be a whole number, got 0.5'],
    [{ nodes: 8 }, 'nodes must be a whole number from 1 to 7, got 8'],
    [{ faults: ['fire'] }, "faults must be an array of 'kill', "],
    [{ script: 'kill' }, 'script must be a function, got '],
    [{ duration: 5 }, 'duration is no option: expected seed, nodes, durationMs, '],
    [{ profile: { nodez: 3 } }, 'profile.nodez is no option: expected nodes, spares, '],
    [
      { profile: { nodes: 'three' } },
      'profile.nodes must be a whole number from 1 to 7, got "three"',
    ],
  ])('%o', async (options, message) => {
    const run = runSimulation(Object.assign({ seed: 1 }, options));
    await expect(run).rejects.toMatchObject({ code: 'ERR_INVALID_ARGUMENT' });
    await expect(run).rejects.toThrow(message);
  });
});
