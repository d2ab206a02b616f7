import { type Random, randomInteger } from '../../../internal/random.ts';
import type { ServerAddress } from '../../../raft/configuration.ts';
import type { Timeout } from '../../../raft/timeout.ts';
import { oneOf } from '../../../testing/sim/world/one-of.ts';
import type { CallHistory } from './call-history.ts';
import type { Machines } from './machines.ts';
import type { RunningServer } from './scripted-cluster.ts';

const BUSY_CLIENTS = 2;
/** More commands than the send window holds. */
const LARGE_BURST = 1100;
const LEAVE_RETRY_MS = 500;

/** What a {@link Service} shares with the rest of its run. */
export interface ServiceContext {
  readonly history: CallHistory;
  readonly machines: Machines;
  /** Busy clients test forwarding, but take most of a run's time. */
  readonly isBusy: boolean;
  readonly violated: (rule: string, message: string) => void;
  /** Called once the service has been told that its server is no longer a member. */
  readonly left: () => void;
}

/** An application in one process. It joins on every start, and its clients call it from the start. */
export class Service {
  readonly server: RunningServer;
  /** Calls that have not ended. */
  pending = 0;
  /** Once false, the clients make no more calls. */
  isCalling = true;
  readonly #context: ServiceContext;
  readonly #random: Random;
  readonly #name: string;
  #commands = 0;

  /** @param name differs for every process */
  constructor(server: RunningServer, name: string, context: ServiceContext) {
    this.server = server;
    this.#name = name;
    this.#context = context;
    this.#random = server.host.newRandom();
    if (server.isServing) this.join();
    const clients = context.isBusy ? BUSY_CLIENTS : 1;
    for (let client = 0; client < clients; client += 1) void this.#runClient();
  }

  /** Joins the cluster. The server must have called `serveCluster`. */
  join(): void {
    void this.#join().then(() => this.leaveIfAsked());
  }

  /** Writes, and returns whether the command was applied. */
  async write(timeout: Timeout, sizeBytes = 0): Promise<boolean> {
    this.#commands += 1;
    const command = `${this.#name}.${this.#commands}`;
    const ended = this.#context.history.write(command);
    const future = this.server.apply(command.padEnd(sizeBytes), timeout);
    await future.error();
    ended(future.outcome(), future.response());
    return future.outcome() === 'applied';
  }

  /** Reads, and returns whether that succeeded. */
  async read(timeout: Timeout): Promise<boolean> {
    const { cluster, fsm } = this.server;
    const found = this.#context.history.read(this.#name);
    const error = await cluster.readIndex(timeout).error();
    if (error === null) found(fsm.position);
    return error === null;
  }

  /** Leaves if the machine is to be given up, and tries again until that succeeds. */
  async leaveIfAsked(): Promise<void> {
    const { server } = this;
    const { machines, left } = this.#context;
    while (server.hasJoined && !server.hasStopped && machines.leaving.has(server.host)) {
      const error = await server.cluster.leave(oneOf(this.#random, [0, 50, 3000])).error();
      if (error === null) return left();
      await server.process.sleep(LEAVE_RETRY_MS);
    }
  }

  async #join(): Promise<void> {
    const { raft, cluster, id, host } = this.server;
    const { machines, history, violated } = this.#context;
    const nonvoter = machines.nonvoters.has(id);
    const current = (): ServerAddress[] => machines.hosts.nodes.map(({ address }) => address);
    // An empty server joins whichever cluster its seeds lead to.
    const former = raft.lastIndex() > 1 ? machines.former : machines.vacant;
    const stale = this.#random.next() < 0.3 ? former.slice(-2) : [];
    // As a seed, a namesake would vouch for its cluster.
    const isSafe = (address: ServerAddress) =>
      !machines.addresses.hasHadNamesake(machines, address);
    const seeds = (): ServerAddress[] => [...current(), ...stale.filter(isSafe)];
    // No service should do this on every start, but it must never create a second cluster.
    if (!nonvoter) void cluster.init(current, 0);
    const options = { nonvoter, replace: machines.successors.has(host) };
    const error = await cluster.join(seeds, options).error();
    this.server.hasJoined = error === null;
    if (error === null) machines.joined(host);
    else if (error.code === 'ERR_REMOVED' && machines.leaving.has(host)) this.#context.left();
    else if (error.code === 'ERR_ID_IN_USE' && machines.copied.has(id))
      history.count('refused copy');
    else if (error.code !== 'ERR_RAFT_SHUTDOWN') {
      violated('joins-succeed', `${this.#name}: ${error.message}`);
    }
  }

  async #runClient(): Promise<void> {
    const random = this.#random;
    const { isBusy } = this.#context;
    while (this.isCalling && !this.server.hasStopped) {
      const isBurst = isBusy && random.next() < 0.001;
      const count = isBurst ? LARGE_BURST : oneOf(random, [1, 1, 1, 2, isBusy ? 8 : 1]);
      this.pending += count;
      await Promise.all(Array.from({ length: count }, () => this.#call(isBurst)));
      this.pending -= count;
      await this.server.process.sleep(randomInteger(random, 0, isBusy ? 200 : 500));
    }
  }

  #call(isBulk: boolean): Promise<boolean> {
    const random = this.#random;
    if (isBulk) return this.write(3000);
    const timeout = this.#drawTimeout();
    if (this.server.isServing && random.next() < 0.4) return this.read(timeout);
    // The largest exceeds the leader's limit.
    return this.write(timeout, oneOf(random, [0, 0, 0, 0, 0, 0, 200, 3000, 5000]));
  }

  #drawTimeout(): Timeout {
    const random = this.#random;
    if (random.next() < 0.85) return oneOf(random, [0, 3, 50, 500, 500, 3000]);
    const caller = new AbortController();
    this.server.process.setTimer(oneOf(random, [0, 2, 10, 300]), () => caller.abort());
    return caller.signal;
  }
}
