import { afterEach, expect, it } from 'vitest';
import { closeClusters, startCluster } from '../processes/cluster/steady-cluster.ts';

afterEach(closeClusters);

/** Nobody campaigns by itself within the test. */
const PATIENT = { heartbeatTimeout: 120_000, electionTimeout: 120_000 };

it.each(['go', 'old-go'] as const)(
  'a leader that shuts down first transfers its leadership, to %s too',
  async (kind) => {
    const cluster = await startCluster([
      { id: 'n1', kind: 'ts' },
      { id: 'n2', kind },
      { id: 'n3', kind },
    ]);
    await cluster.makeLead('n1');
    const cmds = [{ op: 'set', key: 'k', value: 'v' }];
    await cluster.ask('n1', 'applyMany', { cmds });
    for (const id of ['n2', 'n3']) await cluster.ask(id, 'reload', { config: PATIENT });
    await cluster.stop('n1', 'shutdown');
    const leader = await cluster.leader();
    expect(['n2', 'n3']).toContain(leader);
    await cluster.ask(leader, 'applyMany', { cmds });
  },
);
