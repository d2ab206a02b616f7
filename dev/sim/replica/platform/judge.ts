import { hasVote } from '../../../../raft/configuration.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import type { SimProcess } from '../../../../testing/sim/world/scheduler.ts';
import { serves } from '../faults.ts';
import { Ledger, type Violated } from './ledger.ts';
import { clusterOf, commandsOf, type Host, type Service } from './service.ts';

/** How often the client looks whether it can write, and after how long it asks another replica. */
const LOOK_MS = 100;
const ATTEMPT_MS = 1000;
/** From an answer to the next write. */
const PAUSE_MS = 400;
/** No wait is longer while a majority has its data: faults and stale names end much earlier. */
const MAX_WAIT_MS = 60_000;

/**
 * A client that writes one command after the other to replicas that are ready, as behind a load
 * balancer, and judges the service by what it sees.
 */
export class Judge {
  readonly ledger: Ledger;
  /** The longest wait for a write in milliseconds, by the walk that the operator took. */
  readonly longestWaitsMs = new Map<string, number>();
  /** The walk that the operator takes; `null` if it may keep the service from working. */
  walk: string | null = null;
  /** The client begins no write. */
  isResting = false;
  writes = 0;
  readonly #service: Service;
  readonly #violated: Violated;
  /** What a restored or recovered directory must have when its replica is ready. */
  readonly #promised = new Map<Host, readonly string[]>();
  /** The cluster whose data was seen in a directory, and must stay there. */
  readonly #owners = new Map<Host, string>();
  /** The process of each host that was seen ready with a vote, and must keep the vote. */
  readonly #voters = new Map<Host, SimProcess | null>();
  /** Since when the client wants to write; in the future during a pause. */
  #wantedAtMs = 0;
  /** The process that has the present write. */
  #asked: { readonly process: SimProcess; readonly atMs: number } | null = null;

  constructor(service: Service, violated: Violated) {
    this.#service = service;
    this.#violated = violated;
    this.ledger = new Ledger(violated);
    this.#look();
  }

  /** True while the client waits for a write. */
  get isWaiting(): boolean {
    return this.#wantedAtMs <= this.#nowMs;
  }

