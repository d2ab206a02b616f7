import { setTimeout as sleep } from 'node:timers/promises';
import { defaultConfig } from '../../../index.ts';
import { numberField } from '../../processes/cluster/peer-process.ts';
import type { ProcessCluster } from '../../processes/cluster/process-cluster.ts';
import type { NodeContender } from '../plan/contenders.ts';
import type { ServiceLoad } from '../plan/rows.ts';
import { startCluster, steadyClusterHooks } from './cluster.ts';
import { costOf } from './process-cost.ts';
import type { Runner, Sample } from './round.ts';

/** Both are fractions of the measured time. */
const WARM_UP_SHARE = 0.1;
const SNAPSHOT_SPACING_SHARE = 0.3;

async function measure(
  cluster: ProcessCluster,
  { writesPerSecond: rate, seconds }: ServiceLoad,
): Promise<Sample> {
  const leader = await cluster.leader();
  const followers = cluster.running().filter((id) => id !== leader);
  const endMs = performance.now() + seconds * 1000;
  // Raft's own snapshot timer is randomized, which would give the contenders unequal work.
  // The leader goes second, when its log is long enough to be compacted.
  const snapshots = followers.toSpliced(1, 0, leader).map(async (id, position) => {
    await sleep(position * SNAPSHOT_SPACING_SHARE * seconds * 1000);
    await cluster.request(id, 'snapshot', { skipMeta: true });
    return performance.now();
  });
  const [load, finishedMs] = await Promise.all([
    cluster.request(leader, 'openLoop', { rate, seconds }),
    Promise.all(snapshots),
  ]);
  const costs = await Promise.all(cluster.processes.map(({ pid }) => costOf(pid)));
  return {
    value: numberField(load, 'p99'),
    p50Ms: numberField(load, 'p50'),
    p999Ms: numberField(load, 'p999'),
    peakMB: Math.max(...costs.map(({ peakBytes }) => peakBytes)) / 1e6,
    failedWrites: numberField(load, 'failed'),
    fullCollections: numberField(load, 'fullCollections'),
    snapshots: finishedMs.filter((timeMs) => timeMs <= endMs).length,
  };
}

/** Runs a service with a large state. */
export async function serviceRunner(load: ServiceLoad, contender: NodeContender): Promise<Runner> {
  const cluster = await startCluster(contender, { trailingLogs: defaultConfig().trailingLogs });
  const warmUp = { rate: load.writesPerSecond, seconds: load.seconds * WARM_UP_SHARE };
  let isWarm = false;
  return {
    async round() {
      // A warm-up between rounds could hide a garbage collection.
      if (!isWarm) await cluster.requestLeader('openLoop', warmUp);
      isWarm = true;
      return measure(cluster, load);
    },
    ...steadyClusterHooks(cluster),
  };
}
