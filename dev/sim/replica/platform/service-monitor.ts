import { hasVote } from '../../../../raft/configuration.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import type { SimProcess } from '../../../../testing/sim/world/scheduler.ts';
import { isServingRequests } from '../faults.ts';
import { Ledger, type ReportViolation } from './ledger.ts';
import { commandsOf, type Host, type Service, storedClusterID } from './service.ts';

/** The client's polling interval, and its timeout before trying another replica. */
const POLL_INTERVAL_MS = 100;
const ATTEMPT_TIMEOUT_MS = 1000;
/** The delay between an acknowledgment and the next write. */
const PAUSE_MS = 400;
/**
 * Maximum write outage while a majority has its data. Faults and stale DNS records clear much
 * sooner.
 */
const MAX_WAIT_MS = 60_000;

/**
 * A client that writes sequentially to ready replicas, as if through a load balancer, and checks
 * the service's durability and availability.
 */
export class ServiceMonitor {
  readonly ledger: Ledger;
  /** The longest wait for a write in milliseconds, by procedure. */
  readonly longestWaitsMs = new Map<string, number>();
  /** The current procedure; `null` if the operator's actions are allowed to cause an outage. */
  procedure: string | null = null;
  /** If true, the client starts no writes. */
  isPaused = false;
  writes = 0;
  readonly #service: Service;
  readonly #violated: ReportViolation;
  /** The commands that a restored or recovered directory must contain once its replica is ready. */
  readonly #expectedCommands = new Map<Host, readonly string[]>();
  /** The cluster ID last seen in each host's data directory. That data must not disappear. */
  readonly #owners = new Map<Host, string>();
  /** The process on each host that was seen as a ready voter. It must remain a voter. */
  readonly #voters = new Map<Host, SimProcess | null>();
  /** When the next write became due; in the future during a pause. */
  #nextWriteDueMs = 0;
  /** The process handling the current write. */
  #inFlight: { readonly process: SimProcess; readonly atMs: number } | null = null;

  constructor(service: Service, violated: ReportViolation) {
    this.#service = service;
    this.#violated = violated;
    this.ledger = new Ledger(violated);
    this.#poll();
  }

  /** True while the client waits for a write. */
  get isWaiting(): boolean {
    return this.#nextWriteDueMs <= this.#nowMs;
  }

