import { fileURLToPath } from 'node:url';
import { ProcessCluster } from '../../processes/cluster/process-cluster.ts';
import type { Length } from '../plan/estimate.ts';
import type { Clients } from '../plan/rows.ts';
import { besideRounds } from './cluster.ts';
import { sampleLoad } from './load.ts';
import type { Runner } from './round.ts';

const PROGRAM = fileURLToPath(new URL('./no-raft-process.js', import.meta.url));

/** Three processes that only send and write the bytes: the limit for a Raft in Node.js. */
export async function noRaftRunner({ clients, bytes }: Clients, length: Length): Promise<Runner> {
  const cluster = await ProcessCluster.make(['a', 'b', 'c'].map((id) => ({ id, kind: 'ts' })));
  for (const node of cluster.nodes.values()) {
    node.spec = { ...node.spec, script: [PROGRAM, node.directory, cluster.node('a').address] };
  }
  try {
    await (await cluster.start('a', ['leader'])).ready();
    for (const id of ['b', 'c']) await cluster.start(id, ['follower']);
  } catch (error) {
    await cluster.close();
    throw error;
  }
  const pids = cluster.processes.map(({ pid }) => pid);
  const load = (seconds: number) => cluster.ask('a', 'load', { clients, bytes, seconds });
  return { round: () => sampleLoad(pids, length, load), ...besideRounds(cluster) };
}
