import perfHooks from 'node:perf_hooks';
import process from 'node:process';
import v8 from 'node:v8';
import { expect, it, onTestFinished, vi } from 'vitest';
import { CapturingLogger } from '../../../dev/fixtures/observer/capturing-logger.ts';
import { defaultConfig, newRaft } from '../../../index.ts';
import { newInmemSnapshotStore } from '../../../snapshot/index.ts';
import { newInmemStore } from '../../../store/index.ts';
import { newInmemTransport } from '../../../transport/index.ts';

const {
  NODE_PERFORMANCE_GC_MAJOR: FULL,
  NODE_PERFORMANCE_GC_INCREMENTAL: MARKING_STARTS,
  NODE_PERFORMANCE_GC_FLAGS_FORCED: FORCED,
} = perfHooks.constants;
const MIB = 2 ** 20;

/** Imitates a runtime whose collections the test reports. */
function fakeRuntime(versions: object, heapLimitMiB: number) {
  const observers = new Set<(list: object) => void>();
  class PerformanceObserver {
    readonly observe: () => void;
    readonly disconnect: () => void;
    constructor(report: (list: object) => void) {
      this.observe = () => observers.add(report);
      this.disconnect = () => observers.delete(report);
    }
  }
  const getHeapStatistics = () => ({ heap_size_limit: heapLimitMiB * MIB });
  const fakes = new Map<string, object>([
    ['node:perf_hooks', { constants: perfHooks.constants, PerformanceObserver }],
    ['node:v8', { ...v8, getHeapStatistics }],
  ]);
  const getBuiltinModule = (id: string) => fakes.get(id) ?? process.getBuiltinModule(id);
  vi.stubGlobal('process', { ...process, versions, getBuiltinModule });
  onTestFinished(() => void vi.unstubAllGlobals());
  const collect = (kind: number, duration: number, flags = 0): void => {
    const detail = { kind, flags };
    const entry = { startTime: 0, duration, toJSON: () => ({ detail }) };
    for (const report of observers) report({ getEntries: () => [entry] });
  };
  return { observers, collect };
}

async function startLeader(logger: CapturingLogger) {
  const timing = { heartbeatTimeout: 10, electionTimeout: 10, leaderLeaseTimeout: 10 };
  const config = { ...defaultConfig(), ...timing, localID: 'a', logger };
  const fsm = {
    apply() {},
    snapshot: () => Promise.reject(new Error('no snapshot is due')),
    async restore() {},
  };
  const store = newInmemStore();
  const [address, transport] = newInmemTransport();
  const raft = await newRaft(config, fsm, store, store, newInmemSnapshotStore(), transport);
  onTestFinished(async () => void (await raft.shutdown()));
  await raft.bootstrapCluster({ servers: [{ id: 'a', address }] });
  await raft.leaderCh().receive();
  return raft;
}

it.each([
  ['Node.js 26', { node: '26.0.0' }, 4096, true],
  ['Node.js 26 with a small heap limit', { node: '26.0.0' }, 256, false],
  ['an unknown Node.js release', { node: '99.0.0' }, 4096, false],
  ['Bun', { node: '26.3.0', bun: '1.3.0' }, 4096, false],
])('recommends tuneGC() only if it helps: %s', async (_, versions, heapLimitMiB, helps) => {
  const logger = new CapturingLogger();
  const raft = await startLeader(logger);
  const { observers, collect } = fakeRuntime(versions, heapLimitMiB);
  const command = new Uint8Array(2 * MIB);
  for (let count = 0; count < 64; count += 1) await raft.apply(command);
  collect(MARKING_STARTS, 0);
  collect(FULL, 7000, FORCED);
  await raft.apply(command);
  collect(FULL, 4000);
  expect(raft.status().needsGCTuning).toBe(false);
  await raft.apply(command);
  // This pause counts twice, for the marking that preceded it.
  collect(MARKING_STARTS, 0);
  collect(FULL, 1500);
  expect(raft.status().needsGCTuning).toBe(helps);
  expect(logger.lines.filter(({ message }) => message.includes('tuneGC'))).toHaveLength(+helps);
  await raft.shutdown();
  expect(observers.size).toBe(0);
});
