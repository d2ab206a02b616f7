/** The part of the endurance test in which members, diskless workers and jobs come and go. */
import { setTimeout as sleep } from 'node:timers/promises';
import { PrometheusExporter, PrometheusSerializer } from '@opentelemetry/exporter-prometheus';
import { MeterProvider } from '@opentelemetry/sdk-metrics';
import { replicatedMap, startReplica } from '../../../addons/replica/index.ts';
import { silentLogger } from '../../../index.ts';
import { newInmemSnapshotStore } from '../../../snapshot/index.ts';
import { newInmemStore } from '../../../store/index.ts';
import { newTCPStreamLayer } from '../../../transport/index.ts';
import { memory } from '../peer/memory.ts';

const TIMEOUT_MS = 60_000;
/** Longer than a process lives, and much shorter than the run. */
const RETENTION_MS = 1000;
const MEMBER_PREFIX = 'machine-';

/** Maximum growth factors. The series of former members are exempt: OpenTelemetry keeps them. */
export const MAX_CHURN_GROWTH = {
  'MiB of heap': 1.2,
  'bytes of snapshot': 1.5,
  'metric names': 1.2,
  'other series': 1.2,
};

async function newParts() {
  const store = Object.assign(newInmemStore(), { snapshots: newInmemSnapshotStore() });
  return { ...newCommonParts(), store, stream: await newTCPStreamLayer('127.0.0.1:0', null) };
}

function newCommonParts() {
  return { cluster: 'churn', logger: silentLogger, machine: replicatedMap<string, number>() };
}

/** Starts a leader in this process. Each round adds and removes a member and a diskless worker. */
export async function startChurn() {
  const reader = new PrometheusExporter({ preventServerStart: true });
  const meter = new MeterProvider({ readers: [reader] }).getMeter('churn');
  const parts = await newParts();
  const address = parts.stream.addr();
  const config = { meter, trailingLogs: 0 };
  const leader = await startReplica({ ...parts, id: 'a', peers: { a: address }, config });
  await leader.init(TIMEOUT_MS);
  await leader.sync(TIMEOUT_MS);
  const place = { join: [address], voter: false } as const;
  let count = 0;

  async function round(): Promise<void> {
    count += 1;
    const id = `${MEMBER_PREFIX}${count}`;
    const [member, worker] = await Promise.all([
      startReplica({ ...(await newParts()), ...place, id }),
      startReplica({ ...newCommonParts(), ...place }),
    ]);
    await member.apply({ set: ['round', count] }, TIMEOUT_MS);
    await member.locks.request(`lock-${count}`, () => {});
    await worker.once(`job-${count}`, () => {}, { retention: RETENTION_MS });
    await worker.close();
    await member.leave();
  }

  async function sample(): Promise<Record<string, number>> {
    // The number of remembered jobs depends on the machine's speed, so let them expire. That takes
    // effect only when the next job is recorded.
    await sleep(2 * RETENTION_MS);
    await round();
    await leader.raft?.snapshot();
    const [snapshot] = await parts.store.snapshots.list();
    const { resourceMetrics } = await reader.collect();
    const lines = new PrometheusSerializer().serialize(resourceMetrics).split('\n');
    const series = lines.filter((line) => line.startsWith('raft_'));
    const former = series.filter((line) => line.includes(`peer_id="${MEMBER_PREFIX}`));
    const { heapUsed } = await memory();
    return {
      'MiB of heap': heapUsed / 2 ** 20,
      'bytes of snapshot': snapshot?.size ?? 0,
      'metric names': lines.filter((line) => line.startsWith('# TYPE')).length,
      'other series': series.length - former.length,
      'series per former member': former.length / count,
    };
  }

  return { round, sample, close: () => leader.close() };
}
