import { seededRandom } from '../../../internal/random.ts';
import { isLong } from '../../fixtures/tier.ts';
import { type NodeSpec, ProcessCluster } from '../cluster/process-cluster.ts';
import { killChildren } from '../cluster/program.ts';
import { PeerClients } from './clients.ts';
import type { FaultContext } from './fault-context.ts';
import { checkHistory, checkLeaders, checkStates, type StateView } from './invariants.ts';
import { checkWithPorcupine } from './porcupine.ts';

/** Takes snapshots often enough that faults also hit them. */
export const FREQUENT_SNAPSHOTS = {
  snapshotInterval: 400,
  snapshotThreshold: 100,
  trailingLogs: 50,
};

/**
 * Disables pipelining on Go servers. A pipelining leader can permanently stop replicating to a
 * follower that fails with requests in flight (hashicorp/raft#611).
 */
const NO_PIPELINING = { maxRPCsInFlight: 1 };

async function viewsOf(cluster: ProcessCluster): Promise<StateView[]> {
  return (await cluster.requestAll('fsm')).map(([id, { index, count, hash, fold, size }]) => {
    return { id, index: Number(index), rest: JSON.stringify({ count, hash, fold, size }) };
  });
}

/** Checks the client history and node states so far. @throws InvariantError */
export async function checkInvariants(
  cluster: ProcessCluster,
  clients: PeerClients,
): Promise<void> {
  const history = clients.history();
  checkHistory(history);
  clients.pruneHistory();
  if (isLong) await checkWithPorcupine(history);
  checkLeaders(cluster.leaders);
  checkStates(await viewsOf(cluster));
}

/** Stops the clients and waits for all nodes to converge. @throws InvariantError */
export async function settle(cluster: ProcessCluster, clients: PeerClients): Promise<void> {
  // A Go follower can keep entries that conflict with its snapshot. It then rejects all later
  // entries until it gets a newer snapshot, so writes must continue (hashicorp/raft#697).
  await cluster.waitForProgress();
  await clients.stop();
  const agreed = clients.readAll().then(() => cluster.waitForConvergence());
  // Report invariant violations first: they are more informative than a convergence timeout.
  await agreed.catch(() => {});
  await checkInvariants(cluster, clients);
  await agreed;
}

/** Options for {@link underLoad}. */
export interface LoadOptions {
  readonly specs: readonly NodeSpec[];
  readonly seed: number;
}

/**
 * Starts a process cluster under client load, runs `scenario` to inject faults, then checks the
 * invariants.
 *
 * @throws InvariantError if an invariant is violated; Error for any other failure
 */
export async function underLoad<T>(
  { specs, seed }: LoadOptions,
  scenario: (context: FaultContext) => Promise<T>,
): Promise<T> {
  const ready = specs.map((spec) =>
    spec.kind === 'go' ? { ...spec, transport: { ...NO_PIPELINING, ...spec.transport } } : spec,
  );
  const cluster = await ProcessCluster.started(ready, true);
  const clients = new PeerClients(cluster, seededRandom(seed + 1));
  let passed = false;
  try {
    await cluster.leader();
    // Only one node is bootstrapped. The others cannot replace it until they have the configuration.
    await cluster.waitForProgress();
    cluster.watchTerms();
    const note = (text: string) => console.log(`  ${text}`);
    const result = await scenario({ cluster, clients, random: seededRandom(seed), note });
    await settle(cluster, clients);
    passed = true;
    return result;
  } finally {
    await clients.stop();
    if (!passed) console.log(`data kept in ${cluster.directory}; rerun with --seed ${seed}`);
    await cluster.close(!passed);
    await killChildren();
  }
}
