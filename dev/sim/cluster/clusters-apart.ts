import { utf8ToString } from '../../../internal/bytes.ts';
import { LogType } from '../../../raft/ports/log.ts';
import type { Watcher } from '../../../testing/sim/checker/invariant-checker.ts';
import type { SimNode } from '../../../testing/sim/world/sim-node.ts';
import { RunningServer } from './scripted-cluster.ts';

/** The servers of a cluster, whose commands all begin with its name. */
export interface NamedCluster {
  readonly name: string;
  readonly hosts: { readonly nodes: readonly SimNode[] };
  readonly machines?: { readonly go: SimNode | null };
}

/** Checks that no server of `own` gets a command or the cluster ID of `other`. */
export function clustersApart(
  own: NamedCluster,
  other: NamedCluster,
  violated: (message: string) => void,
): Watcher {
  const check = (id: string, verb: string, command = ''): void => {
    if (command.startsWith(other.name)) violated(`${id} ${verb} ${command.trimEnd()}`);
  };
  return {
    writeIssued(node, write) {
      if (write.kind !== 'store' && write.kind !== 'replace') return;
      if (!own.hosts.nodes.some((host) => host === node)) return;
      for (const { type, data } of write.logs) {
        if (type === LogType.LogCommand) check(node.id, 'stores', utf8ToString(data));
      }
    },
    stepped(node) {
      const server = own.hosts.nodes.find((host) => host === node)?.running;
      if (!(server instanceof RunningServer)) return;
      // A snapshot brings commands that the log never had.
      check(node.id, 'holds', server.fsm.applied[0]);
      // Every model of a Go server has the same placeholder for a cluster ID, which it never sends.
      if (node === own.machines?.go) return;
      const clusterID = server.raft.clusterID();
      if (clusterID !== '' && other.hosts.nodes.some(({ raft }) => raft?.clusterID() === clusterID))
        violated(`${node.id} shares the cluster ID ${clusterID} with a server of ${other.name}`);
    },
  };
}
