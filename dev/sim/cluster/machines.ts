import type { ServerAddress, ServerID } from '../../../raft/configuration.ts';
import type { NodeView } from '../../../testing/sim/checker/node-view.ts';
import type { CrashKind } from '../../../testing/sim/disk/disk.ts';
import type { SimNode } from '../../../testing/sim/world/sim-node.ts';
import type { SupervisedCluster } from '../../../testing/sim/world/supervised-cluster.ts';
import { copyDisk } from '../replica/platform/drill.ts';
import type { RunningServer } from './scripted-cluster.ts';

/** A machine that runs a server. Its `id` is the machine's name; see {@link Machines.idOf}. */
export type Host = SimNode<RunningServer>;

/** Knows which server each machine runs, and where. */
export class Machines {
  readonly hosts: SupervisedCluster<RunningServer>;
  /** The servers that do not ask for a vote. */
  readonly nonvoters = new Set<ServerID>();
  /** The voters whose machine is lost, and which stay members. */
  readonly dead = new Set<ServerID>();
  /** The machines that have taken a lost one's address, until they have joined. */
  readonly successors = new Set<SimNode>();
  /** The servers of which a copy has ever run. */
  readonly copied = new Set<ServerID>();
  /** The machines whose server is to leave, until it has. */
  readonly leaving = new Set<SimNode>();
  /** The machine that runs a Go server. It keeps its address and its disk. */
  go: Host | null = null;
  readonly #ids = new Map<NodeView, ServerID>();
  /** The addresses that servers without a copy have left. */
  readonly #left = new Set<ServerAddress>();
  #serial = 0;

  constructor(hosts: SupervisedCluster<RunningServer>) {
    this.hosts = hosts;
  }

  /** The machines of the servers that ask for a vote. */
  get voters(): Host[] {
    return this.hosts.nodes.filter((host) => !this.nonvoters.has(this.idOf(host)));
  }

  /** The machines whose server calls `serveCluster`. */
  get served(): Host[] {
    return this.hosts.nodes.filter((host) => host !== this.go);
  }

  /** The addresses that were in use once, and are free now. */
  get vacant(): ServerAddress[] {
    return [...this.#left].filter(
      (one) => !this.hosts.nodes.some(({ address }) => address === one),
    );
  }

  /** Returns the ID of the server on a machine. */
  idOf(host: NodeView): ServerID {
    return this.#ids.get(host) ?? host.id;
  }

  /** Returns the machines that have a server's data. */
  hostsOf(id: ServerID): Host[] {
    return this.hosts.nodes.filter((host) => this.idOf(host) === id);
  }

  /** Returns a name or an address that has not been used. */
  newName(prefix: string): string {
    this.#serial += 1;
    return prefix + this.#serial;
  }

  /** Stops a machine, and changes its address. The old one is silent after a power loss. */
  relocate(host: Host, address: ServerAddress, kind: CrashKind): void {
    host.crash(kind);
    if (!this.copied.has(this.idOf(host))) this.#left.add(host.address);
    this.hosts.world.write?.(host.id, `moves from ${host.address} to ${address}`);
    host.address = address;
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

  /** Adds a machine with a copy of another's disk, at a new address, without starting it. */
  copy(original: Host): Host {
    const id = this.idOf(original);
    const copy = this.hosts.add(this.newName(`${id}-copy`));
    this.#ids.set(copy, id);
    this.copied.add(id);
    copyDisk(original, copy);
    return copy;
  }
}
