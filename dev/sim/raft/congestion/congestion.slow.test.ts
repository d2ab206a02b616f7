import { expect, it } from 'vitest';
import type { SupervisedCluster } from '../../../../testing/sim/world/supervised-cluster.ts';
import { describeFailure, runSimulation } from '../simulator.ts';
import { congestedRun } from './congested-runs.ts';
import type { CongestionPlan } from './congestion.ts';

const TRANSFER = { commands: 1, bytesPerMs: 20, transferMs: 10_000 };

it.each<Partial<CongestionPlan>>([
  { follower: 'needs-snapshot', fault: 'silent-connection' },
  { follower: 'needs-snapshot', fault: 'flapping-link' },
  { follower: 'needs-log', fault: 'leader-loss' },
  { follower: 'stalled-fsm', fault: 'leader-loss', commands: 150 },
])('recovers from $fault with the follower state $follower', async (plan) => {
  const result = await runSimulation(congestedRun(1, { ...TRANSFER, ...plan }));
  expect(result.violation, describeFailure(result)).toBeNull();
  expect(result.loadedMs).toBeGreaterThan(TRANSFER.transferMs);
});

/** Blocks large writes on every link from the moment that the uplinks are limited. */
function blockLargeWrites({ nodes, world: { network } }: SupervisedCluster): void {
  const setBandwidth = network.setBandwidth.bind(network);
  network.setBandwidth = (from, bytesPerMs) => {
    setBandwidth(from, bytesPerMs);
    for (const { address } of nodes) network.holdLarge(from, address);
  };
}

it.each([
  ['current', 'writes did not resume'],
  ['needs-log', 'did not catch up'],
] as const)('reports a transfer that fails on new connections too (%s)', async (follower, text) => {
  const plan = { commands: 1, bytesPerMs: 100, transferMs: 2000, follower };
  const run = congestedRun(1, { ...plan, fault: 'silent-connection' });
  const { violation } = await runSimulation({
    ...run,
    traceLines: 0,
    script(cluster, random) {
      blockLargeWrites(cluster);
      run.script?.(cluster, random);
    },
  });
  expect(violation?.message).toContain(text);
});

it('reports a follower that stays behind after the exemption for the last byte', async () => {
  const plan = { ...TRANSFER, follower: 'needs-snapshot', fault: 'silent-connection' } as const;
  const run = congestedRun(1, plan);
  const profile = { ...run.profile, restoreMs: 1_000_000 };
  const { violation, exemptions } = await runSimulation({ ...run, profile, traceLines: 0 });
  expect(exemptions.describe()).toContain('silent-after-last-byte');
  expect(violation?.message).toContain('did not catch up');
});
