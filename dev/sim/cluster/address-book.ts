import type { ServerAddress, ServerID } from '../../../raft/configuration.ts';

/** What the book needs to know about a cluster. */
export interface Tenant {
  /** True once every server has stored the cluster ID. */
  readonly hasClusterID: boolean;
  /** True if a member runs Go. */
  readonly hasGoServer: boolean;
}

/** A server of one cluster at one address. */
export interface Stay {
  readonly cluster: Tenant;
  readonly id: ServerID;
  readonly address: ServerAddress;
  /** True if the server has stored at most a bootstrap entry. */
  readonly isEmpty: boolean;
}

/** A stay at an address that another cluster has used before, and may still list. */
interface Collision extends Stay {
  /** True if the other cluster has had a server of the same ID there. */
  readonly isNamesake: boolean;
}

/**
 * Knows where the servers of two clusters have been, and allows only the moves after which the
 * identity rule promises to keep the clusters apart.
 */
export class AddressBook {
  readonly #stays: Stay[] = [];
  readonly #collisions: Collision[] = [];

  /** Records the moves of several servers. Returns false, and records none, unless all are allowed. */
  book(moves: readonly Stay[]): boolean {
    const collisions = moves.flatMap((move) => this.#collisionOf(move) ?? []);
    if (collisions.length > 0 && !this.#allows(collisions)) return false;
    this.#stays.push(...moves);
    this.#collisions.push(...collisions);
    return true;
  }

  /** True if another cluster was the last to use an address. */
  isTakenFrom(cluster: Tenant, address: ServerAddress): boolean {
    return this.#stays.findLast((stay) => stay.address === address)?.cluster !== cluster;
  }

  /** True if another cluster's server at this address has passed for a member of this cluster. */
  hasHadNamesake(cluster: Tenant, address: ServerAddress): boolean {
    return this.#collisions.some(
      (one) => one.isNamesake && one.cluster !== cluster && one.address === address,
    );
  }

  #earlier({ cluster, address }: Stay): Stay[] {
    return this.#stays.filter((stay) => stay.cluster !== cluster && stay.address === address);
  }

  #collisionOf(move: Stay): Collision | null {
    const earlier = this.#earlier(move);
    if (earlier.length === 0) return null;
    return { ...move, isNamesake: earlier.some(({ id }) => id === move.id) };
  }

  #allows(added: readonly Collision[]): boolean {
    // An empty server accepts any leader.
    if (added.some(({ isEmpty }) => isEmpty)) return false;
    // Every server trusts a Go server that dials it.
    const dialers = added.flatMap((move) => this.#earlier(move));
    if (dialers.some(({ cluster }) => cluster.hasGoServer)) return false;
    const clusters = [...new Set(this.#stays.map(({ cluster }) => cluster))];
    if (clusters.every(({ hasClusterID }) => hasClusterID)) return true;
    // Two servers without a cluster ID trust each other.
    if (!clusters.some(({ hasClusterID }) => hasClusterID)) return false;
    // A namesake passes for a member, and could vouch for its cluster to a server that this dials.
    const all = [...this.#collisions, ...added];
    return !all.some(
      ({ cluster, id, isNamesake }) =>
        isNamesake && all.some((dialed) => dialed.cluster !== cluster && dialed.id !== id),
    );
  }
}
