import { setTimeout as sleep } from 'node:timers/promises';
import type { PeerProcess } from '../../processes/cluster/peer-process.ts';
import { percentile } from '../../processes/peer/bench.ts';
import type { NodeContender } from '../plan/contenders.ts';
import { DISK_BYTES_PER_SECOND, FLUSH_MS, type SnapshotLoad } from '../plan/rows.ts';
import { countElections, logsOf, nodeSpecs, pickFollower } from './cluster.ts';
import { type EmulatedCluster, startEmulatedCluster } from './emulator.ts';
import type { Runner, Sample } from './round.ts';

/** Writes at a fixed rate until `work` settles. Latency counts from a write's scheduled time. */
async function writeDuring(
  leader: PeerProcess,
  { writesPerSecond, bytes }: SnapshotLoad,
  work: Promise<unknown>,
): Promise<Sample> {
  const cmd = { op: 'set', key: 'key', value: 'x'.repeat(bytes) };
  let isOver = false;
  void Promise.allSettled([work]).then(() => {
    isOver = true;
  });
  const latencies: Promise<number | null>[] = [];
  for (let dueMs = performance.now(); !isOver; dueMs += 1000 / writesPerSecond) {
    await sleep(Math.max(Math.ceil(dueMs - performance.now()), 0));
    latencies.push(
      leader.request('apply', { cmd }).then(
        () => performance.now() - dueMs,
        () => null,
      ),
    );
  }
  const timesMs = (await Promise.all(latencies)).filter((timeMs) => timeMs !== null);
  if (timesMs.length === 0) throw new Error('every write failed');
  const sorted = Float64Array.from(timesMs).sort();
  return {
    value: percentile(sorted, 0.99),
    p50Ms: percentile(sorted, 0.5),
    failedWrites: latencies.length - timesMs.length,
  };
}

async function measure({ cluster, hostOf }: EmulatedCluster, load: SnapshotLoad): Promise<Sample> {
  const leader = await cluster.leader();
  for (const id of cluster.running()) hostOf(id).setDiskSpeed(FLUSH_MS, DISK_BYTES_PER_SECOND);
  await cluster.request(leader, 'apply', { cmd: { op: 'bulk', bytes: load.snapshotBytes } });
  await cluster.waitForConvergence();
  if (load.isFollowerDown) await cluster.stop(pickFollower(cluster, leader));
  await writeDuring(cluster.peer(leader), load, sleep(load.warmUpMs));

  const servers = load.isFollowerDown ? [pickFollower(cluster, leader)] : cluster.running();
  const startMs = performance.now();
  const snapshots = servers.map((id) => cluster.request(id, 'snapshot', { skipMeta: true }));
  const duration = Promise.all(snapshots).then(() => performance.now() - startMs);
  const sample = await writeDuring(cluster.peer(leader), load, duration);
  return { ...sample, snapshotMs: await duration };
}

/**
 * Measures writes during snapshots. Each round has a new cluster, because an emulated disk keeps
 * every block that was ever written in memory.
 */
export function snapshotRunner(load: SnapshotLoad, contender: NodeContender): Runner {
  let elections = 0;
  let logs = '';
  return {
    async round() {
      const emulated = await startEmulatedCluster(nodeSpecs(contender), 0);
      try {
        return await measure(emulated, load).finally(async () => {
          elections += await countElections(emulated.cluster);
        });
      } finally {
        logs = logsOf(emulated.cluster);
        await emulated.close();
      }
    },
    elections: async () => elections,
    logs: () => logs,
    close: async () => {},
  };
}
