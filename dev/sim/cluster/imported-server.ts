import { utf8 } from '../../../internal/bytes.ts';
import { Configuration, ServerSuffrage } from '../../../raft/configuration.ts';
import { KEY_CURRENT_TERM } from '../../../raft/ports/stable.ts';
import type { RunningServer, SimulatedCluster } from './simulated-cluster.ts';

/** The snapshot from which a migrated server starts. */
export interface Import {
  /** The server IDs, separated by spaces. A `*` after one marks a non-voter. */
  readonly members: string;
  /** Default: none, as in a snapshot that Go wrote. */
  readonly clusterID?: string;
  /** The prefix of the cluster's machine names and addresses. Default: none. */
  readonly site?: string;
}

/** Starts a server from a snapshot. While a member is absent, its cluster gets no ID. */
export async function startImported(
  sim: SimulatedCluster,
  id: string,
  { members, clusterID = '', site = '' }: Import,
): Promise<RunningServer> {
  const servers = members.split(' ').map((member) => {
    const suffrage = member.endsWith('*') ? ServerSuffrage.Nonvoter : ServerSuffrage.Voter;
    const name = member.replace('*', '');
    return { id: name, address: `sim:${site}${name}`, suffrage };
  });
  const server = await sim.start(site + id, { id });
  await sim.call(server, async () => {
    const { snaps, trans } = server.raft.access.dependencies;
    await (await server.host.openStore(server.process)).setUint64(KEY_CURRENT_TERM, 2);
    const sink = await snaps.create(1, 100, 2, new Configuration(servers), 1, trans, clusterID);
    await sink.write(utf8('[]'));
    await sink.close();
  });
  return sim.restart(server);
}
