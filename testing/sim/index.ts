/**
 * Runs your state machine on simulated clusters, whose networks, disks and processes fail as a seed
 * decides. It works with any test runner. {@link huntClusters} tries many runs, and
 * {@link newSimulatedCluster} gives you one to control.
 *
 * @packageDocumentation
 */
export type { Violation } from './checker/invariant-checker.ts';
export { type FaultKind, faultKinds } from './faults/fault-kinds.ts';
export {
  type HuntOptions,
  huntClusters,
  type Replay,
} from './hunt.ts';
export {
  newSimulatedCluster,
  type SimulatedCluster,
  type SimulatedClusterOptions,
} from './simulated-cluster.ts';
