import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, expect, it } from 'vitest';
import { TestAuthority } from '../fixtures/certificates.ts';
import type { Kind } from '../processes/cluster/peer-process.ts';
import { closeClusters, STEADY, startCluster } from '../processes/cluster/steady-cluster.ts';

afterEach(closeClusters);

/*
 * Services in Go bring their own streams: TLS with a configuration that was made for HTTP, and
 * snapshots that are compressed between Raft and the wire.
 */
it.each<[Kind, Kind]>([
  ['go', 'ts'],
  ['ts', 'go'],
])('over TLS of its own, %s sends a compressed snapshot to %s', async (from, to) => {
  const authority = await TestAuthority.create('cluster');
  const config = { trailingLogs: 5 };
  const specs = await Promise.all(
    [from, from, to].map(async (kind, at) => {
      const transport = { tls: await authority.member(), gzip: true };
      return { id: `n${at + 1}`, kind, config, transport };
    }),
  );
  const made = await startCluster(specs);
  await made.makeLead('n1');
  await made.agreement();
  await made.stop('n3');
  const cmds = Array.from({ length: 200 }, (_, at) => ({ op: 'set', key: `k${at}`, value: 'v' }));
  await made.ask('n1', 'applyMany', { cmds });
  await made.ask('n1', 'apply', { cmd: { op: 'bulk', bytes: 3_000_000 } });
  // A leader of ours keeps the log for a follower that was heard within the election timeout.
  if (from === 'ts') await sleep(2 * STEADY.electionTimeout);
  await made.ask('n1', 'snapshot');
  await made.start('n3');
  expect(await made.agreement()).toMatchObject({ size: 200 });
  const { lastSnapshotIndex } = await made.ask('n3', 'state');
  expect(Number(lastSnapshotIndex)).toBeGreaterThan(200);
});
