import { FAST, type NodeSpec, ProcessCluster, termsOfTwoLeaders } from './process-cluster.ts';
import { killChildren } from './program.ts';

const TIMEOUT_MS = 3000;

/** Timeouts with which a leader keeps its leadership on a busy machine. */
export const STEADY = {
  ...FAST,
  heartbeatTimeout: TIMEOUT_MS,
  electionTimeout: TIMEOUT_MS,
  leaderLeaseTimeout: TIMEOUT_MS,
};

const clusters: ProcessCluster[] = [];

/** Makes a cluster for a test and starts no node. {@link closeClusters} ends it. */
export async function makeCluster(
  specs: readonly NodeSpec[],
  withLinks = false,
): Promise<ProcessCluster> {
  const cluster = await ProcessCluster.make(specs, withLinks);
  // A single voter cannot lose its leadership.
  if (specs.length > 1) cluster.config = STEADY;
  clusters.push(cluster);
  cluster.watchTerms();
  return cluster;
}

/** Starts and bootstraps all nodes, and spares the test the wait for the first election. */
export async function startNodes(cluster: ProcessCluster): Promise<void> {
  await cluster.startAll();
  // A follower without a leader campaigns at once when its heartbeat timeout is lowered.
  const [first = ''] = cluster.running();
  const own = { ...cluster.config, ...cluster.node(first).spec.config };
  for (const config of [{ heartbeatTimeout: 60_000, electionTimeout: 60_000 }, own]) {
    await cluster.ask(first, 'reload', { config });
  }
}

/** {@link makeCluster}, then {@link startNodes}. */
export async function startCluster(
  specs: readonly NodeSpec[],
  withLinks = false,
): Promise<ProcessCluster> {
  const cluster = await makeCluster(specs, withLinks);
  await startNodes(cluster);
  return cluster;
}

/** Ends what a test has started. @throws Error when two nodes have led in one term */
export async function closeClusters(): Promise<void> {
  const ended = clusters.splice(0);
  for (const cluster of ended) await cluster.close();
  await killChildren();
  const [wrong] = ended.flatMap(({ leaders }) => termsOfTwoLeaders(leaders));
  if (wrong !== undefined) throw new Error(wrong);
}
