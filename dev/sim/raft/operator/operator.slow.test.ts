import { expect, it } from 'vitest';
import { describeFailure, runSimulation } from '../simulator.ts';
import { migratedRun, migratingRun, operatorRun, rolloutRun } from './operator-runs.ts';

/** Trace lines that show a procedure, or a fault that is aimed at one. */
const EXPECTED = [
  /operator requests add-voter n/,
  /operator requests add-voter twice/,
  /operator starts a duplicate/,
  /operator requests unchecked add-voter n\S+,n\d/,
  /operator evicts/,
  /operator loses the disk of voter/,
  /n\d-\d+ +is up/,
  /gets an empty disk/,
  /operator restores a backup/,
  /operator recovers the cluster/,
  /after readmission of/,
  /after replay of/,
];

/** Has room for a former member, and spends its time on procedures instead of writes. */
const CHEAP_CLUSTER = {
  nodes: 3,
  spares: 1,
  workEveryMs: 500,
  segmentBytes: 0,
  realTransport: false,
  restoreMs: 0,
};

it('reaches every kind of history without a violation', async () => {
  let missing = EXPECTED;
  for (let seed = 1; seed <= 30 && missing.length > 0; seed += 1) {
    const result = await runSimulation({ ...operatorRun(seed), traceLines: 100_000 });
    expect(result.violation, describeFailure(result)).toBeNull();
    missing = missing.filter((pattern) => !result.trace.some((line) => pattern.test(line)));
  }
  expect(missing).toEqual([]);
});

it('maintains a cluster that starts without a cluster ID', async () => {
  for (let seed = 1; seed <= 5; seed += 1) {
    const result = await runSimulation(migratedRun(seed));
    expect(result.violation, describeFailure(result)).toBeNull();
  }
});

it('agrees on one cluster ID after its servers have switched between Go and two releases', async () => {
  for (let seed = 1; seed <= 10; seed += 1) {
    const result = await runSimulation(migratingRun(seed));
    expect(result.violation, describeFailure(result)).toBeNull();
  }
});

it.each([
  { by: 'entries', snapshotThreshold: 1_000_000, trailingLogs: 1_000_000 },
  { by: 'snapshot', snapshotThreshold: 1, trailingLogs: 0 },
])('empties one voter after another, and each catches up by $by', async ({ by, ...settings }) => {
  const run = rolloutRun(1);
  const profile = {
    ...run.profile,
    ...CHEAP_CLUSTER,
    ...settings,
    spares: 0,
    snapshotIntervalMs: 100,
  };
  const result = await runSimulation({ ...run, faults: [], profile, traceLines: 100_000 });
  expect(result.violation, describeFailure(result)).toBeNull();
  const count = (text: string) => result.trace.filter((line) => line.includes(text)).length;
  expect(count('the operator rolls out')).toBeGreaterThan(2);
  expect(count('sends snapshot-reply') > 0).toBe(by === 'snapshot');
});

it('reports lost writes if emptied Go servers keep their IDs, and none without Go servers', async () => {
  for (let seed = 1; seed <= 200; seed += 1) {
    const run = operatorRun(seed);
    const profile = { ...run.profile, ...CHEAP_CLUSTER, oldNodes: true };
    const options = { ...run, faults: [], durationMs: 10_000, profile };
    const { violation } = await runSimulation({ ...options, reusesIDs: 'always', traceLines: 0 });
    // This invariant fails when a server is elected without a committed entry.
    if (violation?.invariant !== 'leader-completeness') continue;
    const result = await runSimulation({
      ...options,
      profile: { ...profile, oldNodes: false },
      reusesIDs: 'if-known',
    });
    expect(result.violation, describeFailure(result)).toBeNull();
    return;
  }
  expect.unreachable('no run lost a write');
});
