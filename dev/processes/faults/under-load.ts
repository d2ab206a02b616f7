import { seededRandom } from '../../../internal/random.ts';
import { isLong } from '../../fixtures/tier.ts';
import { type NodeSpec, ProcessCluster } from '../cluster/process-cluster.ts';
import { killChildren } from '../cluster/program.ts';
import { PeerClients } from './clients.ts';
import type { FaultContext } from './fault-context.ts';
import { checkWithPorcupine } from './porcupine.ts';
import { checkHistory, checkLeaders, checkStates, type StateView } from './rules.ts';

/** A config with which faults hit snapshots as well. */
export const FREQUENT_SNAPSHOTS = {
  snapshotInterval: 400,
  snapshotThreshold: 100,
  trailingLogs: 50,
};

/**
 * For Go servers: a leader that sends several requests at once can stop for ever to send to a
 * follower that fails meanwhile (hashicorp/raft#611).
 */
const ONE_AT_A_TIME = { maxRPCsInFlight: 1 };

async function viewsOf(cluster: ProcessCluster): Promise<StateView[]> {
  return (await cluster.askAll('fsm')).map(([id, { index, count, hash, fold, size }]) => {
    return { id, index: Number(index), rest: JSON.stringify({ count, hash, fold, size }) };
  });
}

/** Compares what clients and nodes have seen so far. @throws BrokenRule */
export async function checkRules(cluster: ProcessCluster, clients: PeerClients): Promise<void> {
  const history = clients.history();
  checkHistory(history);
  clients.forget();
  if (isLong) await checkWithPorcupine(history);
  checkLeaders(cluster.leaders);
  checkStates(await viewsOf(cluster));
}

/** Stops the clients, and waits until all nodes have the same state. @throws BrokenRule */
export async function settle(cluster: ProcessCluster, clients: PeerClients): Promise<void> {
  // A Go follower can keep entries that conflict with its snapshot. Then it refuses all that
  // follows until a newer snapshot comes, so there must be writes meanwhile (hashicorp/raft#697).
  await cluster.progress();
  await clients.stop();
  const agreed = clients.readAll().then(() => cluster.agreement());
  // Why they do not agree says more than that they do not.
  await agreed.catch(() => {});
  await checkRules(cluster, clients);
  await agreed;
}

/** What {@link underLoad} starts. */
export interface LoadOptions {
  readonly specs: readonly NodeSpec[];
  readonly seed: number;
}

/**
 * Starts a cluster of real processes with clients, and lets `play` harm it. What clients and nodes
 * have seen is judged at the end.
 *
 * @throws BrokenRule when a rule of Raft is broken, Error when something else goes wrong
 */
export async function underLoad<T>(
  { specs, seed }: LoadOptions,
  play: (context: FaultContext) => Promise<T>,
): Promise<T> {
  const ready = specs.map((spec) =>
    spec.kind === 'go' ? { ...spec, transport: { ...ONE_AT_A_TIME, ...spec.transport } } : spec,
  );
  const cluster = await ProcessCluster.started(ready, true);
  const clients = new PeerClients(cluster, seededRandom(seed + 1));
  let isGood = false;
  try {
    await cluster.leader();
    cluster.watchTerms();
    const note = (text: string) => console.log(`  ${text}`);
    const result = await play({ cluster, clients, random: seededRandom(seed), note });
    await settle(cluster, clients);
    isGood = true;
    return result;
  } finally {
    await clients.stop();
    if (!isGood) console.log(`the data stay in ${cluster.directory}; again: --seed ${seed}`);
    await cluster.close(!isGood);
    await killChildren();
  }
}
