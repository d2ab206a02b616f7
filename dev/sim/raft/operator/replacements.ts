import { bootstrapCluster, hasExistingState } from '../../../../raft/bootstrap.ts';
import { Configuration } from '../../../../raft/configuration.ts';
import type { NodeDependencies } from '../../../../raft/runtime/shared/node-dependencies.ts';
import { loadOrRecordServerID } from '../../../../raft/server-id.ts';
import { endOf, hasMajority, isVoter } from '../../../../testing/sim/checker/reference-rules.ts';
import type { SimNode } from '../../../../testing/sim/world/sim-node.ts';
import type { SupervisedCluster } from '../../../../testing/sim/world/supervised-cluster.ts';
import type { ObservedVoters } from './observed-voters.ts';
import { probeReadiness } from './readiness-probe.ts';

/** Returns the other servers that take `node` for a voter, or will once they have caught up. */
function witnessesOf({ nodes, world }: SupervisedCluster, node: SimNode): SimNode[] {
  const { facts } = world.checker;
  const takesForVoter = (other: SimNode): boolean =>
    facts.configurationsOf(other).some(({ configuration }) => isVoter(configuration, node.id));
  const members = facts.committedConfiguration(facts.committedUpTo);
  return nodes.filter(
    (other) =>
      other !== node &&
      (takesForVoter(other) ||
        (members !== undefined && isVoter(members, node.id) && isVoter(members, other.id))),
  );
}

/** When an emptied server keeps its ID. Only `always` is unsafe. */
export type IDReuse = 'never' | 'if-known' | 'always';

/** Replaces a server that has lost its data with an empty one. */
export class Replacements {
  readonly #reuse: IDReuse;
  readonly #observed: ObservedVoters;
  #hasReplaced = false;
  /** An emptied server that bootstraps again with the initial voters, as most Go services do. */
  #bootstrap: { readonly node: SimNode; readonly configuration: Configuration } | null = null;
  /** The two parts of each replacement's ID. */
  readonly #ids = new Map<SimNode, { readonly name: string; readonly suffix: string }>();

  constructor(reuse: IDReuse, observed: ObservedVoters) {
    this.#reuse = reuse;
    this.#observed = observed;
  }

  /**
   * True if the cluster still has a quorum without `node`: no membership change is in progress, and
   * the other intact servers that have stored the current configuration are a majority of its voters.
   */
  canLose(cluster: SupervisedCluster, node: SimNode): boolean {
    const { facts } = cluster.world.checker;
    const raft = cluster.newestLeader()?.raft;
    if (!raft) return false;
    const current = raft.getConfiguration();
    const index = current.index();
    const latestIndexOf = (one: SimNode): number => facts.configurationsOf(one)[0]?.index ?? 0;
    if (index > raft.commitIndex()) return false;
    if (cluster.nodes.some((one) => latestIndexOf(one) > index)) return false;
    const others = cluster.nodes.filter(
      (one) =>
        one !== node &&
        this.#observed.hasCaughtUp(one) &&
        latestIndexOf(one) === index &&
        endOf(one.disk.durable).index >= index,
    );
    return hasMajority(current.configuration(), (id) => others.some((one) => one.id === id));
  }

  /** Destroys a server's data. Returns the server that takes its place, without starting it. */
  replace(cluster: SupervisedCluster, old: SimNode): SimNode {
    const isFirst = !this.#hasReplaced;
    this.#hasReplaced = true;
    if (this.keepsID(cluster, old)) {
      old.wipe('kill');
      if (isFirst) this.#planBootstrap(old);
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

  /** True if a server that is emptied now would keep its ID. */
  keepsID(cluster: SupervisedCluster, old: SimNode): boolean {
    if (this.#reuse !== 'if-known') return this.#reuse === 'always';
    // A second empty server could elect one that has bootstrapped again.
    if (this.#bootstrap !== null && !this.#observed.hasCaughtUp(this.#bootstrap.node)) return false;
    this.#bootstrap = null;
    // The rule for emptied voters covers neither Go servers nor those that have not been told.
    if (cluster.world.profile.oldNodes) return false;
    const witnesses = witnessesOf(cluster, old);
    for (const witness of witnesses) this.#observed.checkRecord(witness);
    return witnesses.every((witness) => this.#observed.knows(witness, old.id));
  }

  /**
   * Checks that a voter which was emptied under its old ID does not look ready too early. Returns a
   * function that tells whether it looks ready.
   */
  watchReturn(cluster: SupervisedCluster, node: SimNode): () => boolean {
    if (this.#reuse === 'if-known') cluster.world.checker.emptied(node);
    return probeReadiness(cluster, node, node.newRandom());
  }

  #planBootstrap(node: SimNode): void {
    const { facts } = node.world.checker;
    const configuration = facts.committedConfiguration(1) ?? new Configuration();
    // A server that bootstraps alone starts a cluster of its own.
    if (configuration.servers.length < 2 || !isVoter(configuration, node.id)) return;
    const members = facts.committedConfiguration(facts.committedUpTo) ?? configuration;
    if (!isVoter(members, node.id) || node.newRandom().next() < 0.5) return;
    this.#bootstrap = { node, configuration };
  }

  /** Bootstraps an emptied server again, if that is planned. */
  async bootstrapAgain(node: SimNode, parts: NodeDependencies): Promise<void> {
    const { config, logs, stable, snaps, trans } = parts;
    const planned = this.#bootstrap;
    if (planned?.node !== node || (await hasExistingState(logs, stable, snaps))) return;
    // It may have been removed while it was down, and `addVoter` refuses a bootstrapped server.
    if (node.world.checker.facts.historyEndOf(node) !== undefined) return;
    node.world.write?.(node.id, 'bootstraps again');
    await bootstrapCluster(config, logs, stable, snaps, trans, planned.configuration);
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
