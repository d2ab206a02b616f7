import { MeterProvider } from '@opentelemetry/sdk-metrics';
import { expect, it, onTestFinished } from 'vitest';
import { RecordingMeter } from '../../dev/fixtures/observer/metrics.ts';
import { GENEROUS_MS, temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { freeAddress } from '../../dev/processes/cluster/ports.ts';
import { areCollected } from '../../dev/processes/peer/memory.ts';
import { silentLogger } from '../../index.ts';
import type { Meter } from '../../observer/index.ts';
import { replicatedMap, startReplica } from './index.ts';

const COMMON = { cluster: 'test', logger: silentLogger };

async function startLeader(meter: Meter) {
  const address = await freeAddress();
  const data = await temporaryDirectory(onTestFinished);
  const place = { id: 'a', peers: { a: address }, data, config: { meter } };
  const machine = replicatedMap();
  const leader = await startReplica({ ...COMMON, ...place, machine });
  await leader.init(GENEROUS_MS);
  await leader.sync(GENEROUS_MS);
  return { leader, machine, address };
}

function startWorker(address: string) {
  return startReplica({ ...COMMON, join: [address], voter: false, machine: replicatedMap() });
}

async function runAndClose(meter: Meter): Promise<WeakRef<object>[]> {
  const { leader, machine, address } = await startLeader(meter);
  const worker = await startWorker(address);
  await worker.apply({ set: ['key', 1] }, GENEROUS_MS);
  await worker.once('job', () => {});
  const parts = [leader, leader.raft, machine, worker, worker.raft];
  await worker.close();
  await leader.close();
  return parts.map((part) => new WeakRef(Object(part)));
}

it('frees a closed replica and diskless worker, although their meter lives on', async () => {
  const meter = new MeterProvider().getMeter('test');
  onTestFinished(() => void meter.createCounter('alive'));
  expect(await areCollected(await runAndClose(meter))).toEqual([true, true, true, true, true]);
});

it('names no metric after a peer', async () => {
  const meter = new RecordingMeter();
  const { leader, address } = await startLeader(meter);
  onTestFinished(() => leader.close());
  const worker = await startWorker(address);
  await worker.sync(GENEROUS_MS);
  await worker.close();
  const names = meter.names.filter((name) => name.startsWith('raft.replication.heartbeat'));
  expect(names).toEqual(['raft.replication.heartbeat']);
});
