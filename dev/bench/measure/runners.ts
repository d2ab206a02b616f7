import { rm } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ProcessCluster } from '../../processes/cluster/process-cluster.ts';
import { waitFor } from '../../processes/cluster/wait.ts';
import type { Contender } from '../plan/contenders.ts';
import type { Length } from '../plan/estimate.ts';
import type { CatchUpRow, InstallRow, LoadRow, RestartRow, Row } from '../plan/rows.ts';
import { besideRounds, caughtUp, fill, numberIn, startCluster } from './cluster.ts';
import { failoverRunner } from './failover.ts';
import { costOf } from './process-cost.ts';
import { replicaRunner } from './replicas.ts';
import type { Runner, Sample } from './round.ts';

const LONG_MS = 240_000;
const IDLE_MS = 3000;
const MIB = 2 ** 20;
const MICROSECONDS = 1e6;

function pidsOf(cluster: ProcessCluster, leader: string): number[] {
  const others = cluster.running().filter((id) => id !== leader);
  return [leader, ...others].map((id) => cluster.peer(id).pid);
}

/** A cluster for the rounds of a row; it is closed when it cannot be made ready for them. */
async function readied(
  contender: Contender,
  nodes: number,
  config: object,
  prepare: (cluster: ProcessCluster) => Promise<unknown>,
): Promise<ProcessCluster> {
  const cluster = await startCluster(contender, nodes, config);
  try {
    await prepare(cluster);
    return cluster;
  } catch (error) {
    await cluster.close();
    throw error;
  }
}

function otherThan(cluster: ProcessCluster, leader: string): string {
  const other = cluster.running().find((id) => id !== leader);
  if (other === undefined) throw new Error(`no node runs beside the leader ${leader}`);
  return other;
}

/** Starts a follower again on an empty disk. */
async function loseDisk(cluster: ProcessCluster, follower: string): Promise<void> {
  await cluster.stop(follower);
  await rm(cluster.node(follower).directory, { recursive: true });
  await cluster.start(follower);
}

/** Lets clients in the process of the leader read or write. */
async function measureClients(
  cluster: ProcessCluster,
  { mode, clients, bytes }: LoadRow,
  warmUpSeconds: number,
  seconds: number,
): Promise<Sample> {
  const leader = await cluster.leader();
  const ask = { mode: mode === 'read' ? mode : 'write', concurrency: clients, size: bytes };
  if (warmUpSeconds > 0) {
    await cluster.ask(leader, 'bench', { ...ask, warmup: warmUpSeconds, seconds: 0.001 });
  }
  const pids = pidsOf(cluster, leader);
  const before = await Promise.all(pids.map(costOf));
  const result = await cluster.ask(leader, 'bench', { ...ask, warmup: 0, seconds });
  const after = await Promise.all(pids.map(costOf));
  const ops = numberIn(result, 'ops');
  return {
    value: ops / numberIn(result, 'seconds'),
    p50Ms: numberIn(result, 'p50'),
    p99Ms: numberIn(result, 'p99'),
    cpuMicroseconds: after.map(
      ({ cpuSeconds }, i) => ((cpuSeconds - (before[i]?.cpuSeconds ?? 0)) * MICROSECONDS) / ops,
    ),
    peakBytes: after.map(({ peakBytes }) => peakBytes),
  };
}

async function filled(row: LoadRow, contender: Contender): Promise<ProcessCluster> {
  const { log } = contender;
  return readied(contender, row.nodes, {}, async (made) => {
    if (log !== undefined) await fill(made, log);
  });
}

async function loadRunner(row: LoadRow, contender: Contender, length: Length): Promise<Runner> {
  const cluster = await filled(row, contender);
  return {
    round: () => measureClients(cluster, row, length.warmUpSeconds, length.seconds),
    ...besideRounds(cluster),
    async close() {
      try {
        // A follower of Go that fell behind comes back by 64 entries in a commit timeout: after a
        // load in memory that can take minutes.
        if (contender.kind === 'ts') await cluster.agreement();
      } finally {
        await cluster.close();
      }
    },
  };
}

