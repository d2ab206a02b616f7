import type { ServerID } from '../../../../raft/configuration.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import type { Operator } from './operator.ts';
import { type Host, type Manifest, storedClusterID } from './service.ts';
import type { Backup } from './subcommands.ts';

/** The running and stopped machines in a random-step run. */
export class Fleet {
  readonly operator: Operator;
  /** Machines that stay powered off until the operator starts them. */
  readonly stopped = new Set<Host>();
  /** Machines that were removed, replaced or presumed lost, but still have their disks. */
  readonly retired = new Set<Host>();
  readonly backups: Backup[] = [];

  constructor(operator: Operator) {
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
    this.#add(host);
    return host;
  }

  /** Returns a retired machine to service, and starts it. */
  revive(host: Host): void {
    this.retired.delete(host);
    this.#add(host);
    this.start(host);
  }

  #add(host: Host): void {
    if (this.#isSurplusInitialVoter(host)) {
      this.operator.site.service.setManifest(host, { expect: 0 });
      this.operator.site.count('surplus initial voters made join-only');
    }
    this.stopped.add(host);
  }

  /**
   * Returns true if this machine is empty and sets `expect`, although that many others already do.
   * The discovery guide forbids that: enough empty machines could then bootstrap without ever
   * hearing of the one that has the data. With `bootstrap: false`, any number may set `expect`.
   */
  #isSurplusInitialVoter(host: Host): boolean {
    const { service } = this.operator.site;
    const manifest = service.manifestOf(host);
    if (!service.bootstrap || storedClusterID(host) !== '') return false;
    if (!('expect' in manifest) || manifest.expect === 0) return false;
    const others = this.all.filter((other) => other !== host && service.isInitialVoter(other));
    return others.length >= manifest.expect;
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
   * cluster, in either order. A replacement that bootstraps on its own still counts as split brain.
   */
  #abandonIfReplaced(): void {
    const { createdClusterIDs, site } = this.operator;
    const { activeClusterID } = site.monitor.ledger;
    const clusterIDs = this.all.map(storedClusterID);
    if (activeClusterID === null || clusterIDs.includes(activeClusterID)) return;
    if (clusterIDs.some((id) => createdClusterIDs.has(id)))
      site.monitor.ledger.abandon(activeClusterID);
  }

  /**
   * Returns false if losing this disk would leave all the initial voters of some manifest empty.
   * They would bootstrap a new cluster, losing the service's data. With `bootstrap: false` they
   * must wait instead, so any disk may be lost.
   */
  canLoseDisk(host: Host): boolean {
    const { monitor, service } = this.operator.site;
    if (storedClusterID(host) === '' || !service.bootstrap) return true;
    const { activeClusterID: live } = monitor.ledger;
    const hasData = (one: Host): boolean =>
      live === null
        ? storedClusterID(one) !== ''
        : storedClusterID(one) === live && monitor.hasBeenReady(one);
    const holders = this.all.filter((one) => one !== host && !one.isCorrupt && hasData(one));
    return this.all.every((one) => {
      const manifest = service.manifestOf(one);
      if ('peers' in manifest) return holders.some(({ id }) => manifest.peers.includes(id));
      return holders.some((holder) => service.isInitialVoter(holder));
    });
  }
}
