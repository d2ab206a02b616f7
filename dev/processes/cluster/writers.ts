import { setTimeout as sleep } from 'node:timers/promises';
import { check } from '../command-line.ts';
import type { ProcessCluster } from './process-cluster.ts';
import { waitFor } from './wait.ts';

const RETRY_MS = 20;

/** Options for {@link Writers}. */
export interface WriterOptions<Server> {
  readonly count: number;
  /** Each writer's delay between writes. */
  readonly pauseMs: number;
  /** Returns the servers that currently accept writes. They are used round-robin. */
  servers(): readonly Server[];
  /** True if the write was applied, false if it certainly was not. Rejects if that is unknown. */
  write(server: Server, key: string): Promise<boolean>;
}

/** Replica clients that write unique keys in a loop until stopped. */
export class Writers<Server> implements AsyncDisposable {
  /** Maps each acknowledged key to the server that acknowledged it. */
  readonly acknowledged = new Map<string, Server>();
  /** The longest wait for an acknowledgment, including retries. */
  longestWaitMs = 0;
  readonly #options: WriterOptions<Server>;
  readonly #notApplied: string[] = [];
  readonly #writers: { writes: number }[];
  readonly #running: Promise<unknown>;
  #attempts = 0;
  #isStopped = false;

  constructor(options: WriterOptions<Server>) {
    this.#options = options;
    this.#writers = Array.from({ length: options.count }, () => ({ writes: 0 }));
    this.#running = Promise.all(this.#writers.map((writer) => this.#run(writer)));
  }

  /** Waits until each writer has `count` more acknowledged writes. */
  async waitForProgress(count: number): Promise<void> {
    const goals = this.#writers.map((writer) => ({ writer, goal: writer.writes + count }));
    const isReached = async () => goals.every(({ writer, goal }) => writer.writes >= goal);
    await waitFor('writes to make progress', isReached);
  }

  /**
   * Asserts that a server applied every acknowledged write exactly once, and no rejected write.
   *
   * @param acknowledged captured before reading the keys, because the writers keep running
   */
  async compare(
    name: string,
    readKeys: () => Promise<readonly string[]>,
    acknowledged = [...this.acknowledged.keys()],
  ): Promise<void> {
    const keys = await readKeys();
    const found = new Set(keys);
    const lost = acknowledged.filter((key) => !found.has(key));
    check(lost.length === 0, `${name} has lost ${lost.length} writes, first ${lost[0]}`);
    check(keys.length === found.size, `${name} has ${keys.length - found.size} duplicate writes`);
    const wrong = this.#notApplied.find((key) => found.has(key));
    check(wrong === undefined, `${name} has applied ${wrong}, which was reported as not applied`);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  async #run(writer: { writes: number }): Promise<void> {
    while (!this.#isStopped) {
      const startMs = performance.now();
      while (!this.#isStopped && !(await this.#attemptWrite())) await sleep(RETRY_MS);
      this.longestWaitMs = Math.max(this.longestWaitMs, performance.now() - startMs);
      writer.writes += 1;
      await sleep(this.#options.pauseMs);
    }
  }

  async #attemptWrite(): Promise<boolean> {
    this.#attempts += 1;
    const key = `/${this.#attempts}`;
    const servers = this.#options.servers();
    const server = servers[this.#attempts % servers.length];
    if (server === undefined) return false;
    const isApplied = await this.#options.write(server, key).catch(() => null);
    if (isApplied === true) this.acknowledged.set(key, server);
    if (isApplied === false) this.#notApplied.push(key);
    return isApplied === true;
  }
}

/** Starts writers on the replicas of a cluster. */
export function writeTo(cluster: ProcessCluster, count: number, pauseMs = 0): Writers<string> {
  const write = async (id: string, key: string) =>
    (await cluster.request(id, 'write', { key }))['isApplied'] === true;
  return new Writers({ count, pauseMs, servers: () => cluster.running(), write });
}

/** Returns a replica's keys, using a linearizable read. */
export function keysOf(cluster: ProcessCluster, id: string): Promise<string[]> {
  return waitFor(`the keys of ${id}`, async () => {
    const { keys } = await cluster.request(id, 'keys');
    return Array.isArray(keys) && keys.map(String);
  });
}
