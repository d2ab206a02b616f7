import { type Random, randomInteger } from '../../../internal/random.ts';
import type { ServerAddress } from '../../../raft/configuration.ts';
import type { Timeout } from '../../../raft/timeout.ts';
import { oneOf } from '../../../testing/sim/world/one-of.ts';
import type { CallHistory } from './call-history.ts';
import type { RunningServer } from './simulated-cluster.ts';

const CLIENTS = 2;
/** More commands than the send window holds. */
const LARGE_BURST = 1100;

/** What a {@link Service} shares with the rest of its run. */
export interface ServiceContext {
  readonly history: CallHistory;
  readonly seeds: () => ServerAddress[];
  readonly violated: (rule: string, message: string) => void;
}

/** An application in one process. It joins on every start, and its clients call it from the start. */
export class Service {
  readonly server: RunningServer;
  hasJoined = false;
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
    void this.#join();
    for (let client = 0; client < CLIENTS; client += 1) void this.#runClient();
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
    if (error === null) found(fsm.applied.length);
    return error === null;
  }

  async #join(): Promise<void> {
    const { cluster } = this.server;
    const { seeds, violated } = this.#context;
    // No service should do this on every start, but it must never create a second cluster.
    void cluster.init(seeds, 0);
    const error = await cluster.join(seeds, { replace: true }).error();
    this.hasJoined = error === null;
    if (error !== null && error.code !== 'ERR_RAFT_SHUTDOWN') {
      violated('joins-succeed', `${this.#name}: ${error.message}`);
    }
  }

  async #runClient(): Promise<void> {
    const random = this.#random;
    while (this.isCalling && !this.server.hasStopped) {
      const count = random.next() < 0.001 ? LARGE_BURST : oneOf(random, [1, 1, 1, 2, 8]);
      this.pending += count;
      await Promise.all(Array.from({ length: count }, () => this.#call(count === LARGE_BURST)));
      this.pending -= count;
      await this.server.process.sleep(randomInteger(random, 0, 200));
    }
  }

  #call(isBulk: boolean): Promise<boolean> {
    const random = this.#random;
    if (isBulk) return this.write(3000);
    const timeout = this.#drawTimeout();
    if (random.next() < 0.4) return this.read(timeout);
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
