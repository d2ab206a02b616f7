/**
 * Utilities for testing applications and custom components, with any test runner.
 *
 * - {@link makeCluster} runs a cluster in one process. Add {@link newVirtualClock} and a seeded
 *   random source to make it fast and deterministic.
 * - {@link FakeRaft} stands in for a node in unit tests, and {@link FakeClusterMember} for the
 *   result of `serveCluster`.
 * - {@link checkLinearizable} checks a history of client operations.
 * - Conformance suites, such as {@link logStoreConformance}, verify custom stores, transports and
 *   durable state machines.
 *
 * For fault injection, use the simulator in `quorate/testing/sim`.
 *
 * @example
 * ```ts
 * import { seededRandom } from 'quorate';
 * import { inmemConfig, makeCluster, newVirtualClock } from 'quorate/testing';
 *
 * const conf = { ...inmemConfig(), clock: newVirtualClock(), random: seededRandom(1) };
 * await using cluster = await makeCluster(3, conf);
 * const leader = await cluster.leader();
 * cluster.disconnect(leader.leaderWithID().address);
 * const next = await cluster.leader();
 * await next.apply(new TextEncoder().encode('hello'), 1000);
 * cluster.fullyConnect();
 * await cluster.ensureSame();
 * ```
 *
 * @example
 * ```ts
 * import { it } from 'node:test';
 * import { newInmemStore } from 'quorate/store';
 * import { logStoreConformance } from 'quorate/testing';
 *
 * const cases = logStoreConformance({ open: () => newInmemStore(), close: () => {} });
 * for (const { name, run } of cases) it(name, run);
 * ```
 *
 * @packageDocumentation
 */
export {
  type CheckOptions,
  checkLinearizable,
  type KeyValueInput,
  type KeyValueOperation,
  type KeyValueOutput,
  keyValueModel,
  type LinearizabilityReport,
  type Operation,
  type OperationResult,
  type SequentialModel,
  type Step,
} from './check/index.ts';
export type { ConformanceCase, StoreFactory } from './conformance/conformance.ts';
export { durableMachineConformance } from './conformance/durable-machine.ts';
export type {
  DurableFSMFactory,
  DurableMachineFactory,
} from './conformance/durable-machine-factory.ts';
export { logStoreConformance } from './conformance/log-store.ts';
export {
  type SnapshotStoreTraits,
  snapshotStoreConformance,
} from './conformance/snapshot-store.ts';
export { stableStoreConformance } from './conformance/stable-store.ts';
export {
  type TransportFactory,
  type TransportPair,
  transportConformance,
} from './conformance/transport.ts';
export { FakeClusterMember } from './fake/fake-cluster-member.ts';
export type { FakeRaftOptions } from './fake/fake-raft.ts';
export { FakeRaft } from './fake/fake-raft.ts';
export type { Cluster, ClusterNode } from './kit/cluster.ts';
export { fileSnapTest } from './kit/file-snap-test.ts';
export {
  inmemConfig,
  type MakeClusterOpts,
  makeCluster,
  makeClusterCustom,
  makeClusterNoBootstrap,
} from './kit/make-cluster.ts';
export {
  getMockFSM,
  MockFSM,
  MockFSMConfigStore,
  MockSnapshot,
  type WrappingFSM,
} from './kit/mock-fsm.ts';
export { MockMonotonicLogStore } from './kit/mock-monotonic-log-store.ts';
export { newVirtualClock, type VirtualClock } from './kit/virtual-clock.ts';
