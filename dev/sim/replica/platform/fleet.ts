import type { ServerID } from '../../../../raft/configuration.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import type { ReplicaOperator } from './operator.ts';
import { type Host, type Manifest, storedClusterID } from './service.ts';
import type { Backup } from './subcommands.ts';

/** The running and stopped machines in a random-step run. */
export class Fleet {
  readonly operator: ReplicaOperator;
  /** Machines that stay powered off until the operator starts them. */
  readonly stopped = new Set<Host>();
  /** Machines that were removed, replaced or presumed lost, but still have their disks. */
  readonly retired = new Set<Host>();
  readonly backups: Backup[] = [];

  constructor(operator: ReplicaOperator) {
    this.operator = operator;
  }

  /** All of the service's machines, running or stopped. */
  get all(): Host[] {
    return [...this.operator.hosts, ...this.stopped];
  }

  /** Picks a host at random, favoring the leader. */
  choose(hosts: readonly Host[]): Host | undefined {
    const { operator } = this;
    const leader = hosts.find(({ isLeader }) => isLeader);
    return (operator.chance(0.3) ? leader : undefined) ?? oneOf(operator.random, hosts);
  }

  /** Provisions a new machine without starting it. */
  provision(id: ServerID, manifest: Manifest): Host {
    const host = this.operator.provision(id, manifest);
    this.stopped.add(host);
    return host;
  }

  /** Returns a retired machine to service, and starts it. */
  revive(host: Host): void {
    this.retired.delete(host);
    this.stopped.add(host);
    this.start(host);
  }

  start(host: Host): void {
    this.#abandonIfReplaced();
    if (this.stopped.delete(host)) this.operator.powerOn(host);
    else this.operator.start(host);
  }

  stop(host: Host): void {
    if (this.stopped.has(host) || this.retired.has(host)) return;
    this.operator.powerOff(host);
    if (this.operator.chance(0.7)) this.operator.site.network.powerOn(host.address);
    this.stopped.add(host);
    // Bringing back a server's older disk would lose votes and entries, which Raft cannot detect.
    // So keep only each server's newest disk per cluster.
    for (const other of this.retired) {
      if (other.id === host.id && storedClusterID(other) === storedClusterID(host))
        this.retired.delete(other);
    }
  }

  /** Takes a machine out of service. It may return if it keeps its disk. */
  retire(host: Host, keepsDisk: boolean): void {
    this.stop(host);
    this.stopped.delete(host);
    if (keepsDisk) this.retired.add(host);
    this.#abandonIfReplaced();
  }

  /**
   * Abandons the active cluster once its last disk is lost and the operator has created another
   * cluster, in either order.
   */
  #abandonIfReplaced(): void {
    const { createdClusterIDs, site } = this.operator;
    const { activeClusterID } = site.monitor.ledger;
    const clusterIDs = this.all.map(storedClusterID);
    if (activeClusterID === null || clusterIDs.includes(activeClusterID)) return;
    if (clusterIDs.some((id) => createdClusterIDs.has(id)))
      site.monitor.ledger.abandon(activeClusterID);
  }
}