  get #nowMs(): number {
    return this.#service.cluster.world.scheduler.nowMs;
  }

  /** Returns the commands that the host's cluster has acknowledged. */
  acknowledged(host: Host): readonly string[] {
    return [...this.expectedCommands(host), ...this.ledger.commandsOf(storedClusterID(host))];
  }

  /**
   * Returns the commands expected in a restored or recovered directory that is not yet verified.
   */
  expectedCommands(host: Host): readonly string[] {
    return this.#expectedCommands.get(host) ?? [];
  }

  /** True if a replica has become ready on this directory's data. */
  hasBeenReady(host: Host): boolean {
    return this.#owners.has(host);
  }

  /** Restarts the write outage timer. */
  resetOutageTimer(): void {
    this.#nextWriteDueMs = this.#nowMs;
  }

  /** Records that the CLI rewrote a directory, which must now contain `commands`. */
  expectCommands(host: Host, commands: readonly string[]): void {
    this.#owners.delete(host);
    this.#expectedCommands.set(host, commands);
  }

  /** Allows a replica to lose its vote, because of an operator action or a fault. */
  mayLoseVote(host: Host): void {
    this.#voters.set(host, null);
  }

  /** Checks a caught-up replica for lost and duplicate writes. */
  checkData(host: Host, expected: readonly string[]): void {
    const commands = commandsOf(host);
    const found = new Set(commands);
    const missing = expected.find((command) => !found.has(command));
    if (missing !== undefined) this.#violated('no-write-is-lost', `${host.id} lacks ${missing}`);
    if (found.size < commands.length) {
      this.#violated('no-duplicate-writes', `${host.id} applied a command twice`);
    }
  }

  /**
   * Writes through a replica, and calls `ended` unless the process exits first.
   *
   * @param suffix distinguishes commands issued in the same millisecond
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

  #poll(): void {
    const { hosts, random, cluster } = this.#service;
    cluster.world.scheduler.schedule(POLL_INTERVAL_MS, () => this.#poll());
    const ready = hosts.filter(isServingRequests);
    for (const host of hosts) this.#checkDirectory(host);
    for (const host of ready) this.#checkRestoredData(host);
    if (this.procedure !== null) this.#checkAvailability(ready);
    const inFlight = this.#inFlight;
    const isInFlight =
      inFlight?.process.isAlive === true && this.#nowMs < inFlight.atMs + ATTEMPT_TIMEOUT_MS;
    const host = this.isWaiting && !isInFlight && !this.isPaused ? oneOf(random, ready) : undefined;
    if (host !== undefined) this.#write(host);
  }

  #write(host: Host): void {
    if (host.running === null) return;
    const inFlight = { process: host.running.process, atMs: this.#nowMs };
    this.#inFlight = inFlight;
    this.write(host, '', ATTEMPT_TIMEOUT_MS, () => {
      if (this.#inFlight === inFlight) this.#inFlight = null;
    });
  }

  #acknowledge(host: Host, command: string, before: readonly string[]): void {
    this.checkData(host, before);
    this.ledger.acknowledge(storedClusterID(host), command);
    this.writes += 1;
    if (this.procedure !== null) {
      const longestMs = this.longestWaitsMs.get(this.procedure) ?? 0;
      this.longestWaitsMs.set(
        this.procedure,
        Math.max(longestMs, this.#nowMs - this.#nextWriteDueMs),
      );
    }
    this.#nextWriteDueMs = this.#nowMs + PAUSE_MS;
  }

  #checkDirectory(host: Host): void {
    const { site } = this.#service;
    const foreign = commandsOf(host).find((command) => !command.startsWith(site));
    if (foreign !== undefined) {
      this.#violated('service-isolation', `${host.id} of ${site} has applied "${foreign}"`);
    }
    const owner = this.#owners.get(host);
    if (owner === undefined) return;
    const { lastIndex, snapshotIndex } = host.disk.issued;
    if (storedClusterID(host) !== owner || (lastIndex + snapshotIndex === 0 && !host.isCorrupt)) {
      this.#violated('no-unrequested-data-loss', `${host.id} lost its data for cluster ${owner}`);
    }
  }

  /**
   * Verifies a restored or recovered directory, and assigns its expected commands to the new
   * cluster.
   */
  #checkRestoredData(host: Host): void {
    this.#owners.set(host, storedClusterID(host));
    const expectedCommands = this.#expectedCommands.get(host);
    if (expectedCommands === undefined) return;
    this.#expectedCommands.delete(host);
    this.checkData(host, expectedCommands);
    this.ledger.add(storedClusterID(host), expectedCommands);
  }

  /**
   * Checks that writes continue and no running voter is removed; no fault lasts long enough to
   * justify that.
   */
  #checkAvailability(ready: readonly Host[]): void {
    if (this.#nowMs - this.#nextWriteDueMs > MAX_WAIT_MS) {
      this.#violated('write-availability', `no write for ${MAX_WAIT_MS} ms in "${this.procedure}"`);
    }
    const members = this.#service.cluster.newestLeader()?.raft?.getConfiguration().configuration();
    if (members === undefined) return;
    for (const host of this.#service.hosts) {
      const known = this.#voters.get(host);
      if (!ready.includes(host)) this.#voters.delete(host);
      else if (known === null) continue;
      else if (hasVote(members, host.id)) this.#voters.set(host, host.process);
      else if (known === host.process) {
        this.#violated('no-live-voter-removed', `${host.id} was removed while still running`);
      }
    }
  }
}
