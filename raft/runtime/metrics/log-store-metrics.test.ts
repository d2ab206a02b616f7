import { expect, it } from 'vitest';
import { newContext } from '../../../dev/fixtures/context.ts';
import { HookedStore } from '../../../dev/fixtures/hooked-store.ts';
import { RecordingMeter } from '../../../dev/fixtures/observer/metrics.ts';
import { logOf, VirtualTime } from '../../../dev/fixtures/runtime.ts';
import { ZERO_TIME } from '../../../internal/time/timestamp.ts';
import { newMeterSink } from '../../../observer/meter-sink.ts';
import { InmemStore } from '../../../store/inmem-store.ts';
import { ErrLogNotFound } from '../../errors.ts';
import { emitLogStoreMetrics, oldestLog } from './log-store-metrics.ts';
import { Telemetry } from './telemetry.ts';

// Go: TestOldestLog
it('returns the oldest entry, or ErrLogNotFound for an empty log', async () => {
  const store = new InmemStore();
  await expect(oldestLog(store)).rejects.toBe(ErrLogNotFound);
  store.storeLogs([logOf(1234, 1), logOf(1235, 1), logOf(1236, 2)]);
  expect((await oldestLog(store)).index).toBe(1234);
});

it('retries if the oldest entry is deleted concurrently', async () => {
  const store = new HookedStore();
  store.inner.storeLogs([logOf(1, 1), logOf(2, 1), logOf(3, 1)]);
  store.onRead = (index) => {
    if (index < 3) store.inner.deleteRange(index, index);
  };
  expect((await oldestLog(store)).index).toBe(3);
});

it('rejects after failing twice to read the same oldest entry', async () => {
  const store = new HookedStore();
  store.inner.storeLogs([logOf(7, 1)]);
  let reads = 0;
  store.onRead = () => {
    reads += 1;
    throw new Error('disk');
  };
  await expect(oldestLog(store)).rejects.toThrow('disk');
  expect(reads).toBe(2);
});

/** Returns the `oldestLogAge` values reported for a store within `ms`. */
async function agesOf(
  store: HookedStore,
  time: VirtualTime,
  ms: number,
): Promise<readonly number[]> {
  const meter = new RecordingMeter();
  const sink = newMeterSink({ meter, noLegacyTelemetry: true, parts: [] });
  const telemetry = new Telemetry(sink, () => 0);
  const metrics = emitLogStoreMetrics(newContext({ store, clock: time.clock, telemetry }));
  await time.pass(ms);
  metrics.cancel();
  const reported = meter.values('raft.leader.oldestLogAge');
  await time.pass(20_000);
  expect(meter.values('raft.leader.oldestLogAge')).toEqual(reported);
  return reported;
}

// Go: TestEmitsLogStoreMetrics
it('reports the age of the first entry every 10 s until it is canceled', async () => {
  const time = new VirtualTime();
  const store = new HookedStore();
  store.inner.storeLogs([{ ...logOf(1, 1), appendedAt: time.clock.wallTime() }, logOf(2, 1)]);
  expect(await agesOf(store, time, 35_000)).toEqual([10_000, 20_000, 30_000]);
});

it('reports an age of 0 for an empty log, a missing timestamp or a read error', async () => {
  const time = new VirtualTime();
  const store = new HookedStore();
  expect(await agesOf(store, time, 15_000)).toEqual([0]);
  store.inner.storeLogs([{ ...logOf(1, 1), appendedAt: ZERO_TIME }]);
  expect(await agesOf(store, time, 15_000)).toEqual([0]);
  store.inner.storeLogs([{ ...logOf(1, 1), appendedAt: time.clock.wallTime() }]);
  store.onRead = () => {
    throw new Error('disk');
  };
  expect(await agesOf(store, time, 15_000)).toEqual([0]);
});
