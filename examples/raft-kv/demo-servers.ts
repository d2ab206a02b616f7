import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { initCluster } from '../demo/run.ts';
import { type Entry, NAMES, type Name, retry, Servers } from '../demo/servers.ts';
import type { Status } from './service.ts';

/** Runs the service as three processes, for the demo and the tests. */
export class RaftServers extends Servers {
  readonly #program: URL;
  readonly #moved = new Map<Name, string>();

  constructor(port: number, directory: string, program: URL) {
    super(port, directory);
    this.#program = program;
  }

  /** Runs `quorate init` against a running server. Throws if it fails. */
  init(name: Name): Promise<void> {
    return initCluster(this.address(name));
  }

  /** Starts a server, and waits only until it listens. */
  async launch(name: Name): Promise<void> {
    this.fork(name, this.#program, this.#flags(name));
    await this.waitFor(name, '/status');
  }

  ready(name: Name): Promise<void> {
    return this.waitFor(name, '/ready');
  }

  async start(name: Name): Promise<void> {
    await this.launch(name);
    await this.ready(name);
  }

  /** Creates a cluster on node1 as README.md describes. The other servers may still be joining. */
  async bootstrap(): Promise<void> {
    await Promise.all(NAMES.map((name) => this.launch(name)));
    await this.init('node1');
    await this.ready('node1');
  }

  /** Gives a server another Raft address, from its next start. */
  move(name: Name, address: string): void {
    this.#moved.set(name, address);
  }

  override address(name: Name): string {
    return this.#moved.get(name) ?? super.address(name);
  }

  /** Kills a server and deletes its data. */
  async loseDisk(name: Name): Promise<void> {
    await this.kill(name);
    await rm(join(this.directory, name), { recursive: true });
  }

  async status(name: Name): Promise<Status> {
    return JSON.parse(await this.request(name, '/status'));
  }

  leader(server: Name): Promise<Name> {
    return retry(async () => {
      await this.request(server, '/ready');
      const status = await this.status(server);
      const leader = NAMES.find((name) => this.httpAddress(name) === status.leader?.httpAddress);
      if (leader === undefined) throw new Error(`${server} has no known leader`);
      return leader;
    });
  }

  async write(name: Name, records: readonly Entry[]): Promise<void> {
    await this.request(name, '/kv', { method: 'POST', body: JSON.stringify(records) });
  }

  async records(name: Name): Promise<ReadonlyMap<string, unknown>> {
    const lines = (await retry(() => this.request(name, '/kv'))).split('\n').slice(0, -1);
    return new Map(lines.map((line) => JSON.parse(line)));
  }

  httpAddress(name: Name): string {
    return new URL(this.url(name)).host;
  }

  /** A server has the same command line on every start, unless one has moved. */
  #flags(name: Name): string[] {
    return [
      `--name=${name}`,
      `--data=${join(this.directory, name)}`,
      `--raft=${this.address(name)}`,
      `--http=${this.httpAddress(name)}`,
      // A short log forces a replaced server to install a snapshot.
      '--trailing-logs=256',
      `--join=${NAMES.map((server) => this.address(server)).join(',')}`,
    ];
  }
}
