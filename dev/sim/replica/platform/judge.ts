import { hasVote } from '../../../../raft/configuration.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import type { SimProcess } from '../../../../testing/sim/world/scheduler.ts';
import { serves } from '../faults.ts';
import { commandsOf, type Host, type Service } from './service.ts';

/** How often the client looks whether it can write, and after how long it asks another replica. */
const LOOK_MS = 100;
const ATTEMPT_MS = 2000;
/** From an answer to the next write. */
const PAUSE_MS = 700;
/** No wait is longer while a majority has its data: faults and stale names end much earlier. */
const MAX_WAIT_MS = 60_000;

/**
 * A client that writes one command after the other to replicas that are ready, as behind a load
 * balancer, and judges the service by what it sees.
 */
export class Judge {
  /** The longest wait for a write in milliseconds, by what the operator did meanwhile. */
  readonly longestWaitsMs = new Map<string, number>();
  /** What the operator does. */
  walk = '';
  writes = 0;
  /** A majority of a former cluster. It may go on by itself, so the client does not use it. */
  readonly formerCluster = new Set<Host>();
  readonly #service: Service;
  /** What every replica must have. */
  #kept: string[] = [];
  /** The ID of the one cluster; '' until a replica of it is ready. */
  #clusterID = '';
  /** The process of each host that was seen ready with a vote, and must keep the vote. */
  readonly #voters = new Map<Host, SimProcess | null>();
  /** Since when the client wants to write; in the future during a pause. */
  #wantedAtMs = 0;
  /** The process that has the present write. */
  #asked: { readonly process: SimProcess; readonly atMs: number } | null = null;

  constructor(service: Service) {
    this.#service = service;
    this.#look();
  }

  /** The writes that were acknowledged so far. */
  get acknowledged(): readonly string[] {
    return [...this.#kept];
  }

  /** True while the client waits for a write. */
  get isWaiting(): boolean {
    return this.#wantedAtMs <= this.#nowMs;
  }

  get #nowMs(): number {
    return this.#service.cluster.world.scheduler.nowMs;
  }

  /** The client waits from now on: the time before does not count. */
  beginWait(): void {
    this.#wantedAtMs = this.#nowMs;
  }

  /** The operator makes a new cluster, which must have these commands. */
  expectNewCluster(commands: readonly string[]): void {
    this.#kept = [...commands];
    this.#clusterID = '';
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

  #look(): void {
    const { hosts, random, cluster } = this.#service;
    cluster.world.scheduler.schedule(LOOK_MS, () => this.#look());
    const ready = hosts.filter((host) => serves(host) && !this.formerCluster.has(host));
    for (const host of ready) this.#checkCluster(host);
    this.#checkVotes(ready);
    if (this.#nowMs - this.#wantedAtMs > MAX_WAIT_MS) {
      this.#violated('writes-go-on', `no write for ${MAX_WAIT_MS} ms in "${this.walk}"`);
    }
    const asked = this.#asked;
    if (!this.isWaiting || (asked?.process.isAlive && this.#nowMs < asked.atMs + ATTEMPT_MS))
      return;
    const host = oneOf(random, ready);
    if (host !== undefined) this.#write(host);
  }

  #write(host: Host): void {
    if (host.running === null) return;
    const { process, replica } = host.running;
    const asked = { process, atMs: this.#nowMs };
    const command = `${this.#service.name} at ${Math.round(this.#nowMs)} ms`;
    const before = this.acknowledged;
    const end = (isDone: boolean): void => {
      if (isDone) this.#acknowledge(host, command, before);
      if (this.#asked === asked) this.#asked = null;
    };
    this.#asked = asked;
    process.deliver(0, () => {
      replica.apply(command, ATTEMPT_MS).then(
        () => end(true),
        () => end(false),
      );
    });
  }

  #acknowledge(host: Host, command: string, before: readonly string[]): void {
    this.#checkCluster(host);
    this.checkData(host, before);
    this.#kept.push(command);
    this.writes += 1;
    const longestMs = this.longestWaitsMs.get(this.walk) ?? 0;
    this.longestWaitsMs.set(this.walk, Math.max(longestMs, this.#nowMs - this.#wantedAtMs));
    this.#wantedAtMs = this.#nowMs + PAUSE_MS;
  }

  #checkCluster(host: Host): void {
    const { name } = this.#service;
    const foreign = commandsOf(host).find((command) => !command.startsWith(name));
    if (foreign !== undefined) {
      this.#violated('one-cluster-for-one-name', `${host.id} of ${name} serves "${foreign}"`);
    }
    const id = host.raft?.clusterID() ?? '';
    this.#clusterID ||= id;
    if (id === this.#clusterID) return;
    const text = `${host.id} serves the cluster ${id}, but ${name} is ${this.#clusterID}`;
    this.#violated('one-cluster-for-one-name', text);
  }

  /** No fault lasts so long that the leader may remove a process that goes on running. */
  #checkVotes(ready: readonly Host[]): void {
    const leader = this.#service.cluster.newestLeader();
    if (leader === undefined || this.formerCluster.has(leader)) return;
    const members = leader.raft?.getConfiguration().configuration();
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

  #violated(rule: string, message: string): void {
    this.#service.cluster.world.checker.violated(rule, message);
  }
}
