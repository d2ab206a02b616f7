import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { replicatedMap, startReplica } from '../../addons/replica/index.ts';
import { INITIAL_VOTERS, replicaCluster } from '../../dev/fixtures/admin/admin-cluster.ts';
import { TestCA } from '../../dev/fixtures/certificates.ts';
import { needs } from '../../dev/fixtures/needs.ts';
import { CapturingLogger } from '../../dev/fixtures/observer/capturing-logger.ts';
import { GENEROUS_MS, temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { freeAddress } from '../../dev/processes/cluster/ports.ts';
import { ROOT } from '../../dev/root.ts';

const HERE = join(ROOT, 'examples/monitoring');
const read = (name: string): string => readFileSync(join(HERE, name), 'utf8');

const exporter = await freeAddress();
vi.stubEnv('OTEL_EXPORTER_PROMETHEUS_HOST', '127.0.0.1');
vi.stubEnv('OTEL_EXPORTER_PROMETHEUS_PORT', exporter.split(':')[1]);
await import('./exporter.ts');
const scrape = async (): Promise<string> => (await fetch(`http://${exporter}/metrics`)).text();

it('fires and resolves each alert under promtool', (context) => {
  needs(context, 'prometheus');
  for (const [, name] of read('alerts.yml').matchAll(/alert: (\w+)/g)) {
    expect(read('alerts.test.yml')).toContain(`- alertname: ${name}\n`);
  }
  for (const command of ['check config prometheus.yml', 'test rules alerts.test.yml']) {
    const result = spawnSync('promtool', command.split(' '), { cwd: HERE, encoding: 'utf8' });
    expect(result.status, result.stdout + result.stderr).toBe(0);
  }
});

it('starts three replicas without false alarms and exports every dashboard and alert metric', async () => {
  const logger = new CapturingLogger();
  const tls = await (await TestCA.create('test')).member();
  const cluster = await replicaCluster(() => ({ logger, tls, config: {} }));
  const leader = await cluster.leader();
  // These warnings occur only on a slow machine.
  const slow = /event loop|took too long|thread pool/;
  const problems = logger.lines.filter(({ level }) => level === 'warn' || level === 'error');
  for (const problem of problems.filter(({ message }) => !slow.test(message))) {
    // New replicas may ask for `quorate init` before the fixture has created their cluster.
    expect(problem).toEqual({
      level: 'warn',
      message: 'waiting for other replicas',
      fields: { reason: expect.stringContaining('quorate init') },
    });
  }
  expect(logger.of(`${leader} is the leader`).length).toBeGreaterThanOrEqual(INITIAL_VOTERS.length);

  await cluster.server(leader).replica.apply({ set: ['key', 1] }, GENEROUS_MS);
  const text = await scrape();
  const names = new Set(text.match(/^raft_\w+/gm));
  for (const file of ['grafana.json', 'alerts.yml']) {
    const used = read(file).match(/raft_\w+/g) ?? [];
    expect(used).not.toEqual([]);
    expect(used.filter((name) => !names.has(name))).toEqual([]);
  }
});

it('exports gauges while a replica is waiting for its peers', async () => {
  const peers = { x: await freeAddress(), y: await freeAddress() };
  const data = await temporaryDirectory(onTestFinished);
  const machine = replicatedMap();
  const logger = new CapturingLogger();
  const replica = await startReplica({ cluster: 'test', id: 'x', peers, data, machine, logger });
  onTestFinished(() => replica.close());
  const text = await scrape();
  expect(text).toMatch(/^raft_running\{server_id="x".* 0$/m);
  expect(text).toMatch(/^raft_disk_free_bytes\{server_id="x".* \d+$/m);
});
