import type { ServerAddress, ServerID } from '../../../raft/configuration.ts';
import { KNOWN_SERVERS, type KnownServers } from '../../../raft/core/identity/known-servers.ts';
import { parseRecord } from '../../../raft/ports/stable.ts';
import type { NodeView } from '../../../testing/sim/checker/node-view.ts';
import type { CrashKind } from '../../../testing/sim/disk/disk.ts';
import type { SimNode } from '../../../testing/sim/world/sim-node.ts';
import type { SupervisedCluster } from '../../../testing/sim/world/supervised-cluster.ts';
import { copyDisk } from '../replica/platform/drill.ts';
import type { AddressBook, Stay, Tenant } from './address-book.ts';
import type { RunningServer } from './scripted-cluster.ts';

/** A machine that runs a server. Its `id` is the machine's name; see {@link Machines.idOf}. */
export type Host = SimNode<RunningServer>;

/** Returns what a server has stored about the others. */
export function knownServersOf({ stableDisk }: SimNode): KnownServers | null {
  const stored = stableDisk.visible.bytes(KNOWN_SERVERS.name);
  return stored && parseRecord(KNOWN_SERVERS, stored);
}

/** True if a server guards moves from its start, however late it calls `serveCluster`. */
export function hasStoredGuard(host: SimNode): boolean {
  return knownServersOf(host)?.guardsMoves === true;
}

/** A machine, and its next address. */
export interface Move {
  readonly host: Host;
  readonly address: ServerAddress;
}

/** Knows which server each machine of one cluster runs, and where. */
export class Machines implements Tenant {
  readonly hosts: SupervisedCluster<RunningServer>;
  readonly addresses: AddressBook;
  /** The servers that do not ask for a vote. */
  readonly nonvoters = new Set<ServerID>();
  /** The voters whose machine is lost, and which stay members. */
  readonly dead = new Set<ServerID>();
  /** The members that run nowhere, until an operator has removed them. */
  readonly absent = new Set<ServerID>();
  /** The machines that have taken a lost one's address, until they have joined. */
  readonly successors = new Set<SimNode>();
  /** The servers of which a copy has ever run. */
  readonly copied = new Set<ServerID>();
  /** The machines whose server is to leave, until it has. */
  readonly leaving = new Set<SimNode>();
  /** The machines whose process began without `serveCluster`, until it has joined. */
  readonly plain = new Set<NodeView>();
  /** The machines whose join may be changing their listed address. */
  readonly unsettled = new Set<SimNode>();
  /** True if the cluster began with an absent member, and so stays without an ID for long. */
  isSlowToMigrate = false;
  /** The machine that runs a Go server. It keeps its address and its disk. */
  go: Host | null = null;
  readonly #ids = new Map<NodeView, ServerID>();
  /** The addresses that servers without a copy have left. */
  readonly #left = new Set<ServerAddress>();
  #serial = 0;

  constructor(hosts: SupervisedCluster<RunningServer>, addresses: AddressBook) {
    this.hosts = hosts;
    this.addresses = addresses;
  }

  get hasClusterID(): boolean {
    return this.go === null && this.hosts.nodes.every(({ knowsCluster }) => knowsCluster);
  }

  get hasGoServer(): boolean {
    return this.go !== null;
  }

  /** The machines of the servers that ask for a vote. */
  get voters(): Host[] {
    return this.hosts.nodes.filter((host) => !this.nonvoters.has(this.idOf(host)));
  }

  /** The machines whose server calls `serveCluster`. */
  get served(): Host[] {
    return this.hosts.nodes.filter((host) => host !== this.go);
  }

  /**
   * The machines that may move. A successor removes whichever member is listed at its address, so it
   * stays until it has joined. Without a cluster ID, nobody recognizes a server that has missed the
   * entry with its own last move.
   */
  get movable(): Host[] {
    const needsListing = this.isSlowToMigrate && !this.hasClusterID;
    return this.served.filter(
      (host) => !this.successors.has(host) && !(needsListing && this.unsettled.has(host)),
    );
  }

  /** The addresses that this cluster has left. Another cluster may be there by now. */
  get former(): ServerAddress[] {
    return [...this.#left].filter(
      (one) => !this.hosts.nodes.some(({ address }) => address === one),
    );
  }

  /** The addresses that this cluster was the last to use, and that are free now. */
  get vacant(): ServerAddress[] {
    return this.former.filter((address) => !this.addresses.isTakenFrom(this, address));
  }

  /** Adds a machine with an empty disk, without starting it. */
  add(name: string, id = name): Host {
    const host = this.hosts.add(name);
    this.#ids.set(host, id);
    this.addresses.book([this.stayOf({ host, address: host.address })]);
    return host;
  }

  stayOf({ host, address }: Move): Stay {
    const { lastIndex, snapshotIndex } = host.disk.durable;
    const isEmpty = lastIndex <= 1 && snapshotIndex === 0;
    return { cluster: this, id: this.idOf(host), address, isEmpty };
  }

  /** Returns the ID of the server on a machine. */
  idOf(host: NodeView): ServerID {
    return this.#ids.get(host) ?? host.id;
  }

  /** Returns the machines that have a server's data. */
  hostsOf(id: ServerID): Host[] {
    return this.hosts.nodes.filter((host) => this.idOf(host) === id);
  }

  /** Returns a name that has not been used. */
  newName(prefix: string): string {
    this.#serial += 1;
    return prefix + this.#serial;
  }

  /** Returns an address that no cluster has used. */
  newAddress(): ServerAddress {
    return this.newName(`${this.hosts.world.site}:moved`);
  }

  /** Restarts a machine at an address that is booked. The old one is silent after a power loss. */
  relocate({ host, address }: Move, kind: CrashKind, downMs: number): void {
    const { hosts } = this;
    host.crash(kind);
    if (!this.copied.has(this.idOf(host))) this.#left.add(host.address);
    hosts.world.write?.(host.id, `moves from ${host.address} to ${address}`);
    host.address = address;
    this.unsettled.add(host);
    hosts.later(downMs, () => {
      if (hosts.nodes.includes(host)) host.start();
    });
  }

  /** Records that a machine's `join` has succeeded. */
  joined(host: SimNode): void {
    this.successors.delete(host);
    this.plain.delete(host);
    this.unsettled.delete(host);
  }

  /** Loses a voter's machine, whose address others may take. */
  bury(host: Host, kind: CrashKind): void {
    this.hosts.lose(host, kind);
    this.dead.add(this.idOf(host));
    this.#left.add(host.address);
  }

  /** Gives up the machine of a server that has left. */
  retire(host: Host): void {
    this.hosts.lose(host, 'kill');
    this.leaving.delete(host);
    this.#left.add(host.address);
  }

  /** Loses a machine, and starts a new server at its address. */
  replace(host: Host): void {
    this.hosts.lose(host);
    const successor = this.hosts.add(this.newName('new'));
    successor.address = host.address;
    this.successors.add(successor);
    successor.start();
  }

  /** Gives up a server's data, and starts an empty one in its stead. Its ID must still be removed. */
  reset(host: Host): void {
    const id = this.idOf(host);
    this.retire(host);
    this.absent.add(id);
    const successor = this.add(this.newName('new'));
    if (this.nonvoters.has(id)) this.nonvoters.add(successor.id);
    successor.start();
  }

  /** Adds a machine with a copy of another's disk, at a new address, without starting it. */
  copy(original: Host): Host {
    const id = this.idOf(original);
    const copy = this.add(this.newName(`${id}-copy`), id);
    this.copied.add(id);
    copyDisk(original, copy);
    return copy;
  }
}
