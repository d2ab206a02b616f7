/** How a cluster begins: with `init`, with founders that each bootstrap it, or with Go's data. */
import type { Random } from '../../../internal/random.ts';
import { Configuration, ServerSuffrage } from '../../../raft/configuration.ts';
import { oneOf } from '../../../testing/sim/world/one-of.ts';
import type { SimNode } from '../../../testing/sim/world/sim-node.ts';
import { aliasOf } from './aliases.ts';
import type { Machines } from './machines.ts';
import type { ServerOptions } from './scripted-cluster.ts';
import type { SitePlan } from './site-plan.ts';

/** What each machine begins with. One that is missing begins empty. */
export type Origins = Map<SimNode, Pick<ServerOptions, 'imports' | 'bootstraps'>>;

/** Lets every voter bootstrap the same members, with itself first, and in its own spelling. */
function found({ hosts: { nodes } }: Machines, random: Random, hasAliases: boolean): Origins {
  const spell = ({ id, address }: SimNode) => ({
    id,
    address: hasAliases && random.next() < 0.5 ? aliasOf(address) : address,
  });
  return new Map(
    nodes.map((host, at) => {
      const servers = [...nodes.slice(at), ...nodes.slice(0, at)].map(spell);
      // With `serveCluster`, only a founder that lists its own address can start the first election.
      if (at === 0) servers[0] = { id: host.id, address: host.address };
      return [host, { bootstraps: new Configuration(servers) }];
    }),
  );
}

/** Gives the voters Go's data. */
function migrate(machines: Machines, random: Random, plan: SitePlan): Origins {
  const { earlierID, hasAliases, hasGoServer, hasAbsentMember } = plan;
  const { nodes, world } = machines.hosts;
  if (hasGoServer) machines.go = nodes[2] ?? null;
  if (hasAbsentMember) machines.absent.add('z');
  machines.isSlowToMigrate = hasAbsentMember;
  const members = new Configuration([
    // A Go server cannot join, so nothing would replace its name with its address.
    ...nodes.map((host) => ({
      id: host.id,
      address: hasAliases && host !== machines.go ? aliasOf(host.address) : host.address,
    })),
    ...Array.from(machines.absent, (id) => ({
      id,
      address: machines.newAddress(),
      suffrage: ServerSuffrage.Nonvoter,
    })),
  ]);
  const holders: readonly SimNode[] = { none: [], one: nodes.slice(0, 1), most: nodes.slice(1) }[
    plan.holders
  ];
  // Of two clusters, only the one with the higher term can overwrite a server of the other.
  const term = oneOf(random, [1, 1, 40]);
  const origins: Origins = new Map();
  for (const host of nodes) {
    const clusterID = holders.includes(host) && host !== machines.go ? earlierID : '';
    if (hasAliases) machines.unsettled.add(host);
    origins.set(host, { imports: { members, clusterID, term } });
    world.checker.facts.recordRecovery(host, { index: 1, configuration: members });
  }
  return origins;
}

/** Prepares the voters, which must be the only machines so far. */
export function originsOf(machines: Machines, random: Random, plan: SitePlan): Origins {
  if (plan.origin === 'migrated') return migrate(machines, random, plan);
  return plan.origin === 'founders' ? found(machines, random, plan.hasAliases) : new Map();
}
