import { Configuration, ServerSuffrage } from '../../../raft/configuration.ts';
import type { RunningServer, ScriptedCluster, ServerOptions } from './scripted-cluster.ts';

/** The snapshot from which a migrated server starts. */
export interface Import extends Pick<ServerOptions, 'serves'> {
  /** The server IDs, separated by spaces. A `*` after one marks a non-voter. */
  readonly members: string;
  /** Default: none, as in a snapshot that Go wrote. */
  readonly clusterID?: string;
  /** The prefix of the cluster's machine names and addresses. Default: none. */
  readonly site?: string;
}

/** Starts a server from a snapshot. While a member is absent, its cluster gets no ID. */
export function startImported(
  sim: ScriptedCluster,
  id: string,
  { members, clusterID = '', site = '', serves = 'cluster' }: Import,
): Promise<RunningServer> {
  const servers = members.split(' ').map((member) => {
    const suffrage = member.endsWith('*') ? ServerSuffrage.Nonvoter : ServerSuffrage.Voter;
    const name = member.replace('*', '');
    return { id: name, address: `sim:${site}${name}`, suffrage };
  });
  const imports = { members: new Configuration(servers), clusterID };
  return sim.start(site + id, { id, imports, serves });
}
