import { expect, it } from 'vitest';
import { SEED } from '../../../fixtures/tier.ts';
import { describeFailure, runSimulation } from '../simulator.ts';
import { promoteAfterLoss } from './membership.ts';
import { restoreOnMinority, restoreThenIsolateTwoLeaders } from './restores.ts';
import { PROMOTIONS, RESTORES_ONLY, TRANSFERS } from './targeted-profiles.ts';
import {
  blockingRestore,
  distantServers,
  gapsInLogs,
  interruptedRestore,
  longConflicts,
  remoteStores,
  retriedRestores,
  STALLS,
  stalledDisks,
  unannouncedRestore,
  uncheckedJoins,
  varied,
} from './targeted-runs.ts';
import { muteTransferTarget } from './transfers.ts';

const GO_SINKS = { nodes: 3, readableSinks: false };

it.each([
  ['keeps its leader on a high-latency network', distantServers],
  ['reports no stall on a store that reads entries one by one', remoteStores],
  ['repairs a long conflict quickly, and without a needless snapshot', longConflicts],
  ['replicates none of the stale entries before a gap', gapsInLogs],
  ['stays safe while a sole voter adds voters unchecked', uncheckedJoins],
  ['completes a blocking restore without an election', blockingRestore],
  ['completes a blocking restore of durable FSMs', { ...blockingRestore, durableShare: 1 }],
  [
    'completes a blocking restore that takes most of the grace period',
    { ...varied(blockingRestore, { restoreMs: 500 }), durableShare: 1 },
  ],
  ['completes a blocking restore that one follower does not know about', unannouncedRestore],
  ['agrees on the outcome of a restore whose leader fails', interruptedRestore],
  ['recovers when interrupted restores are retried', retriedRestores],
  ['completes a blocking restore with unreadable sinks', varied(blockingRestore, GO_SINKS)],
  [
    'lets only the failed leader diverge with unreadable sinks',
    varied(interruptedRestore, GO_SINKS),
  ],
])('%s', async (_, run) => {
  for (let seed = SEED; seed < SEED + 3; seed += 1) {
    const result = await runSimulation({ ...run, seed });
    expect(result.violation, describeFailure(result)).toBeNull();
    expect(result.committed).toBeGreaterThan(1);
  }
});

it.each(STALLS)('recovers when the disk of $target stalls for $durationMs ms', async (stall) => {
  const result = await runSimulation({ ...stalledDisks(stall), seed: SEED });
  expect(result.violation, describeFailure(result)).toBeNull();
});

// Each script is still waiting for its cue when the shortened fault phase ends.
it.each([
  ['a restore', restoreThenIsolateTwoLeaders, RESTORES_ONLY, 501],
  ['a restore on a minority', restoreOnMinority, { ...RESTORES_ONLY, nodes: 5 }, 601],
  ['a promotion', promoteAfterLoss, PROMOTIONS, 799],
  ['a leadership transfer', muteTransferTarget, TRANSFERS, 1500.001],
])('cuts no link if %s happens after the faults have ended', async (_, script, profile, endMs) => {
  const cutsAtMs: number[] = [];
  const result = await runSimulation({
    seed: 1,
    durationMs: endMs,
    faults: [],
    profile: { ...profile, realTransport: false },
    script(cluster, random) {
      const { network, scheduler } = cluster.world;
      const cut = network.cut.bind(network);
      network.cut = (from, to) => {
        cutsAtMs.push(scheduler.nowMs);
        cut(from, to);
      };
      script(cluster, random);
    },
  });
  expect(cutsAtMs.filter((atMs) => atMs > endMs)).toEqual([]);
  expect(result.violation, describeFailure(result)).toBeNull();
});