  get #nowMs(): number {
    return this.#service.cluster.world.scheduler.nowMs;
  }

  /** What the cluster of a host has acknowledged so far. */
  acknowledged(host: Host): readonly string[] {
    return [...this.promised(host), ...this.ledger.commandsOf(clusterOf(host))];
  }

  /** What a restored or recovered directory must have, until its replica is ready. */
  promised(host: Host): readonly string[] {
    return this.#promised.get(host) ?? [];
  }

  /** True if a directory has data that a replica has been ready with. */
  hasRun(host: Host): boolean {
    return this.#owners.has(host);
  }

  /** The client waits from now on: the time before does not count. */
  beginWait(): void {
    this.#wantedAtMs = this.#nowMs;
  }

  /** A command of the operator has changed a directory, which must now have these commands. */
  commanded(host: Host, commands: readonly string[]): void {
    this.#owners.delete(host);
    this.#promised.set(host, commands);
  }

  /** The operator or a fault gives a replica a reason to lose its vote. */
  mayLoseVote(host: Host): void {
    this.#voters.set(host, null);
  }

  /** Judges a replica that has just caught up with the leader. */
  checkData(host: Host, expected: readonly string[]): void {
    const commands = commandsOf(host);
    const found = new Set(commands);
    const missing = expected.find((command) => !found.has(command));
    if (missing !== undefined) this.#violated('no-write-is-lost', `${host.id} lacks ${missing}`);
    if (found.size < commands.length) {
      this.#violated('no-write-is-doubled', `${host.id} has a command twice`);
    }
  }

  /**
   * Writes through a replica, and calls `ended` unless its process ends before.
   *
   * @param suffix tells the command from others of the same millisecond
   */
  write(host: Host, suffix: string, timeoutMs: number, ended: (isDone: boolean) => void): void {
    const { running } = host;
    const command = `${this.#service.site} at ${Math.round(this.#nowMs)} ms${suffix}`;
    const before = this.acknowledged(host);
    const end = (isDone: boolean): void => {
      if (isDone) this.#acknowledge(host, command, before);
      ended(isDone);
    };
    running?.process.deliver(0, () => {
      running.replica.apply(command, timeoutMs).then(
        () => end(true),
        () => end(false),
      );
    });
  }

  #look(): void {
    const { hosts, random, cluster } = this.#service;
    cluster.world.scheduler.schedule(LOOK_MS, () => this.#look());
    const ready = hosts.filter(serves);
    for (const host of hosts) this.#checkDirectory(host);
    for (const host of ready) this.#checkPromise(host);
    if (this.walk !== null) this.#checkWalk(ready);
    const asked = this.#asked;
    const isAsking = asked?.process.isAlive === true && this.#nowMs < asked.atMs + ATTEMPT_MS;
    const host = this.isWaiting && !isAsking && !this.isResting ? oneOf(random, ready) : undefined;
    if (host !== undefined) this.#write(host);
  }

  #write(host: Host): void {
    if (host.running === null) return;
    const asked = { process: host.running.process, atMs: this.#nowMs };
    this.#asked = asked;
    this.write(host, '', ATTEMPT_MS, () => {
      if (this.#asked === asked) this.#asked = null;
    });
  }

  #acknowledge(host: Host, command: string, before: readonly string[]): void {
    this.checkData(host, before);
    this.ledger.acknowledge(clusterOf(host), command);
    this.writes += 1;
    if (this.walk !== null) {
      const longestMs = this.longestWaitsMs.get(this.walk) ?? 0;
      this.longestWaitsMs.set(this.walk, Math.max(longestMs, this.#nowMs - this.#wantedAtMs));
    }
    this.#wantedAtMs = this.#nowMs + PAUSE_MS;
  }

  #checkDirectory(host: Host): void {
    const { site } = this.#service;
    const foreign = commandsOf(host).find((command) => !command.startsWith(site));
    if (foreign !== undefined) {
      this.#violated('services-stay-apart', `${host.id} of ${site} has applied "${foreign}"`);
    }
    const owner = this.#owners.get(host);
    if (owner === undefined) return;
    const { lastIndex, snapshotIndex } = host.disk.issued;
    if (clusterOf(host) !== owner || (lastIndex + snapshotIndex === 0 && !host.isDamaged)) {
      this.#violated('no-data-goes-unasked', `${host.id} has lost its data of ${owner}`);
    }
  }

  /** The cluster of a restored or recovered directory takes over what that had to have. */
  #checkPromise(host: Host): void {
    this.#owners.set(host, clusterOf(host));
    const promised = this.#promised.get(host);
    if (promised === undefined) return;
    this.#promised.delete(host);
    this.checkData(host, promised);
    this.ledger.add(clusterOf(host), promised);
  }

  /** No fault in a walk lasts so long that the leader may remove a process that goes on running. */
  #checkWalk(ready: readonly Host[]): void {
    if (this.#nowMs - this.#wantedAtMs > MAX_WAIT_MS) {
      this.#violated('writes-go-on', `no write for ${MAX_WAIT_MS} ms in "${this.walk}"`);
    }
    const members = this.#service.cluster.newestLeader()?.raft?.getConfiguration().configuration();
    if (members === undefined) return;
    for (const host of this.#service.hosts) {
      const known = this.#voters.get(host);
      if (!ready.includes(host)) this.#voters.delete(host);
      else if (known === null) continue;
      else if (hasVote(members, host.id)) this.#voters.set(host, host.process);
      else if (known === host.process) {
        this.#violated('only-the-dead-are-removed', `${host.id} was removed, but runs`);
      }
    }
  }
}
