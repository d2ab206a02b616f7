import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

/** The names of the servers. */
export const NAMES = ['node1', 'node2', 'node3'] as const;
/** A server name. */
export type Name = (typeof NAMES)[number];

const HTTP_PORT_OFFSET = 1000;
const RETRY_INTERVAL_MS = 50;
/** Far longer than an election takes, even on a busy machine. */
const RETRY_TIMEOUT_MS = 180_000;

/** Retries a request until it succeeds. Throws the last error after three minutes. */
export async function retry<T>(request: () => Promise<T>): Promise<T> {
  const endMs = performance.now() + RETRY_TIMEOUT_MS;
  for (;;) {
    try {
      return await request();
    } catch (error) {
      if (performance.now() > endMs) throw error;
      await sleep(RETRY_INTERVAL_MS);
    }
  }
}

async function isFree(port: number): Promise<boolean> {
  const server = createServer().listen({ port, host: '127.0.0.1', exclusive: true });
  try {
    await once(server, 'listening');
  } catch {
    return false;
  }
  await once(server.close(), 'close');
  return true;
}

/** Finds a base port, at or above `first`, with free Raft and HTTP ports for three servers. */
export async function findPorts(first: number): Promise<number> {
  for (let port = first; ; port += 10) {
    const ports = NAMES.flatMap((_, i) => [port + i, port + i + HTTP_PORT_OFFSET]);
    if ((await Promise.all(ports.map(isFree))).every(Boolean)) return port;
  }
}

/** One record. */
export type Entry = readonly [key: string, value: unknown];

/** Manages the three server processes. */
export class Servers {
  readonly #port: number;
  readonly #directory: string;
  readonly #processes = new Map<Name, ChildProcess>();
  #isClosed = false;

  /**
   * @param port the base port
   * @param directory the directory for data and logs
   */
  constructor(port: number, directory: string) {
    this.#port = port;
    this.#directory = directory;
  }

  /** Returns a server's HTTP URL, such as `http://127.0.0.1:8001`. */
  url(name: Name): string {
    return `http://127.0.0.1:${this.#port + HTTP_PORT_OFFSET + NAMES.indexOf(name)}`;
  }

  /** Returns a server's Raft address, such as `127.0.0.1:7001`. */
  address(name: Name): string {
    return `127.0.0.1:${this.#port + NAMES.indexOf(name)}`;
  }

  /** Starts a server and waits for it to catch up. */
  async start(name: Name): Promise<void> {
    if (this.#isClosed) return;
    const logFile = join(this.#directory, `${name}.log`);
    const log = openSync(logFile, 'a');
    const program = fileURLToPath(new URL('./server.js', import.meta.url));
    const args = [name, String(this.#port), this.#directory];
    const child = fork(program, args, { stdio: ['ignore', log, log, 'ipc'] });
    closeSync(log);
    this.#processes.set(name, child);
    const isReady = await Promise.race([
      this.leader(name).then(() => true),
      once(child, 'exit').then(() => false),
    ]);
    if (!isReady) throw new Error(`${name} failed to start:\n${readFileSync(logFile, 'utf8')}`);
  }

  /** Waits until a server is ready and returns the leader it reports. */
  leader(server: Name): Promise<Name> {
    return retry(async () => {
      const status = JSON.parse(await this.#request(server, '/status'));
      const leader = NAMES.find((name) => name === status.leader);
      if (leader === undefined) throw new Error(`${server} has no known leader`);
      return leader;
    });
  }

  /** Writes records through a server. */
  async write(name: Name, records: readonly Entry[]): Promise<void> {
    const headers = { 'content-type': 'application/json' };
    const body = JSON.stringify(Object.fromEntries(records));
    await this.#request(name, '/kv', { method: 'POST', headers, body });
  }

  /** Reads all records from a server. */
  async records(name: Name): Promise<Readonly<Record<string, unknown>>> {
    return JSON.parse(await retry(() => this.#request(name, '/kv')));
  }

  /** Sends SIGKILL to a server and waits for it to exit. */
  async kill(name: Name): Promise<void> {
    const child = this.#processes.get(name);
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
    const exited = once(child, 'exit');
    child.kill('SIGKILL');
    await exited;
  }

  /** Kills all servers and prevents further starts. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all(NAMES.map((name) => this.kill(name)));
  }

  /** Throws unless the request succeeds. */
  async #request(name: Name, path: string, init: RequestInit = {}): Promise<string> {
    const response = await fetch(this.url(name) + path, init);
    const text = await response.text();
    if (!response.ok) throw new Error(`${name}: ${text}`);
    return text;
  }
}