/** Measures clients while a follower that has lost its disk gets the log again. */
async function behindRunner(row: LoadRow, contender: Contender, length: Length): Promise<Runner> {
  const cluster = await filled(row, contender);
  const follower = otherThan(cluster, await cluster.leader());
  const { entries = 0 } = contender.log ?? {};
  return {
    async round() {
      await loseDisk(cluster, follower);
      const sample = await measureClients(cluster, row, length.warmUpSeconds, length.seconds);
      const applied = numberIn(await cluster.ask(follower, 'state'), 'appliedIndex');
      // The next contender has the machine for itself.
      cluster.peer(follower).signal('SIGSTOP');
      if (applied > 0 && applied < entries) return sample;
      throw new Error(`the follower had applied ${applied} of ${entries} entries after the round`);
    },
    ...besideRounds(cluster),
  };
}

/** Processes that have just started. */
async function cold(row: LoadRow, contender: Contender, seconds: number): Promise<Sample> {
  const cluster = await startCluster(contender, row.nodes);
  try {
    return await measureClients(cluster, row, 0, seconds);
  } finally {
    await cluster.close();
  }
}

/** Until a follower whose disk is lost has everything again. */
async function timeToRefill(cluster: ProcessCluster): Promise<number> {
  const leader = await cluster.leader();
  const follower = otherThan(cluster, leader);
  await loseDisk(cluster, follower);
  const startMs = performance.now();
  await caughtUp(cluster, follower, leader);
  return performance.now() - startMs;
}

async function catchUpRunner({ entries }: CatchUpRow, contender: Contender): Promise<Runner> {
  const cluster = await readied(contender, 3, {}, (made) => fill(made, { entries, bytes: 256 }));
  return {
    async round() {
      await cluster.agreement();
      return { value: await timeToRefill(cluster) };
    },
    ...besideRounds(cluster),
  };
}

async function restartRunner({ entries }: RestartRow, contender: Contender): Promise<Runner> {
  const cluster = await readied(contender, 3, {}, (made) => fill(made, { entries, bytes: 256 }));
  const read = (id: string) => cluster.ask(id, 'get', { key: 'any', mode: 'linear' });
  return {
    async round() {
      await cluster.agreement();
      const ids = cluster.running();
      await Promise.all(ids.map((id) => cluster.stop(id, 'shutdown')));
      const startMs = performance.now();
      await Promise.all(ids.map((id) => cluster.start(id)));
      await waitFor('an answered read', () => Promise.any(ids.map(read)), LONG_MS);
      return { value: performance.now() - startMs };
    },
    ...besideRounds(cluster),
  };
}

async function installRunner({ bytes }: InstallRow, contender: Contender): Promise<Runner> {
  const cluster = await readied(contender, 3, { trailingLogs: 0 }, async (made) => {
    const leader = await made.leader();
    await made.ask(leader, 'apply', { cmd: { op: 'bulk', bytes } });
    await made.peer(leader).ask('snapshot', {}, LONG_MS);
  });
  return {
    async round() {
      const value = await timeToRefill(cluster);
      const costs = await Promise.all(pidsOf(cluster, await cluster.leader()).map(costOf));
      return { value, peakBytes: costs.map(({ peakBytes }) => peakBytes) };
    },
    ...besideRounds(cluster),
  };
}

/** What a node holds in memory while nothing is asked of it. */
async function idle(contender: Contender): Promise<Sample> {
  const cluster = await startCluster(contender, 3);
  try {
    const leader = await cluster.leader();
    await sleep(IDLE_MS);
    const costs = await Promise.all(pidsOf(cluster, leader).map(costOf));
    return {
      value: (costs[0]?.rssBytes ?? Number.NaN) / MIB,
      peakBytes: costs.map(({ peakBytes }) => peakBytes),
    };
  } finally {
    await cluster.close();
  }
}

/** A runner that starts a cluster in each round, and ends it. */
function alwaysNew(round: () => Promise<Sample>): Runner {
  return { round, logs: () => '', close: async () => {} };
}

/** Makes a contender ready for the rounds of a row. */
export async function newRunner(row: Row, who: Contender, length: Length): Promise<Runner> {
  switch (row.kind) {
    case 'load':
      if (row.mode === 'replica') return replicaRunner(row, who, length);
      if (row.mode === 'cold') return alwaysNew(() => cold(row, who, length.coldSeconds));
      return who.hasFollowerBehind === true
        ? behindRunner(row, who, length)
        : loadRunner(row, who, length);
    case 'failover':
      return failoverRunner(row, who);
    case 'catchUp':
      return catchUpRunner(row, who);
    case 'restart':
      return restartRunner(row, who);
    case 'install':
      return installRunner(row, who);
    case 'idle':
      return alwaysNew(() => idle(who));
    default:
      return row satisfies never;
  }
}
