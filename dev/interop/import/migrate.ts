import { importDirectory } from '../../../addons/cli/import/import.ts';
import type { ProcessCluster } from '../../processes/cluster/process-cluster.ts';

/** With more requests in flight, Go may stop sending to a killed follower (hashicorp/raft#611). */
export const transport = { maxRPCsInFlight: 1 };

/** Kills a Go server, imports its data and restarts it as a quorate server with `args`. */
export async function migrate(cluster: ProcessCluster, id: string, ...args: string[]) {
  await cluster.stop(id, 'kill');
  const node = cluster.node(id);
  const from = node.directory;
  cluster.replace(id, 'ts');
  const store = node.spec.args?.includes('wal') ? 'wal' : 'lmdb';
  node.spec = { ...node.spec, args: ['--store', store, ...args] };
  await importDirectory(from, node.directory, () => {}, { store });
  await cluster.start(id);
}
