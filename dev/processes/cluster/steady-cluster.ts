import { killChildren } from './child-process.ts';
import { type NodeSpec, ProcessCluster, termsOfTwoLeaders } from './process-cluster.ts';

const clusters: ProcessCluster[] = [];

/** Looks who leads in which term until {@link closeClusters}. */
export function watched(cluster: ProcessCluster): ProcessCluster {
  clusters.push(cluster);
  cluster.watchTerms();
  return cluster;
}

/** {@link ProcessCluster.started} for a test, which ends it by {@link closeClusters}. */
export async function startCluster(
  specs: readonly NodeSpec[],
  withLinks = false,
): Promise<ProcessCluster> {
  return watched(await ProcessCluster.started(specs, withLinks));
}

/** Ends what a test has started. @throws Error when two nodes have led in one term */
export async function closeClusters(): Promise<void> {
  const ended = clusters.splice(0);
  for (const cluster of ended) await cluster.close();
  await killChildren();
  const [wrong] = ended.flatMap(({ leaders }) => termsOfTwoLeaders(leaders));
  if (wrong !== undefined) throw new Error(wrong);
}
