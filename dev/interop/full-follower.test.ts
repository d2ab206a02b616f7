import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { defaultConfig, newRaft } from '../../index.ts';
import { newTCPTransport } from '../../transport/index.ts';
import { recordingLogger } from '../fixtures/core.ts';
import { onSmallDisk, SmallDisk } from '../fixtures/small-disk.ts';
import { closeClusters, startCluster } from '../processes/cluster/steady-cluster.ts';

afterEach(closeClusters);

const KIB = 1024;
const WAIT = { timeout: 30_000, interval: 20 };

// Go: hashicorp/raft#612
it('never deadlocks the pipeline of a Go leader when its disk fills', async () => {
  const cluster = await startCluster([{ id: 'go', kind: 'go' }]);
  await cluster.leader();
  const disk = new SmallDisk(4096 * KIB);
  const { fsm, store, snaps } = await onSmallDisk(disk);
  const transport = await newTCPTransport('127.0.0.1:0', null, 3, WAIT.timeout);
  const timeouts = { heartbeatTimeout: 100, electionTimeout: 100, leaderLeaseTimeout: 100 };
  const { log: logger, lines } = recordingLogger();
  const config = { ...defaultConfig(), ...timeouts, localID: 'x', logger };
  const raft = await newRaft(config, fsm, store, store, snaps, transport);
  onTestFinished(() => raft.shutdown());
  await cluster.request('go', 'addNonvoter', { server: 'x', address: transport.localAddr() });
  let sent = 0;
  async function write(batches: number): Promise<void> {
    const cmds = Array.from({ length: 20 }, () => ({
      op: 'set',
      key: 'k',
      value: 'v'.repeat(KIB),
    }));
    for (let batch = 0; batch < batches; batch += 1)
      await cluster.request('go', 'applyMany', { cmds });
    sent += batches * cmds.length;
  }

  // A rejection deadlocks the pipeline only about every other time.
  for (let round = 0; round < 8; round += 1) {
    await write(2);
    await vi.waitFor(() => expect(fsm.count).toBe(sent), WAIT);
    disk.onMeasure = (space) => ({ ...space, freeBytes: 100 * KIB });
    await vi.waitFor(() => expect(raft.status().missingDiskBytes).toBeGreaterThan(0), WAIT);
    const { count } = fsm;
    const declines = () => lines.filter((line) => line.includes('declining entries')).length;
    const before = declines();
    await vi.waitFor(async () => {
      await write(1);
      expect(declines()).toBeGreaterThan(before);
    }, WAIT);
    expect(fsm.count).toBe(count);
    disk.onMeasure = (space) => space;
  }
  await vi.waitFor(() => expect(fsm.count).toBe(sent), WAIT);
  expect(raft.status().failure).toBeNull();
}, 300_000);
