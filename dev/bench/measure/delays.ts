import { type Line, numberField } from '../../processes/cluster/peer-process.ts';
import type { ProcessCluster } from '../../processes/cluster/process-cluster.ts';
import type { NodeContender } from '../plan/contenders.ts';
import type { RoundDuration } from '../plan/plan.ts';
import { type DelayedLoad, FLUSH_MS } from '../plan/rows.ts';
import { nodeSpecs, pickFollower, steadyClusterHooks } from './cluster.ts';
import { type EmulatedCluster, startEmulatedCluster } from './emulator.ts';
import { measureFsync } from './machine.ts';
import type { Runner, Sample } from './round.ts';

const SYNCS_PER_ROUND = 15;

async function write(
  cluster: ProcessCluster,
  leader: string,
  { arrivals, bytes: size }: DelayedLoad,
  seconds: number,
): Promise<Line> {
  if ('writers' in arrivals) {
    const concurrency = arrivals.writers;
    return cluster.request(leader, 'bench', { mode: 'write', concurrency, size, seconds });
  }
  const rate = arrivals.writesPerSecond;
  const result = await cluster.request(leader, 'randomWrites', { rate, size, seconds });
  const failed = numberField(result, 'failed');
  if (failed > 0) throw new Error(`${failed} writes failed`);
  return result;
}

async function measure(
  { cluster, hostOf }: EmulatedCluster,
  load: DelayedLoad,
  { warmUpSeconds, seconds }: RoundDuration,
): Promise<Sample> {
  const leader = await cluster.leader();
  // The delays start after the election, which a server with a very slow disk would not win.
  for (const id of cluster.running()) {
    hostOf(id).setDiskSpeed(id === leader ? load.leaderFlushMs : FLUSH_MS);
  }
  const { directory } = hostOf(pickFollower(cluster, leader));
  const syncMs = await measureFsync(directory, 'overwrite', SYNCS_PER_ROUND);
  if (warmUpSeconds > 0) await write(cluster, leader, load, warmUpSeconds);
  const result = await write(cluster, leader, load, seconds);
  return {
    value: numberField(result, 'p50'),
    p99Ms: numberField(result, 'p99'),
    limitMs: load.roundTripMs + syncMs,
  };
}

/** Runs three Raft nodes on an emulated network, each with its own emulated disk. */
export async function delayRunner(load: DelayedLoad, contender: NodeContender): Promise<Runner> {
  const emulated = await startEmulatedCluster(nodeSpecs(contender), load.roundTripMs);
  return {
    ...steadyClusterHooks(emulated.cluster),
    round: (length) => measure(emulated, load, length),
    close: emulated.close,
  };
}
