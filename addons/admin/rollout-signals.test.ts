/** Checks the signals that a rollout may wait for, after every event of a cluster on virtual time. */
import { describe, expect, it } from 'vitest';
import { TestCluster, TestNode } from '../../dev/fixtures/runtime.ts';
import { bootstrapCluster, Configuration, silentLogger } from '../../index.ts';
import { utf8 } from '../../internal/bytes.ts';
import { newAutopilot, serverStats } from '../autopilot/index.ts';
import { diagnoseCluster } from './diagnosis/diagnose.ts';
import type { Diagnosis } from './diagnosis/diagnosis-types.ts';
import { EMPTY_STATUS } from './empty-status.ts';
import { GAUGES } from './signals/gauges.ts';

/** No lag is reported, as when a server has lost its data within the last progress window. */
const PROGRESS = { commitWaitMs: 0, isCommitting: true, lagging: [], diskFullInMs: null };
const SILENCE_MS = 100;

function diagnose(running: readonly TestNode[]): Diagnosis {
  const servers = running.map(({ id, address, raft }) => {
    const status = { ...EMPTY_STATUS, ...raft.status() };
    return { id, address, via: '', response: { kind: 'status', status } as const };
  });
  const healthy = { ...PROGRESS, unreachable: [], replica: null };
  const healthChecks = new Map(running.map(({ id }) => [id, healthy]));
  return diagnoseCluster({ timeMs: 0, identity: EMPTY_STATUS, servers, healthChecks });
}

function bootstrap(node: TestNode, voters: readonly TestNode[]): Promise<void> {
  const { config, logs, store, snaps, transport } = node;
  const members = new Configuration(voters.map(({ id, address }) => ({ id, address })));
  return bootstrapCluster(config, logs, store, snaps, transport, members);
}

function startAutopilot({ nodes }: TestCluster, { raft, clock }: TestNode) {
  const autopilot = newAutopilot(
    raft,
    {
      autopilotConfig: () => ({ lastContactThreshold: SILENCE_MS }),
      knownServers: () =>
        new Map(nodes.map(({ id, address }) => [id, { id, address, nodeStatus: 'alive' }])),
      fetchServerStats({ id }) {
        const node = nodes.find((one) => one.id === id);
        if (node === undefined) throw new Error(`${id} is unknown`);
        return serverStats(node.raft, node.clock);
      },
      removeFailedServer: () => {},
    },
    { clock, logger: silentLogger, updateInterval: 2 },
  );
  autopilot.start();
  return autopilot;
}

it.each([
  ['the log', false],
  ['the log', true],
  ['a snapshot', false],
  ['a snapshot', true],
])(
  'reports an emptied voter that catches up from %s only once it counts (bootstraps: %s)',
  async (source, bootstraps) => {
    const cluster = await new TestCluster().start(3, () => ({ config: { trailingLogs: 1 } }));
    const { time, nodes } = cluster;
    const a = await cluster.leader();
    const [old, c] = nodes.filter((node) => node !== a);
    if (old === undefined || c === undefined) throw new Error('expected two followers');
    for (const command of 'xyz') await time.result(a.raft.apply(utf8(command)));
    if (source === 'a snapshot') await time.result(a.raft.snapshot());
    const autopilot = startAutopilot(cluster, a);
    const signals = () => {
      const reading = { progress: PROGRESS, leaderChanges: 0, silenceMs: SILENCE_MS };
      return {
        status: diagnose(nodes).failureTolerance,
        gauge: GAUGES['raft.failure_tolerance']?.({ ...reading, status: a.raft.status() }),
        autopilot: autopilot.getState()?.failureTolerance,
      };
    };
    await time.pass(100);
    expect(signals()).toEqual({ status: 1, gauge: 1, autopilot: 1 });

    await time.result(old.stop());
    await time.pass(3 * SILENCE_MS);
    // The slow disk of c delays the readmission until long after b has every entry.
    const storeLogs = c.logs.storeLogs.bind(c.logs);
    c.logs.storeLogs = async (logs) => {
      await new Promise<void>((resolve) => c.clock.setTimer(500, resolve));
      await storeLogs(logs);
    };
    const b = new TestNode(time, old.id, 7, {});
    nodes[nodes.indexOf(old)] = b;
    if (bootstraps) await bootstrap(b, nodes);
    cluster.connect();
    await b.start();
    const early = new Set<string>();
    let wasLevel = false;
    await time.until(() => {
      if (!b.raft.status().isNew) return true;
      wasLevel ||= b.raft.lastIndex() === a.raft.lastIndex();
      for (const [name, tolerance] of Object.entries(signals())) if (tolerance) early.add(name);
      if (diagnose(nodes).health === 'HEALTHY') early.add('health');
      return false;
    });
    expect({ early: [...early], wasLevel }).toEqual({ early: [], wasLevel: true });
    expect(await b.snaps.list()).toHaveLength(source === 'a snapshot' ? 1 : 0);
    await time.pass(100);
    expect(signals()).toEqual({ status: 1, gauge: 1, autopilot: 1 });
    expect(diagnose(nodes).health).toBe('HEALTHY');
    await cluster.close();
  },
);

describe('a server that starts empty, but has lost nothing', () => {
  /** Fails if any server is called emptied before the cluster is healthy. */
  async function expectNoAlarm(cluster: TestCluster, voters: number): Promise<void> {
    await cluster.time.until(() => {
      const { health, findings, servers } = diagnose(cluster.nodes);
      expect(findings.map(({ code }) => code)).not.toContain('server-emptied');
      return health === 'HEALTHY' && servers.filter(({ isVoter }) => isVoter).length === voters;
    });
    await cluster.time.pass(100);
    expect(cluster.nodes.filter(({ raft }) => raft.status().isNew)).toEqual([]);
    await cluster.close();
  }

  it('raises no alarm in the first election', async () => {
    const cluster = await new TestCluster().start(3);
    expect(cluster.nodes.map(({ raft }) => raft.status().isNew)).toEqual([true, true, true]);
    await expectNoAlarm(cluster, 3);
  });

  it('raises no alarm as a late initial voter', async () => {
    const cluster = new TestCluster();
    const [a, b, c] = [cluster.add(), cluster.add(), cluster.add()];
    for (const node of cluster.nodes) await bootstrap(node, cluster.nodes);
    cluster.connect([a, b]);
    for (const node of [a, b]) await node.start();
    await cluster.time.result((await cluster.leader([a, b])).raft.apply(utf8('x')));
    cluster.connect();
    await c.start();
    await expectNoAlarm(cluster, 3);
  });

  it.each([
    ['addVoter', 4],
    ['addNonvoter', 3],
  ] as const)('raises no alarm after %s', async (add, voters) => {
    const cluster = await new TestCluster().start(3);
    const { raft } = await cluster.leader();
    const d = cluster.add();
    cluster.connect();
    await d.start();
    const added = raft[add](d.id, d.address).error();
    await expectNoAlarm(cluster, voters);
    expect(await added).toBeNull();
  });
});
