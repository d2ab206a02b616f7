import type { NodeDependencies } from '../../../../raft/runtime/shared/node-dependencies.ts';
import { loadOrRecordServerID } from '../../../../raft/server-id.ts';
import { endOf, hasMajority } from '../../../../testing/sim/checker/reference-rules.ts';
import type { SimNode } from '../../../../testing/sim/world/sim-node.ts';
import type { SupervisedCluster } from '../../../../testing/sim/world/supervised-cluster.ts';

/**
 * True if the cluster still has a quorum without `node`: no membership change is in progress, and
 * the other servers that have stored the current configuration are a majority of its voters.
 */
export function canLose(cluster: SupervisedCluster, node: SimNode): boolean {
  const { facts } = cluster.world.checker;
  const raft = cluster.newestLeader()?.raft;
  if (!raft) return false;
  const current = raft.getConfiguration();
  const index = current.index();
  const latestIndexOf = (one: SimNode): number => facts.configurationsOf(one)[0]?.index ?? 0;
  if (index > raft.commitIndex()) return false;
  if (cluster.nodes.some((one) => latestIndexOf(one) > index)) return false;
  const others = cluster.nodes.filter(
    (one) => one !== node && latestIndexOf(one) === index && endOf(one.disk.durable).index >= index,
  );
  return hasMajority(current.configuration(), (id) => others.some((one) => one.id === id));
}

/** Replaces a server that has lost its data with an empty server that has a new ID. */
export class Replacements {
  readonly #reusesIDs: boolean;
  /** The two parts of each replacement's ID. */
  readonly #ids = new Map<SimNode, { readonly name: string; readonly suffix: string }>();

  /** @param reusesIDs keeps the old ID instead, which is unsafe */
  constructor(reusesIDs: boolean) {
    this.#reusesIDs = reusesIDs;
  }

  /** Destroys a server's data. Returns the server that takes its place, without starting it. */
  replace(cluster: SupervisedCluster, old: SimNode): SimNode {
    if (this.#reusesIDs) {
      old.wipe('kill');
      return old;
    }
    const { network, profile } = cluster.world;
    const name = this.#ids.get(old)?.name ?? old.id;
    const suffix = `-${this.#ids.size + 1}`;
    cluster.lose(old, 'kill');
    const node = cluster.add(name + suffix);
    this.#ids.set(node, { name, suffix });
    // A Go candidate credits a vote to whichever ID it expected at the address.
    if (!profile.oldNodes) node.address = old.address;
    if (network.legacyNodes.has(old.address)) network.legacyNodes.add(node.address);
    node.emptyDisks();
    return node;
  }

  /** Loads a starting replacement's ID from its store, and checks that the ID never changes. */
  async loadID(node: SimNode, { stable }: NodeDependencies): Promise<void> {
    const { checker, profile } = node.world;
    const parts = this.#ids.get(node);
    // Go stores no ID, so a server that may run Go has its new ID in its configuration.
    if (parts === undefined || profile.oldNodes) return;
    const id = await loadOrRecordServerID(stable, parts.name, parts.suffix);
    if (id !== node.id) checker.violated('server-id-is-stable', `${node.id} restarts as ${id}`);
  }
}
